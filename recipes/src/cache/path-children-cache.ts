/**
 * A local copy of a znode's children and their data (Curator's `PathChildrenCache`). It is a {@link CuratorCache} of
 * depth one, without the parent. It stays readable after it or the client is closed.
 *
 * What must always hold: `initialized` follows the events of all existing children. A child that disappears meanwhile
 * does not block it (CURATOR-476).
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import {
  checkOptions,
  type EventName,
  type ListenerOf,
  optionNames,
  removable,
  shareClasses,
} from 'zookeeper-client-ts/internal';
import { type ErrorEvents, RecipeEvents } from '../lifecycle/error-events.ts';
import { checkStarted } from '../lifecycle/forgotten-start.ts';
import type { ReadOptionsFor } from '../serializer/serializer.ts';
import { CacheView } from './cache-view.ts';
import { type ChildData, CuratorCache, type CuratorCacheOptions } from './curator-cache.ts';

/** See {@link CuratorCacheOptions}. */
export type PathChildrenCacheOptions<T = Uint8Array> = Pick<
  CuratorCacheOptions<T>,
  'serializer' | 'compressedData' | 'cacheData' | 'smallValues' | 'createPath'
>;

const OPTIONS = optionNames<keyof PathChildrenCacheOptions>({
  serializer: true,
  compressedData: 'flag',
  cacheData: 'flag',
  smallValues: 'flag',
  createPath: 'flag',
});

/** Event name → the arguments of its listeners. */
export interface PathChildrenCacheEvents<T> extends ErrorEvents {
  readonly childAdded: readonly [node: ChildData<T>];
  readonly childUpdated: readonly [node: ChildData<T>, oldNode: ChildData<T>];
  readonly childRemoved: readonly [oldNode: ChildData<T>];
  readonly initialized: readonly [children: readonly ChildData<T>[]];
}

/**
 * A local copy of a znode's children. It never reads their descendants. It behaves as `CuratorCache` does, but stays
 * readable after it or the client is closed.
 *
 * ```ts
 * await using workers = await new PathChildrenCache(client, '/workers', { serializer: string }).start();
 * workers.on('childRemoved', (worker) => reassign(worker.value));
 * for (const worker of workers.getCurrentData()) assign(worker.value);
 * ```
 */
export class PathChildrenCache<T = Uint8Array> extends CacheView<PathChildrenCacheEvents<T>> {
  readonly path: string;
  readonly #cache: CuratorCache<T>;
  readonly #events: RecipeEvents<PathChildrenCacheEvents<T>>;
  /** The children, sorted by their paths. */
  readonly #children: ChildData<T>[] = [];

  constructor(
    client: CuratorFramework,
    path: string,
    ...[options = {}]: ReadOptionsFor<T, PathChildrenCacheOptions<T>>
  ) {
    checkOptions('new PathChildrenCache(client, path, options)', options, OPTIONS);
    const selector = { traverseChildren: (each: string) => each === path, acceptChild: () => true };
    const cache = new CuratorCache(client, path, { keepOnClose: true, ...options, selector });
    super(cache);
    this.#cache = cache;
    this.#events = new RecipeEvents(client, { recipe: 'PathChildrenCache', path }, [
      'childAdded',
      'childUpdated',
      'childRemoved',
      'initialized',
    ]);
    this.path = path;
    this.#cache.on('created', (_oldNode, node) => {
      if (node.path === path) return;
      this.#children.splice(this.#placeOf(node), 0, this.#cache.get(node.path) ?? node);
      this.#events.emit('childAdded', node);
    });
    this.#cache.on('changed', (oldNode, node) => {
      if (node.path === path) return;
      this.#children[this.#placeOf(node)] = this.#cache.get(node.path) ?? node;
      this.#events.emit('childUpdated', node, oldNode);
    });
    this.#cache.on('deleted', (oldNode) => {
      if (oldNode.path === path) return;
      this.#children.splice(this.#placeOf(oldNode), 1);
      this.#events.emit('childRemoved', oldNode);
    });
    this.#cache.on('synced', () => this.#events.emit('initialized', this.getCurrentData()));
    this.#cache.on('error', (error) => this.#events.report(error));
  }

  /** The children, sorted by their paths; or the one of that path, if there is one. */
  getCurrentData(): ChildData<T>[];
  getCurrentData(path: string): ChildData<T> | undefined;
  getCurrentData(path?: string): ChildData<T>[] | ChildData<T> | undefined {
    if (path !== undefined) return path === this.path ? undefined : this.#cache.get(path);
    checkStarted(this, 'cache');
    return [...this.#children];
  }

  /**
   * - `childAdded`, `childUpdated`, `childRemoved`: one that was deleted and created again is removed, then added.
   * - `initialized`: the cache has read all children, at the start and after each outage.
   * - `error`: see `CuratorCache.on`.
   *
   * Returns a function that removes the listener. A listener added before `start` receives the initial children
   * (Curator's `POST_INITIALIZED_EVENT`). One added after `start` resolves receives only later changes
   * (`BUILD_INITIAL_CACHE`).
   */
  on<Name extends PropertyKey>(
    name: EventName<PathChildrenCacheEvents<T>, Name>,
    listener: ListenerOf<PathChildrenCacheEvents<T>, Name>,
  ): () => void {
    return removable(this, name, listener, this.#events.on(name, listener));
  }

  /** Returns the index of a child, or the index at which to insert it. */
  #placeOf({ path }: ChildData<T>): number {
    let [low, high] = [0, this.#children.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const between = this.#children[middle];
      if (between !== undefined && between.path < path) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

shareClasses({ PathChildrenCache });
