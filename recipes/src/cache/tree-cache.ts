/**
 * A local copy of a subtree (Curator's `TreeCache`): a {@link CuratorCache} with a depth limit, a selector and
 * TreeCache's event names. It stays readable after it or the client is closed.
 */
import { type CuratorFramework, InvalidArgumentError, nameOf, type TreeSelector } from 'zookeeper-client-ts';
import {
  checkOptions,
  type EventName,
  type ListenerOf,
  nameOfKind,
  optionNames,
  removable,
  shareClasses,
} from 'zookeeper-client-ts/internal';
import { checkRecipe } from '../call/recipe-arguments.ts';
import { type ErrorEvents, RecipeEvents } from '../lifecycle/error-events.ts';
import type { ReadOptionsFor } from '../serializer/serializer.ts';
import { CacheView } from './cache-view.ts';
import { type ChildData, CuratorCache, type CuratorCacheOptions } from './curator-cache.ts';

/** Chooses the part of the tree to cache. */
export type TreeCacheSelector = TreeSelector;

/** How to cache a tree. */
export interface TreeCacheOptions<T = Uint8Array>
  extends Pick<CuratorCacheOptions<T>, 'serializer' | 'compressedData' | 'cacheData' | 'smallValues' | 'createPath'> {
  /** How many levels below the path to cache. 0 caches only the znode itself. No limit by default. */
  readonly maxDepth?: number | undefined;
  /** Chooses the znodes to cache. Default: all. */
  readonly selector?: TreeCacheSelector | undefined;
}

const OPTIONS = optionNames<keyof TreeCacheOptions>({
  serializer: true,
  compressedData: 'flag',
  cacheData: 'flag',
  smallValues: 'flag',
  createPath: 'flag',
  maxDepth: true,
  selector: true,
});

/** Event name → the arguments of its listeners. */
export interface TreeCacheEvents<T> extends ErrorEvents {
  readonly nodeAdded: readonly [node: ChildData<T>];
  readonly nodeUpdated: readonly [node: ChildData<T>, oldNode: ChildData<T>];
  readonly nodeRemoved: readonly [oldNode: ChildData<T>];
  readonly initialized: readonly [];
}

/**
 * A local copy of a subtree. It never reads the znodes that `maxDepth` or `selector` exclude. It behaves as
 * `CuratorCache` does, but stays readable after it or the client is closed.
 *
 * ```ts
 * await using tree = await new TreeCache(client, '/apps', { maxDepth: 2 }).start();
 * for (const [name, node] of tree.getCurrentChildren('/apps') ?? []) show(name, node.data);
 * ```
 */
export class TreeCache<T = Uint8Array> extends CacheView<TreeCacheEvents<T>> implements Iterable<ChildData<T>> {
  readonly path: string;
  readonly #cache: CuratorCache<T>;
  readonly #events: RecipeEvents<TreeCacheEvents<T>>;

  constructor(client: CuratorFramework, path: string, ...[options = {}]: ReadOptionsFor<T, TreeCacheOptions<T>>) {
    checkOptions('new TreeCache(client, path, options)', options, OPTIONS);
    checkRecipe(client, path);
    const { maxDepth = Number.POSITIVE_INFINITY, selector, ...cacheOptions } = options;
    if (typeof maxDepth !== 'number' || !(maxDepth >= 0)) {
      const given = typeof maxDepth === 'number' ? maxDepth : nameOfKind(maxDepth);
      throw new InvalidArgumentError('maxDepth', `${given} is not a number from 0 on`);
    }
    const root = depthOf(path);
    const wanted: TreeSelector = {
      traverseChildren: (each) => depthOf(each) - root < maxDepth && (selector?.traverseChildren(each) ?? true),
      acceptChild: (each) => selector?.acceptChild(each) ?? true,
    };
    const cache = new CuratorCache(client, path, {
      keepOnClose: true,
      ...cacheOptions,
      selector: wanted,
      singleNode: maxDepth === 0,
    });
    super(cache);
    this.#cache = cache;
    this.#events = new RecipeEvents(client, { recipe: 'TreeCache', path }, [
      'nodeAdded',
      'nodeUpdated',
      'nodeRemoved',
      'initialized',
    ]);
    this.path = path;
    this.#cache.on('created', (_oldNode, node) => this.#events.emit('nodeAdded', node));
    this.#cache.on('changed', (oldNode, node) => this.#events.emit('nodeUpdated', node, oldNode));
    this.#cache.on('deleted', (oldNode) => this.#events.emit('nodeRemoved', oldNode));
    this.#cache.on('synced', () => this.#events.emit('initialized'));
    this.#cache.on('error', (error) => this.#events.report(error));
  }

  get size(): number {
    return this.#cache.size;
  }

  /** The znode of that path, if there is one. */
  getCurrentData(path: string): ChildData<T> | undefined {
    return this.#cache.get(path);
  }

  /** The children of a znode by their names, sorted; undefined if there is no such znode. */
  getCurrentChildren(path: string): ReadonlyMap<string, ChildData<T>> | undefined {
    if (this.#cache.get(path) === undefined) return undefined;
    const children = [...this.#cache.childrenOf(path)].map((node) => [nameOf(node.path), node] as const);
    return new Map(children.sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  /** Yields all znodes, parents before children. */
  [Symbol.iterator](): Generator<ChildData<T>, undefined> {
    return this.#cache[Symbol.iterator]();
  }

  /**
   * - `nodeAdded`, `nodeUpdated`, `nodeRemoved`: parents are added before their children, and removed after them.
   * - `initialized`: the cache has read the whole tree, at the start and after each outage.
   * - `error`: see `CuratorCache.on`.
   *
   * Returns a function that removes the listener.
   */
  on<Name extends PropertyKey>(
    name: EventName<TreeCacheEvents<T>, Name>,
    listener: ListenerOf<TreeCacheEvents<T>, Name>,
  ): () => void {
    return removable(this, name, listener, this.#events.on(name, listener));
  }
}

shareClasses({ TreeCache });

const depthOf = (path: string): number => (path === '/' ? 0 : path.split('/').length - 1);
