/**
 * A shared number, such as the limit of a semaphore (Curator's `SharedCount`, and kazoo's `Counter` with
 * `support_curator`: 4 bytes, big-endian). For counting, use `DistributedAtomicInteger` instead.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { type EventName, Listenable, type ListenerOf, removable, shareClasses } from 'zookeeper-client-ts/internal';
import { startWith } from '../call/limited-call.ts';
import { type ErrorEvents, RecipeEvents } from '../lifecycle/error-events.ts';
import { checkStarted } from '../lifecycle/forgotten-start.ts';
import type { RecipeState } from '../lifecycle/recipe-state.ts';
import type { SharedCountReader } from '../lock/semaphore.ts';
import { int32 } from './big-endian.ts';
import { SharedValue, type SharedValueCallOptions, type VersionedValue } from './shared-value.ts';

/** Event name → the arguments of its listeners. */
export interface SharedCountEvents extends ErrorEvents {
  readonly change: readonly [count: number];
}

/**
 * A `SharedValue` that holds a 32-bit integer. As the limit of a semaphore, it wakes the waiters when it rises.
 *
 * ```ts
 * await using limit = await new SharedCount(client, '/limits/workers', 10).start();
 * const workers = new InterProcessSemaphoreV2(client, '/workers', limit);
 * await limit.setCount(20);
 * ```
 */
export class SharedCount extends Listenable<SharedCountEvents> implements AsyncDisposable, SharedCountReader {
  readonly #value: SharedValue<number>;
  readonly #seed: number;
  readonly #events: RecipeEvents<SharedCountEvents>;

  /** @param seed the 32-bit integer to store if the znode has no value yet */
  constructor(client: CuratorFramework, path: string, seed: number) {
    super();
    int32.serialize(seed);
    this.#seed = seed;
    this.#events = new RecipeEvents(client, { recipe: 'SharedCount', path }, ['change']);
    this.#value = new SharedValue(client, path, seed, { serializer: int32 });
    this.#value.on('change', ({ value }) => this.#events.emit('change', value));
    this.#value.on('error', (error) => this.#events.report(error));
  }

  get path(): string {
    return this.#value.path;
  }

  get state(): RecipeState {
    return this.#value.state;
  }

  /** As {@link SharedValue.getValue}. */
  getCount(): number {
    checkStarted(this, 'SharedCount');
    return this.state === 'LATENT' ? this.#seed : this.#value.getValue();
  }

  /** As {@link SharedValue.getVersionedValue}. */
  getVersionedValue(): VersionedValue<number> {
    return this.#value.getVersionedValue();
  }

  /** As {@link SharedValue.on}. */
  on<Name extends PropertyKey>(
    name: EventName<SharedCountEvents, Name>,
    listener: ListenerOf<SharedCountEvents, Name>,
  ): () => void {
    return removable(this, name, listener, this.#events.on(name, listener));
  }

  /** As {@link SharedValue.start}. */
  start(options: SharedValueCallOptions = {}): Promise<this> {
    return startWith(options, (limit) => this.#value.start(limit).then(() => this));
  }

  /** As {@link SharedValue.setValue}. @throws InvalidArgumentError if it has more than 32 bits */
  setCount(count: number, options: SharedValueCallOptions = {}): Promise<void> {
    return this.#value.setValue(count, options);
  }

  /** As {@link SharedValue.trySetValue}. @throws InvalidArgumentError if it has more than 32 bits */
  trySetCount(previous: VersionedValue<number>, count: number, options: SharedValueCallOptions = {}): Promise<boolean> {
    return this.#value.trySetValue(previous, count, options);
  }

  /** As {@link SharedValue.update}. @throws InvalidArgumentError if it has more than 32 bits */
  update(change: (count: number) => number, options: SharedValueCallOptions = {}): Promise<number> {
    return this.#value.update(change, options);
  }

  /** As {@link SharedValue.close}. */
  close(options?: SharedValueCallOptions): Promise<void> {
    return this.#value.close(options);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

shareClasses({ SharedCount });
