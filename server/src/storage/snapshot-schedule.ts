import type { Random } from '../ports.ts';

export interface SnapshotScheduleOptions {
  /** `snapCount`: a snapshot after so many transactions at the latest, and after half of them at the earliest. */
  readonly transactions: number;
  /** `snapSizeLimitInKb` in bytes: the same for the bytes in the log. Undefined: bytes don't count. */
  readonly bytes: number | undefined;
  readonly random: Pick<Random, 'next'>;
}

/**
 * Decides when the next snapshot is due, by transaction count or log size (Apache ZooKeeper's
 * `SyncRequestProcessor.shouldSnapshot`). Each threshold is random between half the limit and the limit, so that
 * servers do not write snapshots simultaneously.
 */
export class SnapshotSchedule {
  readonly #options: SnapshotScheduleOptions;
  #transactions = 0;
  #bytes = 0;
  #transactionsMax = 0;
  #bytesMax = 0;

  constructor(options: SnapshotScheduleOptions) {
    this.#options = options;
    this.#draw();
  }

  /** Counts transactions. @returns whether a snapshot is due, which resets the counts */
  isDueAfter(bytes: number, transactions = 1): boolean {
    this.#transactions += transactions;
    this.#bytes += bytes;
    if (this.#transactions <= this.#transactionsMax && this.#bytes <= this.#bytesMax) return false;
    this.#draw();
    return true;
  }

  #draw(): void {
    const { transactions, bytes, random } = this.#options;
    this.#transactions = 0;
    this.#bytes = 0;
    this.#transactionsMax = randomThreshold(transactions, random);
    this.#bytesMax = bytes === undefined ? Number.POSITIVE_INFINITY : randomThreshold(bytes, random);
  }
}

const randomThreshold = (most: number, random: Pick<Random, 'next'>): number => {
  const half = Math.floor(most / 2);
  return half + Math.floor(random.next() * half);
};
