/**
 * Gives an instance of one service to each call that needs one (Curator's `ServiceProvider`): a strategy chooses among the instances of a
 * {@link ServiceCache} that are enabled, not down, and wanted by all filters. Made once for a service and kept: it holds a watch.
 */
import {
  type CuratorFramework,
  checkOptions,
  onAbort,
  optionNames,
  shareClasses,
  warnOfMistake,
} from 'zookeeper-client-ts';
import { type AcquireOptions, withinTime } from '../acquire-timeout.ts';
import { CacheView } from '../cache/cache-view.ts';
import { RecipeStateError } from '../recipe-state.ts';
import { WakeUp } from '../wake-up.ts';
import { type DownInstancePolicy, DownInstances } from './down-instances.ts';
import { type ProviderStrategy, RoundRobinStrategy } from './provider-strategy.ts';
import type { ServiceCache } from './service-cache.ts';
import type { ServiceInstance } from './service-instance.ts';
import { WeightedStrategy } from './weighted-strategy.ts';

/** Which instance to give. */
export interface ServiceProviderOptions<T = unknown> {
  /** One after the other by default. */
  readonly strategy?: ProviderStrategy<T> | undefined;
  /** An instance is given only if all of them say true. */
  readonly filters?: readonly ((instance: ServiceInstance<T>) => boolean)[] | undefined;
  /** What {@link ServiceProvider.noteError} leads to. */
  readonly downInstancePolicy?: DownInstancePolicy | undefined;
}

/** For which call. */
export interface GetInstanceOptions {
  /**
   * Calls with the same key get the same instance, in all processes, as long as it may be given: a user, a session, a tenant. When an
   * instance comes or goes, only the keys that it gets or had move. Without a key the strategy chooses.
   */
  readonly key?: string | undefined;
}

const PROVIDER_OPTIONS = optionNames<keyof ServiceProviderOptions>({
  strategy: true,
  filters: true,
  downInstancePolicy: true,
});
const OPTIONS = optionNames<keyof GetInstanceOptions>({ key: true });
const WAIT_OPTIONS = optionNames<keyof (GetInstanceOptions & AcquireOptions)>({
  key: true,
  signal: true,
  timeoutMs: true,
});

/** Of some changes nobody tells: an instance is down no more, a filter says something else. */
const LOOK_AGAIN_MS = 1_000;

/**
 * ```ts
 * await using billing = await discovery.serviceProvider('billing').start();
 * const instance = billing.getInstance();
 * ```
 */
export class ServiceProvider<T = unknown> extends CacheView {
  readonly #client: CuratorFramework;
  readonly #cache: ServiceCache<T>;
  readonly #random: () => number;
  readonly #strategy: ProviderStrategy<T>;
  readonly #filters: readonly ((instance: ServiceInstance<T>) => boolean)[];
  readonly #downInstances: DownInstances;
  /** For calls with a key: the strategy, if it has weights. */
  readonly #byKey: WeightedStrategy<T>;
  /** Those that are enabled and not down, and what they were chosen of. */
  #usable: {
    readonly of: readonly ServiceInstance<T>[];
    readonly revision: number;
    readonly instances: readonly ServiceInstance<T>[];
  } = { of: [], revision: -1, instances: [] };
  /** Of them, those that the filters wanted last. */
  #wanted: readonly ServiceInstance<T>[] = [];

  /** See `ServiceDiscovery.serviceProvider`. @throws InvalidArgumentError for a policy that makes no sense */
  constructor(client: CuratorFramework, cache: ServiceCache<T>, options: ServiceProviderOptions<T> = {}) {
    super(cache);
    checkOptions('serviceProvider(name, options)', options, PROVIDER_OPTIONS);
    const { strategy = new RoundRobinStrategy(), filters = [], downInstancePolicy } = options;
    this.#client = client;
    this.#cache = cache;
    this.#random = client.random;
    this.#strategy = strategy;
    this.#byKey = strategy instanceof WeightedStrategy ? strategy : new WeightedStrategy();
    this.#filters = filters;
    this.#downInstances = new DownInstances(client.clock, downInstancePolicy);
  }

  /** All that may be given at present. What a filter throws reaches the caller. */
  getAllInstances(): readonly ServiceInstance<T>[] {
    return [...this.#givable()];
  }

  /** The one to use for the next call; undefined if there is none. Don't keep it: ask again. */
  getInstance(options: GetInstanceOptions = {}): ServiceInstance<T> | undefined {
    checkOptions('getInstance(options)', options, OPTIONS);
    return this.#choose(options);
  }

  /**
   * A call to that instance has failed. If many of those that it was given have, it isn't given for a while: see
   * {@link DownInstancePolicy}.
   */
  noteError(instance: ServiceInstance<T>): void {
    this.#downInstances.noteError(instance);
  }

  /**
   * As {@link getInstance}, and waits if there is none: services start in any order. Rejects with `AcquireTimeoutError` when the time
   * is up, with `signal.reason`, and when this, or the client, is closed.
   */
  async waitForInstance(options: GetInstanceOptions & AcquireOptions = {}): Promise<ServiceInstance<T>> {
    checkOptions('waitForInstance(options)', options, WAIT_OPTIONS);
    const { path } = this.#cache;
    return withinTime({ client: this.#client, path, ...options }, async (signal) => {
      const wakeUp = new WakeUp(this.#client.clock);
      const stops = [this.#cache.on('cacheChanged', wakeUp.call), onAbort(signal, wakeUp.call)];
      try {
        for (;;) {
          wakeUp.clear();
          const instance = this.#choose(options);
          if (instance !== undefined) return instance;
          signal.throwIfAborted();
          if (this.state === 'CLOSED') throw new RecipeStateError(`the provider of ${path} is closed`, { path });
          await wakeUp.sleep({ timeoutMs: LOOK_AGAIN_MS });
        }
      } finally {
        for (const stop of stops) stop();
      }
    });
  }

  /**
   * `instancesChanged`: an instance came, went, or says something else; with all that may be given now. `error`: as of
   * {@link ServiceCache.on}. Returns what removes the listener.
   */
  on(name: 'instancesChanged', listener: (instances: readonly ServiceInstance<T>[]) => void): () => void;
  on(name: 'error', listener: (error: unknown) => void): () => void;
  on(
    ...[name, listener]:
      | [name: 'instancesChanged', listener: (instances: readonly ServiceInstance<T>[]) => void]
      | [name: 'error', listener: (error: unknown) => void]
  ): () => void {
    if (name !== 'instancesChanged' && name !== 'error')
      warnOfMistake(`a provider has no event ${JSON.stringify(name)}: did you mean instancesChanged?`, this.on);
    if (name === 'error') return this.#cache.on(name, listener);
    return this.#cache.on('cacheChanged', () => listener(this.getAllInstances()));
  }

  #choose({ key }: GetInstanceOptions): ServiceInstance<T> | undefined {
    const instances = this.#givable();
    if (instances.length === 0) return undefined;
    const instance =
      key === undefined
        ? this.#strategy.getInstance(instances, this.#random)
        : this.#byKey.getInstanceForKey(instances, String(key));
    if (instance !== undefined) this.#downInstances.noteCall(instance);
    return instance;
  }

  /** One array until something changes: this is called for each request of a service, with any number of instances. */
  #givable(): readonly ServiceInstance<T>[] {
    const of = this.#cache.latest;
    const { revision } = this.#downInstances;
    if (of !== this.#usable.of || revision !== this.#usable.revision) {
      const instances = of.filter((instance) => instance.enabled && !this.#downInstances.isDown(instance));
      this.#usable = { of, revision, instances };
    }
    const { instances } = this.#usable;
    if (this.#filters.length === 0) return instances;
    // What a filter says may change at any time. So all are asked, and nothing is copied unless it has.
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
