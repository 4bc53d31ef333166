/**
 * The children of a znode with their data, kept here as they are on the servers (Curator's `PathChildrenCache`): a {@link CuratorCache}
 * of what is directly below its path, seen without the path's own znode. It can still be read when it, or the client, is closed.
 *
 * What must always hold: `initialized` comes when every child that there was has been told, or is gone; one that vanishes meanwhile
 * doesn't hold it up (CURATOR-476).
 */
import { type CuratorFramework, checkOptions, type EventSource, optionNames, shareClasses } from 'zookeeper-client-ts';
import { type ErrorEvents, eventsOf, tellError } from '../error-events.ts';
import { warnUnlessStarted } from '../forgotten-start.ts';
import type { OptionsFor } from '../serializer.ts';
import { CacheView } from './cache-view.ts';
import { type ChildData, CuratorCache, type CuratorCacheOptions } from './curator-cache.ts';

/** As those of {@link CuratorCacheOptions}. */
export type PathChildrenCacheOptions<T = Uint8Array> = Pick<
  CuratorCacheOptions<T>,
  'serializer' | 'compressedData' | 'cacheData' | 'createPath'
>;

const OPTIONS = optionNames<keyof PathChildrenCacheOptions>({
  serializer: true,
  compressedData: 'flag',
  cacheData: 'flag',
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
 * ```ts
 * await using workers = await new PathChildrenCache(client, '/workers', { serializer: string }).start();
 * workers.on('childRemoved', (worker) => reassign(worker.value));
 * for (const worker of workers.getCurrentData()) assign(worker.value);
 * ```
 */
export class PathChildrenCache<T = Uint8Array> extends CacheView {
  readonly path: string;
  readonly #cache: CuratorCache<T>;
  readonly #events: EventSource<PathChildrenCacheEvents<T>>;
  /** The children, sorted by their paths. */
  readonly #children: ChildData<T>[] = [];

  constructor(client: CuratorFramework, path: string, ...[options = {}]: OptionsFor<T, PathChildrenCacheOptions<T>>) {
    checkOptions('new PathChildrenCache(client, path, options)', options, OPTIONS);
    const selector = { traverseChildren: (each: string) => each === path, acceptChild: () => true };
    const cache = new CuratorCache(client, path, { keepOnClose: true, ...options, selector });
    super(cache);
    this.#cache = cache;
    this.#events = eventsOf(client, ['childAdded', 'childUpdated', 'childRemoved', 'initialized']);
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
    this.#cache.on('error', (error) => tellError(this.#events, client, error));
  }

  /** The children, sorted by their paths; or the one of that path, if there is one. */
  getCurrentData(): ChildData<T>[];
  getCurrentData(path: string): ChildData<T> | undefined;
  getCurrentData(path?: string): ChildData<T>[] | ChildData<T> | undefined {
    if (path !== undefined) return path === this.path ? undefined : this.#cache.get(path);
    warnUnlessStarted(this, 'cache');
    return [...this.#children];
  }

  /**
   * - `childAdded`, `childUpdated`, `childRemoved`: one that was deleted and created again is removed, then added.
   * - `initialized`: the children are known as they are now: in the beginning, and again after each outage.
   * - `error`: as of `CuratorCache.on`.
   *
   * Returns what removes the listener. Whoever subscribes before `start` is told of what there is in the beginning (Curator's
   * `POST_INITIALIZED_EVENT`), whoever does so when it has resolved, of what is new since (`BUILD_INITIAL_CACHE`).
   */
  on<Name extends keyof PathChildrenCacheEvents<T>>(
    name: Name,
    listener: (...args: PathChildrenCacheEvents<T>[Name]) => void,
  ): () => void {
    return this.#events.on(name, listener);
  }

  /** Where a child is, or would be. */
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
