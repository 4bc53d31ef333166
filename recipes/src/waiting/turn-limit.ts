import { LinkedSet } from './linked-set.ts';

/** Lets so many pieces of work run at once. The others wait in their order. */
export class TurnLimit {
  readonly #max: number;
  readonly #waiting = new LinkedSet<() => void>();
  #turns = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** Undefined if the turn begins at once. The caller must {@link end} it. */
  take(): Promise<void> | undefined {
    if (this.#turns++ < this.#max) return undefined;
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  end(): void {
    this.#turns--;
    this.#waiting.take(1)[0]?.();
  }
}
