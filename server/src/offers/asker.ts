import type { SessionId } from 'zookeeper-protocol-ts';
import { type Notice, OFFERS_MAX, type Wish } from 'zookeeper-protocol-ts/internal';
import type { Home } from '../request/request.ts';
import type { Principal } from '../tree/permissions.ts';
import { relativePathOf, SortedKeys } from './keys.ts';

/** Where a wish comes from. */
export interface Wisher {
  readonly home: Home;
  readonly sessionId: SessionId;
  readonly principal: Principal;
}

/** A client drops its connection at an event beyond its limit of frames, which may be low. */
const NOTICE_BYTES_MAX = 1_900;

/** One asker on the leader: what it wishes, what it was offered, and what it has yet to be told. */
export class Asker {
  readonly number: number;
  readonly wisher: Wisher;
  /** The key of each offer whose znode exists → its number. */
  readonly offers = new Map<string, number>();
  spares = 0;
  useMs = 0;
  readonly #sorted = new SortedKeys();
  #upTo = 0;
  #count = 0;
  #hasLapsed = false;
  #untold: string[] = [];
  #gone: number[] = [];

  constructor(number: number, wisher: Wisher) {
    this.number = number;
    this.wisher = wisher;
  }

  /** Whether it would use the next offer at once. */
  get isWaiting(): boolean {
    return this.#count < this.#upTo && this.offers.size < OFFERS_MAX;
  }

  /** Whether it would use this offer of its own at once. */
  needs(key: string): boolean {
    return (this.offers.get(key) as number) < this.#upTo;
  }

  /** Only spares that come before the key count. So an urgent name does not wait behind them. */
  wantsSpare(key: string): boolean {
    const last = this.#sorted.at(this.spares - 1);
    return (last === undefined || key < last) && this.offers.size < OFFERS_MAX;
  }

  wish({ upTo, spares, useMs }: Wish): void {
    this.useMs = useMs;
    this.#upTo = upTo;
    this.spares = Math.max(spares, 0);
  }

  /** It may be frozen, and must not delay one name after the other. */
  lapse(): void {
    this.#upTo = Math.min(this.#upTo, this.#count);
    this.spares = 0;
    this.#hasLapsed = true;
  }

  offer(key: string): void {
    this.offers.set(key, this.#count++);
    this.#sorted.add(key);
    this.#untold.push(relativePathOf(key));
  }

  onGone(key: string): void {
    this.#gone.push(this.offers.get(key) as number);
    this.offers.delete(key);
    this.#sorted.delete(key);
  }

  takeNotices(): Notice[] {
    const notices: Notice[] = [];
    const status = this.#hasLapsed ? 'lapsed' : 'standing';
    this.#hasLapsed = false;
    while (this.#gone.length + this.#untold.length > 0) {
      const gone = this.#gone.splice(0, NOTICE_BYTES_MAX >> 3);
      let bytes = 8 * gone.length;
      const unfitting = this.#untold.findIndex((path) => {
        const isFirst = bytes === 0;
        bytes += 4 + Buffer.byteLength(path);
        return !isFirst && bytes > NOTICE_BYTES_MAX;
      });
      const offers = this.#untold.splice(0, unfitting < 0 ? this.#untold.length : unfitting);
      notices.push({ asker: this.number, status, offers, gone });
    }
    return notices;
  }
}
