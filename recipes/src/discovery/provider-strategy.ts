/**
 * Chooses the next instance among the available ones (Curator's `ProviderStrategy`). Providers may share a
 * strategy: it keeps its state for each of them.
 */
import { shareClasses } from 'zookeeper-client-ts/internal';
import { registrationKeyOf, type ServiceInstance } from './service-instance.ts';

export interface ProviderStrategy<T = unknown> {
  /**
   * One of the instances; undefined only if there are none.
   * @param instances in a steady order; the same array until something changes, so don't write to it
   * @param random 0 ≤ x < 1
   * @param provider stands for the provider that asks. Pass it on to a strategy that you wrap.
   */
  getInstance(
    instances: readonly ServiceInstance<T>[],
    random: () => number,
    provider?: object,
  ): ServiceInstance<T> | undefined;
}

/** The state of a strategy for each provider. For callers that name no provider, there is one for each service. */
class States<State extends object> {
  readonly #byProvider = new WeakMap<object, State>();
  readonly #services = new Map<string | undefined, object>();
  #latest: State;

  constructor(first: State) {
    this.#latest = first;
  }

  /** A new provider continues where the latest one is, because it may replace that one. */
  of(instances: readonly ServiceInstance<unknown>[], provider = this.#serviceOf(instances)): State {
    const known = this.#byProvider.get(provider);
    this.#latest = known ?? { ...this.#latest };
    if (known === undefined) this.#byProvider.set(provider, this.#latest);
    return this.#latest;
  }

  #serviceOf([first]: readonly ServiceInstance<unknown>[]): object {
    const service = this.#services.get(first?.name) ?? {};
    this.#services.set(first?.name, service);
    return service;
  }
}

/** Chooses the instances in turn. */
export class RoundRobinStrategy<T = unknown> implements ProviderStrategy<T> {
  readonly #states = new States({ picks: 0 });

  getInstance(
    instances: readonly ServiceInstance<T>[],
    _random?: () => number,
    provider?: object,
  ): ServiceInstance<T> | undefined {
    const state = this.#states.of(instances, provider);
    const instance = instances[state.picks % instances.length];
    // Wraps to 0, so it is never negative. (Curator's counter fails after an overflow.)
    state.picks = (state.picks + 1) % Number.MAX_SAFE_INTEGER;
    return instance;
  }
}

/** Chooses an instance at random, each with the same probability. */
export class RandomStrategy<T = unknown> implements ProviderStrategy<T> {
  getInstance(instances: readonly ServiceInstance<T>[], random: () => number): ServiceInstance<T> | undefined {
    return instances[Math.floor(random() * instances.length)];
  }
}

/** Keeps one instance as long as it is available, then lets another strategy choose the next. */
export class StickyStrategy<T = unknown> implements ProviderStrategy<T> {
  readonly #strategy: ProviderStrategy<T>;
  /** The instance's key, and its last position in the list. */
  readonly #states = new States<{ key: string | undefined; index: number }>({ key: undefined, index: 0 });
  #instanceNumber = 0;

  constructor(strategy: ProviderStrategy<T>) {
    this.#strategy = strategy;
  }

  /** Increases each time another instance is chosen. Use it to invalidate state that belongs to the previous one. */
  get instanceNumber(): number {
    return this.#instanceNumber;
  }

  getInstance(
    instances: readonly ServiceInstance<T>[],
    random: () => number,
    provider?: object,
  ): ServiceInstance<T> | undefined {
    const state = this.#states.of(instances, provider);
    const isPresent = (instance: ServiceInstance<T> | undefined) =>
      instance !== undefined && registrationKeyOf(instance) === state.key;
    if (!isPresent(instances[state.index])) state.index = instances.findIndex(isPresent);
    const present = instances[state.index];
    if (present !== undefined) return present;
    const chosen = this.#strategy.getInstance(instances, random, provider);
    state.key = chosen && registrationKeyOf(chosen);
    if (chosen !== undefined) this.#instanceNumber++;
    return chosen;
  }
}

shareClasses({ RoundRobinStrategy, RandomStrategy, StickyStrategy });
