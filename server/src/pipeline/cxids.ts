import { toXid, type Xid } from 'zookeeper-protocol-ts';

/**
 * Numbers the writes that a learner forwards. Every leader copies that number into the transaction as its cxid, and it
 * is all that tells the learner whose answer a transaction is.
 *
 * The client's xid can't do that. Some clients start at 1 on each connection, and a write that they left on another
 * server may commit at any later time. So a cxid is unlike all others that the session may have under way:
 *
 *     1 | 8 bits: the server's id | 23 bits: a counter, never 0
 *
 * Leaders and Apache's learners use the xids of clients, which are positive. The counter outlasts elections.
 */
export class Cxids {
  readonly #prefix: number;
  #counter: number;

  /** @param random from 0 to below 1. It keeps the numbers apart from those before a restart */
  constructor(serverId: number, random: number) {
    this.#prefix = (0x100 | (serverId & 0xff)) << COUNTER_BITS;
    this.#counter = Math.floor(random * COUNTER_MAX);
  }

  next(): Xid {
    this.#counter = (this.#counter % COUNTER_MAX) + 1;
    return toXid(this.#prefix | this.#counter);
  }
}

const COUNTER_BITS = 23;
const COUNTER_MAX = 2 ** COUNTER_BITS - 1;
