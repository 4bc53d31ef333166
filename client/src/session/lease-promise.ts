/**
 * Asks the server of a connection whether all members of its ensemble keep leases. Only our servers promise that, so the
 * promise also says that no member is Apache's.
 */
import { ErrorCode, EventType, OpCode, operations, type WatcherEvent } from 'zookeeper-protocol-ts';
import { LEASES_PATH } from 'zookeeper-protocol-ts/internal';
import { errorFromCode } from '../errors/errors.ts';
import type { SessionRequest } from './request/session-request.ts';

export type PromiseState = 'unasked' | 'asked' | 'made' | 'missing';

export class LeasePromise {
  #state: PromiseState = 'unasked';
  readonly #sendFirst: (request: SessionRequest) => void;
  readonly #onStatement: () => void;

  /**
   * @param sendFirst puts a request ahead of all that wait
   * @param onStatement called when the server has made the promise, refused it, or withdrawn it
   */
  constructor(sendFirst: (request: SessionRequest) => void, onStatement: () => void) {
    this.#sendFirst = sendFirst;
    this.#onStatement = onStatement;
  }

  /** Of the latest connection. */
  get state(): PromiseState {
    return this.#state;
  }

  onConnected(): void {
    this.#state = 'unasked';
  }

  /** Once for each connection. The server then reports each change. */
  ask(): void {
    if (this.#state !== 'unasked') return;
    this.#state = 'asked';
    const question: SessionRequest = {
      opCode: OpCode.exists,
      path: LEASES_PATH,
      settled: false,
      write: (writer) => operations.exists.request.write(writer, { path: LEASES_PATH, watch: false }),
      onReply: (code) => {
        // That drops the connection, and the next one asks again.
        if (code === ErrorCode.SESSION_MOVED) throw errorFromCode(code);
        if (code === ErrorCode.THROTTLED_OP) this.#sendFirst({ ...question });
        else if (this.#state !== 'made') this.#enter('missing');
      },
      onFailure: () => undefined,
    };
    this.#sendFirst(question);
  }

  /** @returns whether the event is a server's statement, which no watcher gets */
  onEvent({ type, path }: WatcherEvent): boolean {
    if (path !== LEASES_PATH || this.#state === 'unasked') return false;
    this.#enter(type === EventType.NodeCreated ? 'made' : 'missing');
    return true;
  }

  #enter(state: 'made' | 'missing'): void {
    this.#state = state;
    this.#onStatement();
  }
}
