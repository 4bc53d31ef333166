/**
 * Repeats reads that no watch can trigger, such as the counts of a job queue. Looking a key up starts to follow it, and
 * `sweep` drops the keys that nobody has looked up since the last sweep.
 *
 * What must always hold: one read runs at a time, and the pauses grow with the cost of the reads.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { isUnanswered } from '../refusal.ts';
import { readProblemOf } from './summary.ts';

/** Pages ask once a second. The least pause is shorter, so that each of these requests finds a read due. */
const PAUSE = { msMin: 700, timesCost: 4, msAfterFailure: 2000 };

export interface Reading<T> {
  readonly value: T;
  /** The least time until the next read, for one that burdens the servers. */
  readonly pauseMs?: number;
}

export interface Outcome<T> {
  /** After a failure, the last value. */
  readonly value: T | undefined;
  readonly problem: string | undefined;
  readonly readAt: number;
  readonly pauseMs: number;
}

type Read<T> = (signal: AbortSignal) => Promise<Reading<T>>;

interface Entry<T> {
  read: Read<T>;
  outcome?: Outcome<T>;
  /** Infinite during a read, unless it has expired meanwhile. */
  dueAt: number;
  /** The lower one of the last two reads' times. A single slow read has met a hanging server. */
  costMs: number;
  lastMs?: number;
  /** The last read has ended with the connection. */
  wasCutOff?: boolean;
  isUsed: boolean;
  readonly dropping: AbortController;
}

export class Readings<T> {
  readonly #client: Pick<CuratorFramework, 'connected'>;
  readonly #onRead: () => void;
  readonly #pauseMsMin: (keys: number) => number;
  readonly #entries = new Map<string, Entry<T>>();
  #isReading = false;

  /** @param pauseMsMin the least pause of each key, by the number of keys */
  constructor(
    client: Pick<CuratorFramework, 'connected'>,
    onRead: () => void,
    pauseMsMin: (keys: number) => number = () => PAUSE.msMin,
  ) {
    this.#pauseMsMin = pauseMsMin;
    this.#client = client;
    this.#onRead = onRead;
  }

  /** Returns undefined until the first read is over. */
  lookUp(key: string, read: Read<T>): Outcome<T> | undefined {
    const entry = this.#entries.get(key) ?? {
      read,
      dueAt: 0,
      costMs: 0,
      isUsed: true,
      dropping: new AbortController(),
    };
    this.#entries.set(key, Object.assign(entry, { read, isUsed: true }));
    return entry.outcome;
  }

  peek(key: string): Outcome<T> | undefined {
    return this.#entries.get(key)?.outcome;
  }

  /** Ends a round of look-ups, and starts the reads that are due. */
  sweep(): void {
    for (const [key, entry] of this.#entries) {
      if (!entry.isUsed) this.#drop(key);
      entry.isUsed = false;
    }
    this.#readNext();
  }

  /** Ends all pauses. */
  expire(): void {
    for (const entry of this.#entries.values()) entry.dueAt = 0;
  }

  close(): void {
    for (const key of this.#entries.keys()) this.#drop(key);
  }

  #drop(key: string): void {
    this.#entries.get(key)?.dropping.abort();
    this.#entries.delete(key);
  }

  #readNext(): void {
    if (this.#isReading || !this.#client.connected) return;
    const [next] = [...this.#entries.values()].sort((a, b) => a.dueAt - b.dueAt);
    if (next !== undefined && next.dueAt <= performance.now()) void this.#read(next);
  }

  async #read(entry: Entry<T>): Promise<void> {
    const startedAt = performance.now();
    this.#isReading = true;
    entry.dueAt = Number.POSITIVE_INFINITY;
    const {
      value,
      problem,
      pauseMs = 0,
      isCutOff,
    } = await entry.read(entry.dropping.signal).then(
      (reading) => ({ ...reading, problem: undefined, isCutOff: false }),
      (error) => ({
        value: entry.outcome?.value,
        problem: readProblemOf(error),
        pauseMs: PAUSE.msAfterFailure,
        isCutOff: isUnanswered(error),
      }),
    );
    this.#isReading = false;
    // An outage says nothing about the key, unless it comes with each read.
    const mayRepeat = isCutOff && !entry.wasCutOff;
    entry.wasCutOff = isCutOff;
    if (mayRepeat) {
      entry.dueAt = 0;
      return this.#readNext();
    }
    const tookMs = isCutOff ? 0 : performance.now() - startedAt;
    entry.costMs = Math.min(tookMs, entry.lastMs ?? tookMs);
    entry.lastMs = tookMs;
    const costMs = [...this.#entries.values()].reduce((sum, each) => sum + each.costMs, 0);
    const waitMs = Math.max(this.#pauseMsMin(this.#entries.size), PAUSE.timesCost * costMs, pauseMs);
    entry.outcome = { value, problem, readAt: Date.now(), pauseMs: waitMs };
    entry.dueAt = Math.min(entry.dueAt, performance.now() + waitMs);
    this.#onRead();
    this.#readNext();
  }
}
