import { LinkedSet } from './linked-set.ts';

/** Lets so many pieces of work of this process run at once. The others wait in their order. */
export class LocalSemaphore {
  readonly #max: number;
  readonly #waiting = new LinkedSet<() => void>();
  #callers = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** Undefined if the work may begin at once. The caller must {@link release} it. */
  acquire(): Promise<void> | undefined {
    if (this.#callers++ < this.#max) return undefined;
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  release(): void {
    this.#callers--;
    this.#waiting.take(1)[0]?.();
  }
}
