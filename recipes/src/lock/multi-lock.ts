/**
 * Several locks as one (Curator's `InterProcessMultiLock`): all are held, or none.
 *
 * What must always hold:
 * - They are acquired in the given order, or in that of their paths. Two multi locks that share locks must acquire them in the same order,
 *   or they may wait for each other for ever: use `inPathOrder`, or a time limit, where that isn't certain.
 * - Who holds it owns each of its locks: mutexes and read-write locks are entered again, from a `using` of the multi lock, and also when it
 *   names one twice. Semaphores are not re-entrant, here neither.
 * - One deadline for all together, and the first failure is the end: what was granted until then is released, the last one
 *   first. (Curator gives the whole time to each, and after an exception goes on acquiring the rest.)
 */
import {
  type CuratorFramework,
  checkOptions,
  checkSignalOption,
  InvalidArgumentError,
  nameOfKind,
  optionNames,
  shareClasses,
} from 'zookeeper-client-ts';
import { type AcquireOptions, checkAcquireOptions, withinTime } from '../acquire-timeout.ts';
import { baseOf } from '../ownership/owned-znode.ts';
import { Ownership } from '../ownership/ownership.ts';
import { runHoldingAll, type ScopeGrant } from '../ownership/reentrancy.ts';
import { scopesOf } from './fair-lock.ts';
import { grantedInTime, type Held, type InterProcessLock, runAndRelease } from './lock.ts';
import { InterProcessMutex } from './mutex.ts';
import { HeldTogether, releaseAll } from './ownership-group.ts';

export interface MultiLockOptions {
  /**
   * Acquires the locks in the order of their paths instead of the given one: then multi locks that share some can't wait for each other,
   * however they name them. Locks of a multi lock among them are put in order with the others. False by default.
   */
  readonly inPathOrder?: boolean | undefined;
}

const OPTIONS = optionNames<keyof MultiLockOptions>({ inPathOrder: 'flag' });

/**
 * ```ts
 * const both = new InterProcessMultiLock(client, ['/locks/from', '/locks/to']);
 * await using held = await both.acquire({ timeoutMs: 5_000 });
 * ```
 */
export class InterProcessMultiLock implements InterProcessLock<HeldTogether> {
  /** Of all locks, for errors. */
  readonly path: string;
  readonly #client: CuratorFramework;
  readonly #locks: readonly InterProcessLock[];

  /**
   * @param locks a path stands for an `InterProcessMutex` there
   * @throws InvalidArgumentError if there are none
   */
  constructor(client: CuratorFramework, locks: readonly (string | InterProcessLock)[], options: MultiLockOptions = {}) {
    checkOptions('new InterProcessMultiLock(client, locks, options)', options, OPTIONS);
    if (!Array.isArray(locks)) throw new InvalidArgumentError('locks', `a list is needed, not ${nameOfKind(locks)}`);
    if (locks.length === 0) throw new InvalidArgumentError('locks', 'there must be at least one');
    this.#client = client;
    const given = locks.map((lock) => (typeof lock === 'string' ? new InterProcessMutex(client, lock) : lock));
    this.#locks = options.inPathOrder ? inPathOrder(given.flatMap(InterProcessMultiLock.#singleLocks)) : given;
    this.path = this.#locks.map(({ path }) => path).join(', ');
  }

  /** Waits until all are granted. Rejects as the lock does that was not. */
  async acquire(options: AcquireOptions = {}): Promise<HeldTogether> {
    checkAcquireOptions('acquire', options);
    const { signal, timeoutMs } = options;
    return grantedInTime(
      await this.#wait(timeoutMs === 0 ? 'tryAcquire' : 'acquire', { signal, timeoutMs }),
      this.path,
    );
  }

  /** Undefined, and nothing is held, if one of them would have to be waited for. */
  async tryAcquire(options: Pick<AcquireOptions, 'signal'> = {}): Promise<HeldTogether | undefined> {
    const signal = checkSignalOption('tryAcquire(options)', options);
    return this.#wait('tryAcquire', { signal });
  }

  /** Acquires all, runs `work`, and releases; settles as `work` does. */
  async using<T>(work: (held: HeldTogether) => T | Promise<T>, options: AcquireOptions = {}): Promise<T> {
    const held = await this.acquire(options);
    return runAndRelease(held, {
      work: () => runHoldingAll(InterProcessMultiLock.#grantsOf(this, held), () => work(held)),
      report: this.#report,
    });
  }

  static #singleLocks(this: void, lock: InterProcessLock): readonly InterProcessLock[] {
    return #locks in lock ? lock.#locks.flatMap(InterProcessMultiLock.#singleLocks) : [lock];
  }

  /** What `held` owns of a lock; of a multi lock, what it owns of each. */
  static #grantsOf(this: void, lock: InterProcessLock, held: Held | undefined): ScopeGrant[] {
    if (#locks in lock && held instanceof HeldTogether)
      return lock.#locks.flatMap((each, index) => InterProcessMultiLock.#grantsOf(each, held.parts[index]));
    return held instanceof Ownership ? [{ lock, held }, ...scopesOf(baseOf(held))] : [];
  }

  #wait(method: 'acquire' | 'tryAcquire', limit: AcquireOptions): Promise<HeldTogether | undefined> {
    const undo = (held: HeldTogether | undefined) => void held?.release().catch(this.#report);
    return withinTime({ client: this.#client, path: this.path, ...limit, undo }, (signal) =>
      this.#acquireAll((lock) => lock[method]({ signal })),
    );
  }

  async #acquireAll(acquire: (lock: InterProcessLock) => Promise<Held | undefined>): Promise<HeldTogether | undefined> {
    const granted: Held[] = [];
    const grants: ScopeGrant[] = [];
    const giveBack = () => releaseAll(granted).catch(this.#report);
    try {
      for (const lock of this.#locks) {
        const held = await runHoldingAll(grants, () => acquire(lock));
        if (held === undefined) {
          await giveBack();
          return undefined;
        }
        granted.push(held);
        grants.push(...InterProcessMultiLock.#grantsOf(lock, held));
      }
    } catch (error) {
      await giveBack();
      throw error;
    }
    return new HeldTogether(this.path, granted);
  }

  readonly #report = (error: unknown): void => this.#client.reportError(error);
}

/** By code units, which are the same everywhere. Of one path they keep their order. */
const inPathOrder = (locks: readonly InterProcessLock[]): InterProcessLock[] =>
  locks.toSorted((a, b) => (a.path === b.path ? 0 : a.path < b.path ? -1 : 1));

shareClasses({ InterProcessMultiLock });
