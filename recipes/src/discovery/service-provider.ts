/**
 * Chooses an instance of a service for each call (Curator's `ServiceProvider`). A strategy picks among the cached
 * instances that are enabled, not down, and accepted by all filters. Create one provider per service and keep it: it
 * holds a watch.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import {
  checkEventName,
  checkOptions,
  internalsOf,
  onAbort,
  optionNames,
  removable,
  shareClasses,
} from 'zookeeper-client-ts/internal';
import { CacheView } from '../cache/cache-view.ts';
import { type AcquireOptions, withinTime } from '../call/acquire-timeout.ts';
import type { ErrorEvents } from '../lifecycle/error-events.ts';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import { done, PAUSE, RecipeLoop } from '../waiting/recipe-loop.ts';
import { type DownInstancePolicy, DownInstances } from './down-instances.ts';
import { type ProviderStrategy, RoundRobinStrategy } from './provider-strategy.ts';
import type { ServiceCache } from './service-cache.ts';
import type { ServiceInstance } from './service-instance.ts';
import { noteClientOf, WeightedStrategy } from './weighted-strategy.ts';

/** Options of a {@link ServiceProvider}. */
export interface ServiceProviderOptions<T = unknown> {
  /** Default: round robin. Providers may share a strategy object, which keeps its state for each of them. */
  readonly strategy?: ProviderStrategy<T> | undefined;
  /**
   * An instance is available only if every filter returns true. Every call runs them on every instance: keep them fast.
   */
  readonly filters?: readonly ((instance: ServiceInstance<T>) => boolean)[] | undefined;
  /** Decides when {@link ServiceProvider.noteError} marks an instance as down. */
  readonly downInstancePolicy?: DownInstancePolicy | undefined;
}

/** Options for choosing one instance. */
export interface GetInstanceOptions {
  /**
   * A user, session or tenant, for example. Equal keys get the same instance in all processes, while it is available.
   * When an instance comes or goes, only the keys that it gets or had move. Without a key the strategy chooses.
   */
  readonly key?: string | undefined;
}

/** @inline */
interface ServiceProviderEvents<T> extends ErrorEvents {
  readonly instancesChanged: readonly [instances: readonly ServiceInstance<T>[]];
}

const PROVIDER_OPTIONS = optionNames<keyof ServiceProviderOptions>({
  strategy: true,
  filters: true,
  downInstancePolicy: true,
});
const EVENTS = new Set(['instancesChanged', 'error']);
const OPTIONS = optionNames<keyof GetInstanceOptions>({ key: true });
const WAIT_OPTIONS = optionNames<keyof (GetInstanceOptions & AcquireOptions)>({
  key: true,
  signal: true,
  timeoutMs: true,
});

/**
 * Chooses an instance that is enabled, not in maintenance, not down, and accepted by all filters. Create one provider
 * for each service and keep it, because it holds a watch. During an outage and after `close()`, `getInstance()` uses
 * the last known instances.
 *
 * ```ts
 * await using billing = await discovery.serviceProvider('billing').start();
 * const instance = billing.getInstance();
 * ```
 */
export class ServiceProvider<T = unknown> extends CacheView<ServiceProviderEvents<T>> {
  readonly #client: CuratorFramework;
  readonly #cache: ServiceCache<T>;
  readonly #random: () => number;
  readonly #strategy: ProviderStrategy<T>;
  readonly #filters: readonly ((instance: ServiceInstance<T>) => boolean)[];
  readonly #downInstances: DownInstances;
  /** For calls with a key: the strategy, if it has weights. */
  readonly #byKey: WeightedStrategy<T>;
  /** The instances that are enabled and not down, and the list that they came from. */
  #usable: {
    readonly of: readonly ServiceInstance<T>[];
    readonly revision: number;
    readonly instances: readonly ServiceInstance<T>[];
  } = { of: [], revision: -1, instances: [] };
  /** The usable instances that the filters last accepted. */
  #wanted: readonly ServiceInstance<T>[] = [];
  /** The list that a strategy got last. */
  #offered: readonly ServiceInstance<T>[] | undefined;

  /** See `ServiceDiscovery.serviceProvider`. @throws InvalidArgumentError for an invalid policy */
  constructor(client: CuratorFramework, cache: ServiceCache<T>, options: ServiceProviderOptions<T> = {}) {
    super(cache);
    checkOptions('serviceProvider(name, options)', options, PROVIDER_OPTIONS);
    const { strategy = new RoundRobinStrategy(), filters = [], downInstancePolicy } = options;
    this.#client = client;
    this.#cache = cache;
    this.#random = internalsOf(client).random;
    this.#strategy = strategy;
    this.#byKey = strategy instanceof WeightedStrategy ? strategy : new WeightedStrategy();
    this.#filters = filters;
    this.#downInstances = new DownInstances(client.clock, downInstancePolicy);
  }

  /** Returns all available instances. A filter's error reaches the caller. */
  getAllInstances(): readonly ServiceInstance<T>[] {
    return [...this.#available()];
  }

  /** Returns the instance to use for the next call; undefined if there is none. Don't keep it: ask again. */
  getInstance(options: GetInstanceOptions = {}): ServiceInstance<T> | undefined {
    checkOptions('getInstance(options)', options, OPTIONS);
    return this.#choose(options);
  }

  /** Records a failed call. After enough failures the provider avoids the instance: see {@link DownInstancePolicy}. */
  noteError(instance: ServiceInstance<T>): void {
    this.#downInstances.noteError(instance);
  }

  /**
   * As {@link getInstance}, and waits if there is none: services start in any order. Rejects with `AcquireTimeoutError`
   * when the time is up, with `signal.reason`, and when this object or the client is closed.
   */
  async waitForInstance(options: GetInstanceOptions & AcquireOptions = {}): Promise<ServiceInstance<T>> {
    checkOptions('waitForInstance(options)', options, WAIT_OPTIONS);
    const { path } = this.#cache;
    const limit = { client: this.#client, path, signal: options.signal, timeoutMs: options.timeoutMs };
    return withinTime(limit, async (signal) => {
      const loop = new RecipeLoop(this.#client, path);
      const stops = [this.#cache.on('cacheChanged', loop.wake), onAbort(this.#cache.closing, loop.wake)];
      const step = () => {
        const instance = this.#choose(options);
        if (instance !== undefined) return done(instance);
        if (this.state === 'CLOSED') throw new RecipeStateError(`the provider of ${path} is closed`, { path });
        // Some changes cause no event: a down instance returns, or a filter changes its result.
        return PAUSE;
      };
      try {
        // The last instances stay readable after the client is closed.
        return this.#choose(options) ?? (await loop.run(step, { signal, needs: 'nothing' }));
      } finally {
        for (const stop of stops) stop();
      }
    });
  }

  /**
   * `instancesChanged`: an instance was added, removed or updated; the argument lists the available instances. `error`:
   * see {@link ServiceCache.on}. Returns a function that removes the listener.
   */
  on(name: 'instancesChanged', listener: (instances: readonly ServiceInstance<T>[]) => void): () => void;
  on(name: 'error', listener: (error: unknown) => void): () => void;
  on(
    ...[name, listener]:
      | [name: 'instancesChanged', listener: (instances: readonly ServiceInstance<T>[]) => void]
      | [name: 'error', listener: (error: unknown) => void]
  ): () => void {
    checkEventName(name, EVENTS);
    const stop =
      name === 'error'
        ? this.#cache.on(name, listener)
        : this.#cache.on('cacheChanged', () => listener(this.getAllInstances()));
    return removable(this, name, listener, stop);
  }

  #choose({ key }: GetInstanceOptions): ServiceInstance<T> | undefined {
    const instances = this.#available();
    if (instances.length === 0) return undefined;
    if (instances !== this.#offered) noteClientOf(instances, this.#client);
    this.#offered = instances;
    const instance =
      key === undefined
        ? this.#strategy.getInstance(instances, this.#random, this)
        : this.#byKey.getInstanceForKey(instances, String(key));
    if (instance !== undefined) this.#downInstances.noteCall(instance);
    return instance;
  }

  /** Returns the same array until something changes, because this runs for every request of a service. */
  #available(): readonly ServiceInstance<T>[] {
    const of = this.#cache.latest;
    const { revision } = this.#downInstances;
    if (of !== this.#usable.of || revision !== this.#usable.revision) {
      const instances = of.filter((instance) => instance.enabled && !this.#downInstances.isDown(instance));
      this.#usable = { of, revision, instances };
    }
    const { instances } = this.#usable;
    if (this.#filters.length === 0) return instances;
    // A filter's result may change at any time. So run all filters, but copy the array only after a change.
    let [count, isAsBefore] = [0, true];
    for (const instance of instances) {
      if (this.#isWanted(instance) && instance !== this.#wanted[count++]) isAsBefore = false;
    }
    if (!isAsBefore || count !== this.#wanted.length) this.#wanted = instances.filter(this.#isWanted);
    return this.#wanted;
  }

  readonly #isWanted = (instance: ServiceInstance<T>): boolean => this.#filters.every((filter) => filter(instance));
}

shareClasses({ ServiceProvider });
