/**
 * Keeps a session's end readable for Apache's servers. From 3.6 on, they write all its ephemeral paths into one
 * transaction. They can't read one above twice `jute.maxbuffer`: followers leave, and no server that logged it starts again.
 *
 * What must always hold: where such a server may be a member, no create is sent that could pass the limit.
 * Below the limit this sends nothing.
 */

import { EphemeralLimitError } from '../../errors/errors.ts';
import type { Creator, NewEphemerals } from '../request/session-request.ts';
import type { Ephemerals } from './ephemerals.ts';
import { HEADER_BYTES, loggedBytesMax } from './logged-size.ts';

/** `shards` takes keys until the session is full, so it leaves room for all else. */
const SHARDS_RESERVE_BYTES = 64 * 1024;

/** The pause between recounts that find the session as full as before. It doubles. */
const RECOUNT_PAUSE_MS = { min: 1000, max: 300_000 };

interface BudgetOptions {
  readonly ephemerals: Ephemerals;
  readonly frameBytesMax: number;
  readonly clock: { now(): number };
  /** Undefined while the server is being asked. */
  readonly mayHaveApache: () => boolean | undefined;
}

export class EphemeralBudget {
  readonly #options: BudgetOptions;
  readonly #transactionBytesMax: number;
  /** Of the creates that were sent and have no answer. */
  #sentBytes = 0;
  /** The lowest count since the last recount began. */
  #leastBytes = 0;
  #recountAt = -Infinity;
  #pauseMs = RECOUNT_PAUSE_MS.min;

  constructor(options: BudgetOptions) {
    this.#options = options;
    this.#transactionBytesMax = loggedBytesMax(options.frameBytesMax);
  }

  bytesMaxFor(creator: Creator): number {
    return this.#transactionBytesMax - (creator === 'shards' ? SHARDS_RESERVE_BYTES : HEADER_BYTES);
  }

  /** `later`: an answer is under way that may change the verdict. */
  check(created: NewEphemerals): 'send' | 'later' | EphemeralLimitError {
    const { ephemerals, mayHaveApache } = this.#options;
    const bytesMax = this.bytesMaxFor(created.creator);
    this.#leastBytes = Math.min(this.#leastBytes, ephemerals.bytes);
    if (ephemerals.bytes + this.#sentBytes + created.bytes <= bytesMax) return 'send';
    const isLimited = mayHaveApache();
    if (isLimited === false) {
      // Without a limit, only this frees the memory of paths that others have deleted.
      if (ephemerals.isRecounting || ephemerals.bytes <= 4 * Math.max(this.#leastBytes, bytesMax)) return 'send';
      return this.#recount();
    }
    if (isLimited === undefined || this.#sentBytes > 0 || ephemerals.isRecounting) return 'later';
    if (this.#isRecountDue(bytesMax)) return this.#recount();
    const path = created.znodes[0]?.path;
    const problem = `the paths of this session's ephemeral znodes would have more than ${bytesMax} bytes`;
    return new EphemeralLimitError(`${problem}. ${ADVICE}. Refused: ${path}`, { path });
  }

  onSent({ bytes }: NewEphemerals): void {
    this.#sentBytes += bytes;
  }

  /** @param isKnown whether the outcome is. The caller adds the znodes that are known to exist. */
  onSettled({ bytes, znodes }: NewEphemerals, isKnown: boolean): void {
    this.#sentBytes -= bytes;
    if (isKnown) return;
    for (const znode of znodes) this.#options.ephemerals.addPerhaps(znode);
    this.forgetRecount();
  }

  /** The last recount may not have ended, or is out of date. */
  forgetRecount(): void {
    this.#recountAt = -Infinity;
    this.#pauseMs = RECOUNT_PAUSE_MS.min;
  }

  /** A recount reads each znode. So many creates must have paid for it, or some time. */
  #isRecountDue(bytesMax: number): boolean {
    const { ephemerals, clock } = this.#options;
    if (ephemerals.bytes - this.#leastBytes > bytesMax / 8) this.forgetRecount();
    // The pause begins when the recount has ended.
    if (this.#recountAt === Infinity) {
      this.#recountAt = clock.now() + this.#pauseMs;
      this.#pauseMs = Math.min(2 * this.#pauseMs, RECOUNT_PAUSE_MS.max);
    }
    return clock.now() >= this.#recountAt;
  }

  #recount(): 'later' {
    const { ephemerals } = this.#options;
    this.#leastBytes = ephemerals.bytes;
    this.#recountAt = Infinity;
    ephemerals.recount();
    return 'later';
  }
}

const ADVICE =
  "When so large a session ends, Apache's servers crash and don't start again. Use shorter paths or more clients, or " +
  'raise jute.maxbuffer on all servers and then frameBytesMax. There is no limit if all servers are zkserver and have been up';
