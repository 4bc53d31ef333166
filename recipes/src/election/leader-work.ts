/** The async `leader` listeners of one leadership. They are the leader's work, as far as a latch can know it. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { isPromise } from 'zookeeper-client-ts/internal';
import { inside, isInterruption, type Ownership } from '../ownership/ownership.ts';
import { heldInScope, runHolding } from '../ownership/reentrancy.ts';
import { pauseWhileOpen } from '../waiting/pause.ts';

interface Call {
  hasSeenEnd: boolean;
}

export class LeaderWork {
  readonly leadership: Ownership;
  readonly #client: CuratorFramework;
  readonly #onChange: () => void;
  readonly #awaited = new AbortController();
  /** The listeners that have not finished. */
  readonly #calls = new Set<Call>();
  #overtaken = 0;

  /** @param onChange called when a listener has finished, and when the latch need not wait any longer */
  constructor(client: CuratorFramework, leadership: Ownership, onChange: () => void) {
    this.#client = client;
    this.leadership = leadership;
    this.#onChange = onChange;
    inside.onEndSeen(leadership, this.#noteEndSeen);
  }

  /** How many listeners have not finished. */
  get running(): number {
    return this.#calls.size;
  }

  /** Whether the latch keeps its place for them. */
  get isAwaited(): boolean {
    return !this.#awaited.signal.aborted;
  }

  /**
   * How many listeners have finished after the leadership, without having seen its end. Each may have started work that
   * only `notLeader` stops.
   */
  get overtaken(): number {
    return this.#overtaken;
  }

  /** Calls a listener. One that only throws the reason of its signal has not failed. */
  run(listener: (leadership: Ownership) => unknown): Promise<void> {
    const call: Call = { hasSeenEnd: false };
    let thrown: { readonly error: unknown } | undefined;
    // Other listeners and timers of the client get no such scope, even if this listener has caused them.
    const running = runHolding([{ lock: call, held: this.leadership }], () => {
      try {
        const result = listener(this.leadership);
        return isPromise(result) ? this.#follow(call, result) : undefined;
      } catch (error) {
        thrown = { error };
        return undefined;
      }
    });
    // It is reported before the next listener is called.
    if (thrown !== undefined) throw thrown.error;
    return Promise.resolve(running);
  }

  async #follow(call: Call, result: PromiseLike<unknown>): Promise<void> {
    this.#calls.add(call);
    let knowsOfEnd = false;
    try {
      await result;
      knowsOfEnd = call.hasSeenEnd;
    } catch (error) {
      knowsOfEnd = call.hasSeenEnd;
      if (!isInterruption(this.leadership.signal, error)) throw error;
      knowsOfEnd = true;
    } finally {
      this.#calls.delete(call);
      if (!knowsOfEnd && !this.leadership.isHeld()) this.#overtaken++;
      this.#onChange();
    }
  }

  /** The calling code has learnt that the leadership is over. */
  readonly #noteEndSeen = (): void => {
    for (const call of this.#calls) call.hasSeenEnd ||= heldInScope((lock) => lock === call) !== undefined;
  };

  /** Stops waiting after `timeoutMs`, and says so. Of several limits, the earliest counts. */
  limit(timeoutMs: number, path: string): void {
    if (this.running === 0 || timeoutMs === Number.POSITIVE_INFINITY) return;
    void pauseWhileOpen(this.#client, timeoutMs, this.#awaited.signal).then(() => {
      if (this.isAwaited && this.running > 0 && this.#client.lifecycle !== 'STOPPED') {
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
