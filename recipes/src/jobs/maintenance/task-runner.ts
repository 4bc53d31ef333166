/** Runs a worker's background tasks. Each has a loop of its own, so one that is slow or refused holds up no other. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { getOrCreate } from 'zookeeper-client-ts/internal';
import { LONG_PAUSE, type Next, RecipeLoop } from '../../waiting/recipe-loop.ts';

export interface Task {
  step(): Promise<Next<never>>;
  /** Called once, after the last step. */
  close?(): void;
}

export class TaskRunner<Name extends string> {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #signal: AbortSignal;
  readonly #loops = new Map<Name, RecipeLoop>();
  /** In the order of their start. */
  readonly #started: { readonly loop: RecipeLoop; readonly closed: Promise<void> }[] = [];

  /** The tasks end only with the signal or the client. */
  constructor(client: CuratorFramework, path: string, signal: AbortSignal) {
    this.#client = client;
    this.#path = path;
    this.#signal = signal;
  }

  /** A function that causes another step of the task. It exists before the task, whose constructor needs it. */
  wakerOf(name: Name): () => void {
    return this.#loopOf(name).wake;
  }

  /** @param onRefusal receives a step's errors that are no outage. That task pauses, and goes on. */
  start(tasks: Partial<Record<Name, Task>>, onRefusal: (error: unknown) => void): void {
    // `entries` forgets the type of the keys.
    for (const [name, task] of Object.entries(tasks) as [Name, Task][]) {
      const loop = this.#loopOf(name);
      const running = loop.run(() => task.step(), { signal: this.#signal, onRefusal, afterRefusal: LONG_PAUSE });
      this.#started.push({ loop, closed: running.catch(() => task.close?.()) });
    }
  }

  wakeAll(): void {
    for (const { loop } of this.#started) loop.wake();
  }

  /** Resolves when all started tasks have ended, and are closed. */
  whenClosed(): Promise<unknown> {
    return Promise.all(this.#started.map(({ closed }) => closed));
  }

  #loopOf(name: Name): RecipeLoop {
    return getOrCreate(this.#loops, name, () => new RecipeLoop(this.#client, this.#path));
  }
}
