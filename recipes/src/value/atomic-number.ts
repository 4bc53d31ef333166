/**
 * The base class of the atomic numbers (Curator's `DistributedAtomicNumber`). A missing or empty znode counts as 0. A
 * change that overflows is rejected. (In Curator it wraps around.)
 */
import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';
import type { Serializer } from '../serializer/serializer.ts';
import { type AtomicCallOptions, type AtomicOptions, type AtomicResult, AtomicZnode } from './atomic-znode.ts';

/** How to compute with numbers of one kind. */
export interface Arithmetic<T> {
  readonly serializer: Serializer<T>;
  readonly zero: T;
  readonly one: T;
  readonly add: (a: T, b: T) => T;
  readonly negate: (a: T) => T;
}

/** Each change resolves to an {@link AtomicResult}. Without options, it has succeeded then. */
export class DistributedAtomicNumber<T extends number | bigint> extends AtomicZnode<T, T> {
  readonly #arithmetic: Arithmetic<T>;

  constructor(client: CuratorFramework, path: string, arithmetic: Arithmetic<T>, options: AtomicOptions) {
    super(client, path, { serializer: arithmetic.serializer, missing: arithmetic.zero, options });
    this.#arithmetic = arithmetic;
  }

  increment(options: AtomicCallOptions = {}): Promise<AtomicResult<T>> {
    return this.add(this.#arithmetic.one, options);
  }

  decrement(options: AtomicCallOptions = {}): Promise<AtomicResult<T>> {
    return this.subtract(this.#arithmetic.one, options);
  }

  /** @throws InvalidArgumentError if the sum doesn't fit: nothing was written */
  add(delta: T, options: AtomicCallOptions = {}): Promise<AtomicResult<T>> {
    return this.change((found) => ({ value: this.#arithmetic.add(found, this.#checked(delta)) }), options);
  }

  #checked(delta: T): T {
    const { zero } = this.#arithmetic;
    if (typeof delta === typeof zero) return delta;
    throw new InvalidArgumentError('delta', `a ${typeof zero} is needed, not ${nameOfKind(delta)}: ${String(delta)}`);
  }

  /** @throws InvalidArgumentError if the difference doesn't fit: nothing was written */
  subtract(delta: T, options: AtomicCallOptions = {}): Promise<AtomicResult<T>> {
    const { add, negate } = this.#arithmetic;
    return this.change((found) => ({ value: add(found, negate(this.#checked(delta))) }), options);
  }
}
