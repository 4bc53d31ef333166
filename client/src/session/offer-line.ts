/**
 * A session's askers for offers (`protocol/src/operations/offers.ts`).
 *
 * What must always hold: a wish goes out only on a connection whose server has said that it makes offers. Any other would
 * hang up. So an asker ends with its connection, as do the requests that wait for it.
 */

import { ErrorCode, EventType, type JuteReader, OpCode, operations, type WatcherEvent } from 'zookeeper-protocol-ts';
import {
  lastWishOf,
  type Notice,
  noticeRecord,
  OFFERS_CODE,
  OFFERS_PATH,
  refusalOf,
  type Wish,
  wishRecord,
} from 'zookeeper-protocol-ts/internal';
import { errorFromCode } from '../errors/errors.ts';
import type { SessionRequest } from './request/session-request.ts';

/** Its calls do nothing once it has ended. */
export interface Asker {
  wish(wish: Omit<Wish, 'asker' | 'path'>): void;
  close(): void;
}

/** @param notice undefined when the connection has ended */
export type OnNotice = (notice: Notice | undefined) => void;

export class OfferLine {
  /** Of the present connection. Undefined until its server has answered. */
  hasOffers: boolean | undefined;
  readonly #submit: (request: SessionRequest) => void;
  readonly #askers = new Map<number, OnNotice>();
  #count = 0;

  constructor(submit: (request: SessionRequest) => void) {
    this.#submit = submit;
  }

  /** Finds out {@link hasOffers}. No chroot applies. */
  inquire(onAnswer: () => void, onFailure: SessionRequest['onFailure']): void {
    this.#submit({
      opCode: OpCode.exists,
      path: OFFERS_PATH,
      settled: false,
      write: (writer) => operations.exists.request.write(writer, { path: OFFERS_PATH, watch: false }),
      onReply: (code) => {
        if (code === ErrorCode.THROTTLED_OP) return onFailure(errorFromCode(code, OFFERS_PATH));
        this.hasOffers ??= false;
        onAnswer();
      },
      onFailure,
    });
  }

  /** Undefined unless {@link hasOffers} is true. The server learns of it with its first wish. */
  open(path: string, onNotice: OnNotice): Asker | undefined {
    if (this.hasOffers !== true) return undefined;
    const asker = this.#count++;
    let isNew = true;
    this.#askers.set(asker, onNotice);
    return {
      wish: (wish) => {
        if (this.#askers.has(asker)) this.#send({ asker, path: isNew ? path : undefined, ...wish });
        isNew = false;
      },
      close: () => {
        if (this.#askers.delete(asker) && !isNew) this.#send(lastWishOf(asker));
      },
    };
  }

  /**
   * @param rest what follows the event in its frame
   * @returns whether the event is about offers, and so for no watcher
   */
  onEvent({ type, path }: WatcherEvent, rest: JuteReader): boolean {
    if ((type as number) === OFFERS_CODE) this.#tell(noticeRecord.read(rest));
    // No watch has such an event, even if somebody creates that znode.
    else if (path === OFFERS_PATH && type === EventType.None) this.hasOffers = true;
    else return false;
    return true;
  }

  onDisconnected(): void {
    this.hasOffers = undefined;
    for (const onNotice of this.#askers.values()) onNotice(undefined);
    this.#askers.clear();
  }

  #send(wish: Wish): void {
    this.#submit({
      // The public table of operations has only ZooKeeper's own.
      opCode: OFFERS_CODE as OpCode,
      path: wish.path,
      settled: false,
      write: (writer) => wishRecord.write(writer, wish),
      onReply: (code) => (code === ErrorCode.OK ? undefined : this.#tell(refusalOf(wish.asker))),
      onFailure: () => this.#tell(refusalOf(wish.asker)),
    });
  }

  #tell(notice: Notice): void {
    this.#askers.get(notice.asker)?.(notice);
  }
}
