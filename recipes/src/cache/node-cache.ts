/**
 * A local copy of one znode (Curator's `NodeCache`): a single-node {@link CuratorCache} with one change event. It
 * creates no parents, because a watch needs none. It stays readable after it or the client is closed.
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
import type { OptionsFor } from '../serializer/serializer.ts';
import { CacheView } from './cache-view.ts';
import { type ChildData, CuratorCache, type CuratorCacheOptions } from './curator-cache.ts';

/** See {@link CuratorCacheOptions}. */
export type NodeCacheOptions<T = Uint8Array> = Pick<CuratorCacheOptions<T>, 'serializer' | 'compressedData'>;

const OPTIONS = optionNames<keyof NodeCacheOptions>({ serializer: true, compressedData: 'flag' });

/** Event name → the arguments of its listeners. */
export interface NodeCacheEvents<T> extends ErrorEvents {
  readonly nodeChanged: readonly [node: ChildData<T> | undefined];
}

/**
 * A local copy of one znode, which need not exist. It behaves as `CuratorCache` does, but stays readable after it or
 * the client is closed.
 *
 * ```ts
 * await using config = await new NodeCache(client, '/config', { serializer: json<Config>() }).start();
 * config.on('nodeChanged', (node) => apply(node?.value));
 * ```
 */
export class NodeCache<T = Uint8Array> extends CacheView<NodeCacheEvents<T>> {
  readonly path: string;
  readonly #cache: CuratorCache<T>;
  readonly #events: RecipeEvents<NodeCacheEvents<T>>;

  constructor(client: CuratorFramework, path: string, ...[options = {}]: OptionsFor<T, NodeCacheOptions<T>>) {
    checkOptions('new NodeCache(client, path, options)', options, OPTIONS);
    const cache = new CuratorCache(client, path, { keepOnClose: true, ...options, singleNode: true });
    super(cache);
    this.#cache = cache;
    this.#events = new RecipeEvents(client, { recipe: 'NodeCache', path }, ['nodeChanged']);
    this.path = path;
    const tell = (_oldNode: unknown, node: ChildData<T> | undefined) => this.#events.emit('nodeChanged', node);
    this.#cache.on('created', tell);
    this.#cache.on('changed', tell);
    this.#cache.on('deleted', tell);
    this.#cache.on('error', (error) => this.#events.report(error));
  }

  /** The znode; undefined if there is none, and before the cache has started. */
  getCurrentData(): ChildData<T> | undefined {
    return this.#cache.get(this.path);
  }

  /**
   * `nodeChanged`: the znode was created, written or deleted (the argument is then undefined). A recreated znode causes
   * two events. `error`: see `CuratorCache.on`. Returns a function that removes the listener.
   */
  on<Name extends PropertyKey>(
    name: EventName<NodeCacheEvents<T>, Name>,
    listener: ListenerOf<NodeCacheEvents<T>, Name>,
  ): () => void {
    return removable(this, name, listener, this.#events.on(name, listener));
  }
}

shareClasses({ NodeCache });
