/**
 * Unique numbers, possibly with gaps (Curator's `CachedAtomicLong` and `CachedAtomicInteger`). Each object reserves a
 * block from an atomic number and serves it from memory.
 *
 * What must always hold: no number is returned twice, in any process. A block whose reservation has an unknown outcome
 * is not used. It becomes a gap, like the rest of a block when the process ends.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { shareClasses, unlessAborted, withJson } from 'zookeeper-client-ts/internal';
import type { DistributedAtomicInteger } from './atomic-integer.ts';
import type { DistributedAtomicLong } from './atomic-long.ts';
import type { Arithmetic, DistributedAtomicNumber } from './atomic-number.ts';
import type { AtomicCallOptions, AtomicResult } from './atomic-znode.ts';

class CachedAtomicNumber<T extends number | bigint> {
  readonly #number: DistributedAtomicNumber<T>;
  readonly #blockSize: number;
  readonly #arithmetic: Pick<Arithmetic<T>, 'one' | 'add'> & { readonly from: (count: number) => T };
  /** The current block: `left` numbers, starting at `next`. */
  #next: T | undefined;
  #left = 0;
  /** Present while a block is being taken. */
  #taking: Promise<AtomicResult<T>> | undefined;

  protected constructor(
    number: DistributedAtomicNumber<T>,
    blockSize: number,
    arithmetic: Pick<Arithmetic<T>, 'one' | 'add'> & { readonly from: (count: number) => T },
  ) {
    if (!(Number.isSafeInteger(blockSize) && blockSize > 0)) {
      throw new InvalidArgumentError('blockSize', `must be a whole number from 1 on, not ${blockSize}`);
    }
    this.#number = number;
    this.#blockSize = blockSize;
    this.#arithmetic = arithmetic;
  }

  /**
   * Returns the next unique number as `preValue`; `postValue` is one higher. `succeeded` is false if every attempt to
   * reserve a block met a conflict.
   * @throws ConnectionLossError if it is unknown whether a block was taken. The next call takes another one.
   */
  next(options: AtomicCallOptions = {}): Promise<AtomicResult<T>> {
    const number = this.#number;
    return number.calls.request('next(options)', options, (signal) => this.#draw(signal), number.termsOfChange(0));
  }

  async #draw(signal: AbortSignal): Promise<AtomicResult<T>> {
    const { one, add } = this.#arithmetic;
    for (;;) {
      if (this.#next !== undefined && this.#left > 0) {
        const preValue = this.#next;
        const postValue = add(preValue, one);
        this.#next = postValue;
        this.#left--;
        return withJson({ succeeded: true, preValue, postValue, stats: fromMemory });
      }
      this.#taking ??= this.#take();
      // Callers share the reservation, so it goes on when one of them gives up.
      const taken = await unlessAborted(this.#taking, signal);
      if (!taken.succeeded) return taken;
    }
  }

  async #take(): Promise<AtomicResult<T>> {
    try {
      const taken = await this.#number.add(this.#arithmetic.from(this.#blockSize));
      if (taken.succeeded) {
        this.#next = taken.preValue;
        this.#left = this.#blockSize;
      }
      return taken;
    } finally {
      this.#taking = undefined;
    }
  }
}

const fromMemory = { optimisticTries: 0, optimisticTimeMs: 0, promotedLockTries: 0, promotedTimeMs: 0 };

/**
 * Returns each number at most once, in any process. It reserves numbers in blocks, and serves the rest of its block
 * even without a connection. Gaps arise when a process ends, or when a reservation has an unknown outcome. Calls may
 * overlap.
 *
 * ```ts
 * const ids = new CachedAtomicLong(new DistributedAtomicLong(client, '/ids'), 1_000);
 * const result = await ids.next();
 * if (result.succeeded) row.id = result.preValue;
 * ```
 */
export class CachedAtomicLong extends CachedAtomicNumber<bigint> {
  /** @param blockSize how many numbers to take at a time */
  constructor(number: DistributedAtomicLong, blockSize: number) {
    super(number, blockSize, { one: 1n, add: (a, b) => a + b, from: BigInt });
  }
}

/** As {@link CachedAtomicLong}. */
export class CachedAtomicInteger extends CachedAtomicNumber<number> {
  /** @param blockSize how many numbers to take at a time */
  constructor(number: DistributedAtomicInteger, blockSize: number) {
    super(number, blockSize, { one: 1, add: (a, b) => a + b, from: Number });
  }
}

shareClasses({ CachedAtomicLong, CachedAtomicInteger });
