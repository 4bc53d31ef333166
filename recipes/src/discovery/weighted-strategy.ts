/**
 * Chooses instances by weight: one with twice the weight of another gets twice the calls. Also chooses for calls with a
 * key, by rendezvous hashing (highest random weight).
 *
 * What must always hold:
 * - A key maps to the same instance in all processes. A new instance takes some keys from each of the others. The keys
 *   of a removed instance spread over the others. No other key moves.
 * - Weights and hashes are computed once per change of the instances, not per call.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { debugLogger, internalsOf, log, nameOfKind, shareClasses } from 'zookeeper-client-ts/internal';
import type { ProviderStrategy } from './provider-strategy.ts';
import type { ServiceInstance } from './service-instance.ts';

/** Precomputed values for the instances with a positive weight, in their order. */
interface Weighed<T> {
  readonly instances: readonly ServiceInstance<T>[];
  readonly weights: Float64Array;
  /** Cumulative weights. */
  readonly sums: Float64Array;
  /** Hashes of the ids. */
  readonly hashes: Int32Array;
}

/**
 * Spreads calls by weight, with or without a key: an instance with twice the weight gets twice the calls.
 *
 * ```ts
 * const strategy = new WeightedStrategy<Meta>(({ payload }) => payload?.weight ?? 1);
 * await using billing = await discovery.serviceProvider('billing', { strategy }).start();
 * ```
 */
export class WeightedStrategy<T = unknown> implements ProviderStrategy<T> {
  readonly #weightOf: (instance: ServiceInstance<T>) => number;
  /** By the list of instances, of which each provider has its own. */
  readonly #weighed = new WeakMap<readonly ServiceInstance<T>[], Weighed<T>>();

  /**
   * @param weightOf called again when the instances change. An instance with a weight of 0 or less gets no calls. Text such
   *   as `'20'` counts as its number. Any other weight that is no finite number counts as the average, and is logged.
   */
  constructor(weightOf: (instance: ServiceInstance<T>) => number = () => 1) {
    this.#weightOf = weightOf;
  }

  /** Chooses at random, in proportion to the weights. */
  getInstance(instances: readonly ServiceInstance<T>[], random: () => number): ServiceInstance<T> | undefined {
    const { instances: weighed, sums } = this.#weigh(instances);
    const place = random() * (sums.at(-1) ?? 0);
    let [low, high] = [0, sums.length - 1];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((sums[middle] as number) <= place) low = middle + 1;
      else high = middle;
    }
    return weighed[low];
  }

  /** Returns the instance that the key maps to. */
  getInstanceForKey(instances: readonly ServiceInstance<T>[], key: string): ServiceInstance<T> | undefined {
    const { instances: weighed, weights, hashes } = this.#weigh(instances);
    const keyHash = hashOf(key);
    let [chosen, shortest] = [-1, Number.POSITIVE_INFINITY];
    for (let index = 0; index < weighed.length; index++) {
      const weight = weights[index] as number;
      const draw = ((mix(keyHash ^ (hashes[index] as number)) >>> 0) + 0.5) / 2 ** 32;
      // -ln(x) is never less than 1 - x: few need a logarithm.
      if (1 - draw >= shortest * weight) continue;
      const distance = -Math.log(draw) / weight;
      if (distance < shortest) [chosen, shortest] = [index, distance];
    }
    return weighed[chosen];
  }

  #weigh(of: readonly ServiceInstance<T>[]): Weighed<T> {
    const known = this.#weighed.get(of);
    if (known !== undefined) return known;
    const given = of.map((instance) => toWeight(this.#weightOf(instance), instance, of));
    const positive = given.filter((weight): weight is number => weight !== undefined && weight > 0);
    const average = positive.length === 0 ? 1 : positive.reduce((sum, weight) => sum + weight) / positive.length;
    const weighed = of
      .map((instance, index) => ({ instance, weight: given[index] ?? average }))
      .filter(({ weight }) => weight > 0);
    let sum = 0;
    const result = {
      instances: weighed.map(({ instance }) => instance),
      weights: Float64Array.from(weighed, ({ weight }) => weight),
      sums: Float64Array.from(weighed, ({ weight }) => (sum += weight)),
      hashes: Int32Array.from(weighed, ({ instance }) => hashOf(instance.id)),
    };
    this.#weighed.set(of, result);
    return result;
  }
}

shareClasses({ WeightedStrategy });

/** By the lists that providers pass to their strategies. */
const clients = new WeakMap<object, CuratorFramework>();
/** The instances whose weight the log has named. */
const logged = new WeakSet<object>();

/** Says whose log names the unreadable weights in this list. A strategy has no client of its own. */
export const noteClientOf = (instances: object, client: CuratorFramework): void => void clients.set(instances, client);

/** Undefined if the weight is unreadable. It comes from another process, whatever its type says, so it is no error. */
function toWeight(given: unknown, instance: ServiceInstance<unknown>, instances: object): number | undefined {
  const isNumeral = ['number', 'bigint'].includes(typeof given) || (typeof given === 'string' && given.trim() !== '');
  if (isNumeral && Number.isFinite(Number(given))) return Number(given);
  if (logged.has(instance)) return undefined;
  logged.add(instance);
  const kind = typeof given === 'number' ? given : nameOfKind(given);
  const line = `the weight of the instance ${instance.name}/${instance.id} is ${kind}, not a finite number: it counts as the average`;
  const client = clients.get(instances);
  if (client === undefined) log(debugLogger('zookeeper:recipe', 'warn'), 'warn', line);
  else internalsOf(client).log('alert', () => ({ line, recipe: 'ServiceProvider' }));
  return undefined;
}

/** FNV-1a. */
function hashOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < text.length; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193);
  return mix(hash);
}

/** MurmurHash3's last step: each bit of the input changes half of those of the result. */
function mix(value: number): number {
  let hash = value;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return hash ^ (hash >>> 16);
}
