/** The puts that `flushPuts` answers for. A failure is remembered until a flush has reported it, however early it came. */
import { unlessAborted } from 'zookeeper-client-ts/internal';

interface Failure {
  /** The number of the put. */
  readonly put: number;
  readonly error: unknown;
}

export class PutLedger {
  readonly #open = new Set<Promise<unknown>>();
  #puts = 0;
  /** The failure that the next flush reports. */
  #first: Failure | undefined;
  /** The failure of the latest put. It remains if a flush reports only earlier puts. */
  #last: Failure | undefined;

  /** Returns `storing`. */
  add<T>(storing: Promise<T>): Promise<T> {
    const put = ++this.#puts;
    this.#open.add(storing);
    storing.then(
      () => this.#open.delete(storing),
      (error: unknown) => {
        this.#open.delete(storing);
        this.#first ??= { put, error };
        if (put > (this.#last?.put ?? 0)) this.#last = { put, error };
      },
    );
    return storing;
  }

  /** Resolves when all earlier puts are stored. Rejects with the first failure among them, or with `signal.reason`. */
  async flush(signal: AbortSignal): Promise<void> {
    const puts = this.#puts;
    const stored = this.#first === undefined ? Promise.all(this.#open) : Promise.reject(this.#first.error);
    try {
      await unlessAborted(stored, signal);
    } catch (error) {
      // A flush that has given up reports nothing, unless its signal has also ended the put.
      if (!signal.aborted || this.#first?.error === error) this.#forgetUpTo(puts);
      throw error;
    }
  }

  #forgetUpTo(puts: number): void {
    if ((this.#last?.put ?? 0) <= puts) this.#last = undefined;
    if ((this.#first?.put ?? 0) <= puts) this.#first = this.#last;
  }
}
