/**
 * Frees what a recipe keeps between its calls, once it has been idle for a minute. Programs forget objects without closing
 * them, such as a queue for each request.
 *
 * A client has one timer for all of it, and only while something is idle and the client is open.
 */
import type { CuratorFramework, Timer } from 'zookeeper-client-ts';
import { getOrCreate, inBackground, startOwnTimer } from 'zookeeper-client-ts/internal';

const IDLE_MS = 60_000;
/** So that one timer frees many. */
const TIMER_MS_MIN = 1_000;

const ofClients = new WeakMap<CuratorFramework, Idle>();

export const idleOf = (client: CuratorFramework): Idle => getOrCreate(ofClients, client, () => new Idle(client));

export class Idle {
  readonly #client: CuratorFramework;
  /** Oldest first. */
  readonly #kept = new Map<object, { readonly freeAt: number; readonly free: () => void }>();
  #timer: Timer | undefined;
  #stopListening: (() => void) | undefined;

  constructor(client: CuratorFramework) {
    this.#client = client;
  }

  /** Calls `free` in a minute, unless this is called again for the key, or {@link delete} is. It must not throw. */
  add(key: object, free: () => void): void {
    const client = this.#client;
    if (client.lifecycle === 'STOPPED') return;
    this.#kept.delete(key);
    this.#kept.set(key, { freeAt: client.clock.now() + IDLE_MS, free });
    this.#stopListening ??= client.on('lifecycle', () => client.lifecycle === 'STOPPED' && this.#stop());
    this.#timer ??= this.#startTimer(IDLE_MS);
  }

  delete(key: object): void {
    if (this.#kept.delete(key) && this.#kept.size === 0) this.#stop();
  }

  #startTimer(ms: number): Timer {
    return inBackground(() => startOwnTimer(this.#client.clock, ms, () => this.#onTimer()));
  }

  #onTimer(): void {
    const now = this.#client.clock.now();
    for (const [key, { freeAt, free }] of this.#kept) {
      if (freeAt > now) {
        this.#timer = this.#startTimer(Math.max(Math.ceil(freeAt - now), TIMER_MS_MIN));
        return;
      }
      this.#kept.delete(key);
      free();
    }
    this.#stop();
  }

  #stop(): void {
    this.#kept.clear();
    this.#timer?.cancel();
    this.#stopListening?.();
    this.#timer = this.#stopListening = undefined;
  }
}
