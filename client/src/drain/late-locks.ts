/**
 * The locks that are taken after a drain has fired its first signals. Clean-up code must get them, and other work must
 * not begin only to be interrupted. Telling the two apart would take an async context, which slows the whole process on
 * Node 20. So this goes by what else runs.
 */
import { isOfProgram, type Work } from './work.ts';

/** When all interrupted work has ended, late locks serve no clean-up. They get this long, because pm2 kills after 1.6 s. */
const FINISH_MS = 1000;

export class LateLocks {
  /** The work that is older than the time to clean up, and still runs. */
  #older = new Set<Work>();
  readonly #interrupted = new Set<Work>();
  /** For each lock: how often a holder has heard a signal of the drain. */
  readonly #interruptions = new Map<string, number>();
  #firstAt = Number.POSITIVE_INFINITY;
  /** When the last interrupted work ended. */
  #cleanedAt = Number.NEGATIVE_INFINITY;

  /** Whether any work runs that may need a lock to end. */
  get areNeeded(): boolean {
    return this.#older.size > 0;
  }

  /** If this rises while a call waits, the call stands behind an interrupted holder, and is probably of its kind. */
  interruptionsOf(lock: string): number {
    return this.#interruptions.get(lock) ?? 0;
  }

  /** From now on, only this work may need locks. */
  serve(works: Iterable<Work>): void {
    this.#older = new Set([...works].filter(isOfProgram));
  }

  /** Call it before the signals fire, because their listeners may ask for a lock. */
  onInterrupt(works: Iterable<Work>): void {
    for (const work of works) {
      if (isOfProgram(work)) this.#interrupted.add(work);
      const { lock } = work;
      if (lock !== undefined && work.isListening?.()) this.#interruptions.set(lock, this.interruptionsOf(lock) + 1);
    }
  }

  onStart(work: Work, now: number): void {
    if (work.lock !== undefined) this.#firstAt = Math.min(this.#firstAt, now);
  }

  onEnd(work: Work, now: number): void {
    this.#older.delete(work);
    if (this.#interrupted.delete(work)) this.#cleanedAt = now;
  }

  /** When their signals fire, between the two times. Undefined if no lock was taken before then. */
  signalAt(earliest: number, latest: number): number | undefined {
    const at = this.#interrupted.size > 0 ? latest : Math.min(Math.max(earliest, this.#cleanedAt) + FINISH_MS, latest);
    return this.#firstAt < at ? at : undefined;
  }
}
