/** The async `leader` listeners of one leadership. They are the leader's work, as far as a latch can know it. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { isPromise } from 'zookeeper-client-ts/internal';
import { isInterruption, type Ownership } from '../ownership/ownership.ts';
import { pauseWhileOpen } from '../waiting/pause.ts';

export class LeaderWork {
  readonly leadership: Ownership;
  readonly #client: CuratorFramework;
  readonly #onChange: () => void;
  readonly #awaited = new AbortController();
  #running = 0;

  /** @param onChange called when a listener has finished, and when the latch need not wait any longer */
  constructor(client: CuratorFramework, leadership: Ownership, onChange: () => void) {
    this.#client = client;
    this.leadership = leadership;
    this.#onChange = onChange;
  }

  /** How many listeners have not finished. */
  get running(): number {
    return this.#running;
  }

  /** Whether the latch keeps its place for them. */
  get isAwaited(): boolean {
    return !this.#awaited.signal.aborted;
  }

  /** Follows what a listener has returned. One that only throws the reason of its signal has not failed. */
  follow(result: unknown): Promise<void> | undefined {
    if (!isPromise(result)) return undefined;
    this.#running++;
    const end = (): void => {
      this.#running--;
      this.#onChange();
    };
    return Promise.resolve(result).then(end, (error: unknown) => {
      end();
      if (!isInterruption(this.leadership.signal, error)) throw error;
    });
  }

  /** Stops waiting after `timeoutMs`, and says so. Of several limits, the earliest counts. */
  limit(timeoutMs: number, path: string): void {
    if (this.#running === 0 || timeoutMs === Number.POSITIVE_INFINITY) return;
    void pauseWhileOpen(this.#client, timeoutMs, this.#awaited.signal).then(() => {
      if (this.isAwaited && this.#running > 0 && this.#client.lifecycle !== 'STOPPED') {
        const line = `the latch at ${path} waits no longer for its leader listener: that must return when its signal fires`;
        this.#client.log('notice', () => ({ line, recipe: 'LeaderLatch', path }));
      }
      this.stopWaiting();
    });
  }

  stopWaiting(): void {
    if (!this.isAwaited) return;
    this.#awaited.abort();
    this.#onChange();
  }
}
