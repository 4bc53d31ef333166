/** Work for `shards` that lasts until its signal fires, and notes who runs which key. */
import type { Ownership } from 'zookeeper-recipes-ts';

export const keysOf = (count: number, prefix = 'tenant'): string[] =>
  Array.from({ length: count }, (_, index) => `${prefix}-${index}`);

export const untilSignal = ({ signal }: Pick<Ownership, 'signal'>): Promise<void> =>
  new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener('abort', () => resolve())));

export class ShardOwners {
  /** Key → the instance whose work for it runs. */
  readonly running = new Map<string, string>();
  /** Runs that overlapped, and tokens that did not rise. */
  readonly violations: string[] = [];
  starts = 0;
  readonly #tokens = new Map<string, bigint>();

  workOf(id: string, work: (key: string, ownership: Ownership) => unknown = (_key, held) => untilSignal(held)) {
    return async (key: string, ownership: Ownership): Promise<void> => {
      if (this.running.has(key)) this.violations.push(`${id} starts ${key} beside ${this.running.get(key)}`);
      if (ownership.token <= (this.#tokens.get(key) ?? 0n)) this.violations.push(`the token of ${key} has not risen`);
      this.#tokens.set(key, ownership.token);
      this.running.set(key, id);
      this.starts++;
      try {
        await work(key, ownership);
      } finally {
        this.running.delete(key);
      }
    };
  }

  keysOf(id: string): string[] {
    return [...this.running.keys()].filter((key) => this.running.get(key) === id).sort();
  }
}
