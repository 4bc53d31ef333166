import { counterOf, makeZxid, toEpoch, type Zxid } from 'zookeeper-protocol-ts';

/** The zxid and the time of a transaction as plain numbers, because every operation on a BigInt allocates. */
export class Stamp {
  /** The high half of the zxid, signed like the whole. */
  epoch = 0;
  /** The low half, unsigned. */
  counter = 0;
  /** The leader's wall clock, ms since 1970. */
  time = 0;
  #zxid: Zxid | undefined;

  static of(zxid: Zxid, time = 0): Stamp {
    const stamp = new Stamp();
    stamp.setZxid(Number(zxid >> 32n), counterOf(zxid));
    stamp.time = time;
    return stamp;
  }

  get zxid(): Zxid {
    this.#zxid ??= makeZxid(toEpoch(this.epoch), this.counter);
    return this.#zxid;
  }

  setZxid(epoch: number, counter: number): void {
    this.epoch = epoch;
    this.counter = counter;
    this.#zxid = undefined;
  }

  readZxid(view: DataView, at: number): this {
    this.setZxid(view.getInt32(at), view.getUint32(at + 4));
    return this;
  }

  writeZxid(view: DataView, at: number): void {
    view.setInt32(at, this.epoch);
    view.setUint32(at + 4, this.counter);
  }

  /** Positive if this zxid is later than the other, and 0 if they are equal. */
  compare(other: Stamp): number {
    return this.epoch - other.epoch || this.counter - other.counter;
  }
}
