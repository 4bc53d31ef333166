/**
 * A local copy of one service's instances (Curator's `ServiceCache`): a {@link PathChildrenCache} without unreadable
 * children.
 *
 * What must always hold: `cacheChanged` is emitted only after the start has finished (CURATOR-452). Empty or invalid
 * data is skipped and does not stop the cache (CURATOR-574). An instance that outlives an outage of the servers
 * stays listed ({@link SteadyChildren}).
 */
import { type CuratorFramework, nameOf, parentOf } from 'zookeeper-client-ts';
import { type EventName, type ListenerOf, removable, shareClasses } from 'zookeeper-client-ts/internal';
import { type CacheCallOptions, CacheView } from '../cache/cache-view.ts';
import { PathChildrenCache } from '../cache/path-children-cache.ts';
import { SteadyChildren } from '../cache/steady-children.ts';
import { LimitedCalls, startWith } from '../call/limited-call.ts';
import { type ErrorEvents, RecipeEvents } from '../lifecycle/error-events.ts';
import type { Serializer } from '../serializer/serializer.ts';
import { maintenancePathOf, withMaintenance } from './maintenance.ts';
import type { ServiceInstance } from './service-instance.ts';

/** Event name → the arguments of its listeners. */
export interface ServiceCacheEvents<T> extends ErrorEvents {
  readonly cacheChanged: readonly [instances: readonly ServiceInstance<T>[]];
}

/** What a cache is made of: see `ServiceDiscovery.serviceCache`. */
export interface ServiceCacheParts<T> {
  readonly client: CuratorFramework;
  /** The parent of the instances' znodes. */
  readonly path: string;
  /** The parent of the maintenance marks. By default it is derived from `path`. */
  readonly maintenancePath?: string | undefined;
  readonly serializer: Serializer<ServiceInstance<T>>;
  readonly onClose: () => void;
}

/**
 * A local copy of all instances of a service, including disabled ones. It skips empty and invalid znodes, and stays
 * readable after it is closed.
 *
 * An instance that has lost its session deletes its znode and creates it again. So for a minute after an outage of a
 * second or more, a deleted ephemeral instance stays listed for two seconds. `rebuild()` drops it at once. Queries and
 * Java programs may see the gap.
 *
 * ```ts
 * await using cache = await discovery.serviceCache('billing').start();
 * cache.on('cacheChanged', (instances) => balance(instances));
 * balance(cache.getInstances());
 * ```
 */
export class ServiceCache<T = unknown> extends CacheView<ServiceCacheEvents<T>> {
  readonly path: string;
  readonly #cache: PathChildrenCache<ServiceInstance<T>>;
  readonly #children: SteadyChildren<ServiceInstance<T>>;
  readonly #maintenance: PathChildrenCache;
  readonly #events: RecipeEvents<ServiceCacheEvents<T>>;
  readonly #onClose: () => void;
  readonly #calls: LimitedCalls;
  readonly #closing = new AbortController();
  #isStarted = false;
  /** Computed on demand; undefined after a change. */
  #instances: readonly ServiceInstance<T>[] | undefined;

  constructor({ client, path, serializer, onClose, ...parts }: ServiceCacheParts<T>) {
    const { maintenancePath = maintenancePathOf(parentOf(path), nameOf(path)) } = parts;
    const instances = new PathChildrenCache(client, path, { serializer });
    super(instances);
    this.#events = new RecipeEvents(client, { recipe: 'ServiceCache', path }, ['cacheChanged']);
    this.path = path;
    this.#onClose = onClose;
    this.#calls = new LimitedCalls(client, path);
    this.#cache = instances;
    this.#maintenance = new PathChildrenCache(client, maintenancePath, { cacheData: false });
    const tell = () => {
      this.#instances = undefined;
      if (this.#isStarted && this.#events.has('cacheChanged')) this.#events.emit('cacheChanged', this.getInstances());
    };
    this.#children = new SteadyChildren(client, instances, tell);
    for (const event of ['childAdded', 'childUpdated', 'childRemoved'] as const) this.#maintenance.on(event, tell);
    for (const cache of [this.#cache, this.#maintenance]) {
      cache.on('error', (error) => this.#events.report(error));
    }
  }

  /**
   * Returns the cached instances, sorted by znode name. Disabled instances and those in maintenance have
   * `enabled: false`.
   */
  getInstances(): readonly ServiceInstance<T>[] {
    return [...this.latest];
  }

  /** Like {@link getInstances}, but returns the same array until something changes. Do not modify it. */
  get latest(): readonly ServiceInstance<T>[] {
    const isInstance = (value?: ServiceInstance<T>) => value !== undefined;
    this.#instances ??= withMaintenance(
      this.#children.all.map(({ value }) => value).filter(isInstance),
      this.#maintenance.getCurrentData().map(({ path }) => nameOf(path)),
    );
    return this.#instances;
  }

  /** @internal For providers: fires when the cache is closed. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /**
   * `cacheChanged`: an instance was added, removed or updated, or its maintenance began or ended, since `start` has
   * resolved. `error`: see `CuratorCache.on`. Returns a function that removes the listener.
   */
  on<Name extends PropertyKey>(
    name: EventName<ServiceCacheEvents<T>, Name>,
    listener: ListenerOf<ServiceCacheEvents<T>, Name>,
  ): () => void {
    return removable(this, name, listener, this.#events.on(name, listener));
  }

  /**
   * Resolves to the cache when the instances have been read, also if there are none; rejects as `CuratorCache.start`.
   */
  override start(options: CacheCallOptions = {}): Promise<this> {
    return startWith(options, (limit) => this.#start(limit));
  }

  override async rebuild(options: CacheCallOptions = {}): Promise<void> {
    const isMaintenanceReadable = this.#maintenance.state === 'STARTED';
    await Promise.all([super.rebuild(options), isMaintenanceReadable && this.#maintenance.rebuild(options)]);
    this.#children.drop();
  }

  override async close(options?: CacheCallOptions): Promise<void> {
    this.#onClose();
    this.#closing.abort();
    await Promise.all([this.#cache.close(options), this.#maintenance.close(options)]);
  }

  async #start(options: CacheCallOptions): Promise<this> {
    // A second call fails too, and must close nothing.
    const isFirst = this.state === 'LATENT';
    try {
      await this.#calls.run('start(options)', options, async (signal) => {
        // A server error here is only an `error` event. It must not prevent discovery.
        const maintenanceKnown = this.#maintenance.start({ signal }).catch(() => undefined);
        await this.#cache.start({ signal });
        await maintenanceKnown;
        signal.throwIfAborted();
      });
      this.#isStarted = true;
      this.#children.follow(this.closing);
      return this;
    } catch (error) {
      if (isFirst) void this.close();
      throw error;
    }
  }
}

shareClasses({ ServiceCache });
