/**
 * The instances of one service, kept here as they are on the servers (Curator's `ServiceCache`): a {@link PathChildrenCache} seen without
 * what can't be read.
 *
 * What must always hold: `cacheChanged` comes only when the cache was started completely (CURATOR-452); data that are empty, or no
 * instance, are left out and end nothing (CURATOR-574).
 */
import { type CuratorFramework, type EventSource, nameOf, parentOf, shareClasses } from 'zookeeper-client-ts';
import { type CacheCallOptions, CacheView } from '../cache/cache-view.ts';
import { PathChildrenCache } from '../cache/path-children-cache.ts';
import { type ErrorEvents, eventsOf, mayBeIgnored, tellError } from '../error-events.ts';
import type { Serializer } from '../serializer.ts';
import { maintenancePathOf, withMaintenance } from './maintenance.ts';
import type { ServiceInstance } from './service-instance.ts';

/** Event name → the arguments of its listeners. */
export interface ServiceCacheEvents<T> extends ErrorEvents {
  readonly cacheChanged: readonly [instances: readonly ServiceInstance<T>[]];
}

/** What a cache is made of: see `ServiceDiscovery.serviceCache`. */
export interface ServiceCacheParts<T> {
  readonly client: CuratorFramework;
  /** Of the znode above the instances. */
  readonly path: string;
  /** Of the znode above those that say which instances are in maintenance. By default where it is for `path`. */
  readonly maintenancePath?: string | undefined;
  readonly serializer: Serializer<ServiceInstance<T>>;
  readonly onClose: () => void;
}

/**
 * ```ts
 * await using cache = await discovery.serviceCache('billing').start();
 * cache.on('cacheChanged', (instances) => balance(instances));
 * balance(cache.getInstances());
 * ```
 */
export class ServiceCache<T = unknown> extends CacheView {
  readonly path: string;
  readonly #cache: PathChildrenCache<ServiceInstance<T>>;
  readonly #maintenance: PathChildrenCache;
  readonly #events: EventSource<ServiceCacheEvents<T>>;
  readonly #onClose: () => void;
  #isStarted = false;
  /** Made when somebody asks; undefined after a change. */
  #instances: readonly ServiceInstance<T>[] | undefined;

  constructor({ client, path, serializer, onClose, ...parts }: ServiceCacheParts<T>) {
    const { maintenancePath = maintenancePathOf(parentOf(path), nameOf(path)) } = parts;
    const instances = new PathChildrenCache(client, path, { serializer });
    super(instances);
    this.#events = eventsOf(client, ['cacheChanged']);
    this.path = path;
    this.#onClose = onClose;
    this.#cache = instances;
    this.#maintenance = new PathChildrenCache(client, maintenancePath, { cacheData: false });
    const tell = () => {
      this.#instances = undefined;
      if (this.#isStarted && this.#events.has('cacheChanged')) this.#events.emit('cacheChanged', this.getInstances());
    };
    for (const cache of [this.#cache, this.#maintenance]) {
      for (const event of ['childAdded', 'childUpdated', 'childRemoved'] as const) cache.on(event, tell);
      cache.on('error', (error) => tellError(this.#events, client, error));
    }
  }

  /** As they are known here, sorted by the names of their znodes; also those that are not enabled, or in maintenance: `enabled` is false. */
  getInstances(): readonly ServiceInstance<T>[] {
    return [...this.latest];
  }

  /** The same, for providers: one array until something changes, and not to be written to. */
  get latest(): readonly ServiceInstance<T>[] {
    const isInstance = (value?: ServiceInstance<T>) => value !== undefined;
    this.#instances ??= withMaintenance(
      this.#cache
        .getCurrentData()
        .map(({ value }) => value)
        .filter(isInstance),
      // A forgotten start needs one warning, with the path of the service.
      this.state === 'LATENT' ? [] : this.#maintenance.getCurrentData().map(({ path }) => nameOf(path)),
    );
    return this.#instances;
  }

  /**
   * `cacheChanged`: an instance came, went, says something else, or its maintenance began or ended, since `start` has resolved. `error`: as of `CuratorCache.on`.
   * Returns what removes the listener.
   */
  on<Name extends keyof ServiceCacheEvents<T>>(
    name: Name,
    listener: (...args: ServiceCacheEvents<T>[Name]) => void,
  ): () => void {
    return this.#events.on(name, listener);
  }

  /** Resolves to the cache when the instances have been read, also if there are none; rejects as `CuratorCache.start`. */
  override start(options: CacheCallOptions = {}): Promise<this> {
    return mayBeIgnored(this.#start(options));
  }

  override async rebuild(options: CacheCallOptions = {}): Promise<void> {
    const isMaintenanceReadable = this.#maintenance.state === 'STARTED';
    await Promise.all([super.rebuild(options), isMaintenanceReadable && this.#maintenance.rebuild(options)]);
  }

  override async close(): Promise<void> {
    this.#onClose();
    await Promise.all([this.#cache.close(), this.#maintenance.close()]);
  }

  async #start(options: CacheCallOptions): Promise<this> {
    // A refusal is an `error` event. It keeps nobody from finding the service.
    const maintenanceKnown = this.#maintenance.start(options).catch(() => undefined);
    try {
      await this.#cache.start(options);
      await maintenanceKnown;
      this.#isStarted = true;
      return this;
    } catch (error) {
      // A second call of `start` fails too, and must close nothing.
      if (this.state === 'CLOSED') void this.close();
      throw error;
    }
  }
}

shareClasses({ ServiceCache });
