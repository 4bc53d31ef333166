/**
 * Chooses the next instance among the available ones (Curator's `ProviderStrategy`). A strategy belongs to one
 * provider.
 */
import { shareClasses } from 'zookeeper-client-ts/internal';
import { registrationKeyOf, type ServiceInstance } from './service-instance.ts';

export interface ProviderStrategy<T = unknown> {
  /**
   * One of the instances; undefined only if there are none.
   * @param instances in a steady order; the same array until something changes, so don't write to it
   * @param random 0 ≤ x < 1
   */
  getInstance(instances: readonly ServiceInstance<T>[], random: () => number): ServiceInstance<T> | undefined;
}

/** Chooses the instances in turn. */
export class RoundRobinStrategy<T = unknown> implements ProviderStrategy<T> {
  /** Wraps to 0, so it is never negative. (Curator's counter fails after an overflow.) */
  #turn = 0;

  getInstance(instances: readonly ServiceInstance<T>[]): ServiceInstance<T> | undefined {
    const instance = instances[this.#turn % instances.length];
    this.#turn = (this.#turn + 1) % Number.MAX_SAFE_INTEGER;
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
  #key: string | undefined;
  /** The instance's last position in the list. */
  #index = 0;
  #instanceNumber = 0;

  constructor(strategy: ProviderStrategy<T>) {
    this.#strategy = strategy;
  }

  /** Increases each time another instance is chosen. Use it to invalidate state that belongs to the previous one. */
  get instanceNumber(): number {
    return this.#instanceNumber;
  }

  getInstance(instances: readonly ServiceInstance<T>[], random: () => number): ServiceInstance<T> | undefined {
    const isPresent = (instance: ServiceInstance<T> | undefined) =>
      instance !== undefined && registrationKeyOf(instance) === this.#key;
    if (!isPresent(instances[this.#index])) this.#index = instances.findIndex(isPresent);
    const present = instances[this.#index];
    if (present !== undefined) return present;
    const chosen = this.#strategy.getInstance(instances, random);
    this.#key = chosen && registrationKeyOf(chosen);
    if (chosen !== undefined) this.#instanceNumber++;
    return chosen;
  }
}

shareClasses({ RoundRobinStrategy, RandomStrategy, StickyStrategy });
