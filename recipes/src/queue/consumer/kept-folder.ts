/**
 * A running consumer creates the folders of its queue again when the server has deleted them as empty containers. Java's
 * queues make sure of them only at their start. After that, a put or a lock fails in silence.
 *
 * The server deletes only a container that has had a child. So those who took its items create it again at once, and the
 * others only step in after a pause. A fleet then doesn't create each folder many times. A folder that vanishes again without
 * an item was probably deleted on purpose. Then the pause grows, because a recursive delete repeats until the tree stays empty.
 *
 * For the same reason, the queue's folder outlasts the consumer, and Java's puts wait there for the next one. The folder of
 * the locks is left to the next sweep if the consumer ends before its client, as those of short-lived queues do.
 */
import { type CuratorFramework, joinPath } from 'zookeeper-client-ts';
import { OneShotWatches } from '../../waiting/one-shot-watches.ts';
import { pauseWhileOpen } from '../../waiting/pause.ts';
import { type Next, RecipeLoop, SLEEP, sleepFor } from '../../waiting/recipe-loop.ts';
import { createQueuePath, warnOfLostPath } from '../../work/queue-paths.ts';
import type { QueueView } from '../view/view.ts';

/** A consumer that ends sooner pays no requests. */
const FIRST_LOOK_MS = 1_000;
/** The others step in after a random time between this and its double. */
const STEP_IN_MS = 250;
const STEP_IN_GROWTH = 16;
const STEP_IN_MS_MAX = 600_000;

export class KeptFolder {
  readonly #client: CuratorFramework;
  readonly #view: QueueView;
  readonly #path: string;
  readonly #loop: RecipeLoop;
  readonly #watches: OneShotWatches;
  readonly #closing = new AbortController();
  readonly #keeping: Promise<void>;
  /** Whether this consumer creates the folder at once when it is next missing. */
  #goesFirst = true;
  #stepInMs = STEP_IN_MS;
  /** When it creates the missing folder, by the monotonic clock. */
  #dueAt: number | undefined;
  #hasRestored = false;
  #hasSeen = false;

  constructor(client: CuratorFramework, view: QueueView, path: string) {
    this.#client = client;
    this.#view = view;
    this.#path = path;
    this.#loop = new RecipeLoop(client, path);
    this.#watches = new OneShotWatches(client, this.#loop.wake);
    this.#keeping = this.#keep();
  }

  /** The folder may have had a child, so the server may delete it again. */
  onUsed(): void {
    this.#stepInMs = STEP_IN_MS;
  }

  /** The consumer has taken an item. */
  onWon(): void {
    this.#goesFirst = true;
  }

  /** {@link QueueView.hasFolder} may have changed. */
  wake(): void {
    this.#loop.wake();
  }

  /** Never rejects. */
  async close({ leavesToSweep }: { readonly leavesToSweep: boolean }): Promise<void> {
    this.#closing.abort();
    await this.#keeping;
    const client = this.#client;
    if (!leavesToSweep || !this.#hasRestored || !client.connected) return;
    const child = joinPath(this.#path, 'closed');
    // At worst, an empty znode stays.
    client.transaction([client.op.create(child, { data: '' }), client.op.delete(child)]).catch(() => undefined);
  }

  /** Ends when this or the client closes, or the servers refuse. */
  async #keep(): Promise<void> {
    const { signal } = this.#closing;
    await pauseWhileOpen(this.#client, FIRST_LOOK_MS, signal);
    // A refusal concerns the program only when a take needs the folder, and that reports its own error.
    await this.#loop.run(() => this.#step(), { signal }).catch(() => undefined);
    this.#watches.removeAll();
  }

  async #step(): Promise<Next<never>> {
    const { clock } = this.#client;
    if (!(this.#view.hasFolder(this.#path) ?? (await this.#exists()))) {
      if (this.#hasSeen) warnOfLostPath(this.#path, this.#view.keepPaths);
      this.#dueAt ??= clock.now() + this.#nextPauseMs();
      if (clock.now() < this.#dueAt) return sleepFor(Math.ceil(this.#dueAt - clock.now()));
      this.#hasRestored = true;
      await createQueuePath(this.#client, this.#path, this.#view.keepPaths, this.#closing.signal);
    }
    this.#hasSeen = true;
    this.#dueAt = undefined;
    return SLEEP;
  }

  #nextPauseMs(): number {
    const pauseMs = this.#goesFirst ? 0 : Math.floor(this.#stepInMs * (1 + this.#client.random()));
    this.#goesFirst = false;
    this.#stepInMs = Math.min(this.#stepInMs * STEP_IN_GROWTH, STEP_IN_MS_MAX);
    return pauseMs;
  }

  async #exists(): Promise<boolean> {
    const path = this.#path;
    const { signal } = this.#closing;
    if (this.#watches.has(path)) return true;
    const stat = await this.#watches.read(path, (watcher) => this.#client.checkExists(path, { watcher, signal }));
    // So that the next step reads again.
    if (stat === undefined) this.#watches.doubt(path);
    return stat !== undefined;
  }
}
