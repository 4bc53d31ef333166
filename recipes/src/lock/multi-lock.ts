/**
 * Several locks as one (Curator's `InterProcessMultiLock`): all are held, or none.
 *
 * What must always hold:
 * - The locks are acquired in the given order, or in that of their paths. Two multi locks that share locks must acquire
 *   them in the same order, or they may deadlock: use `inPathOrder`, or a time limit, where that isn't certain.
 * - The holder owns each lock. Mutexes and read-write locks are re-entered inside `using`, and when the list names one
 *   twice. Semaphores are never re-entrant.
 * - One deadline covers all locks. The first failure releases the acquired locks in reverse order. (Curator gives the
 *   whole time to each, and after an exception goes on acquiring the rest.)
 */
import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import { checkOptions, checkSignalOption, nameOfKind, optionNames, shareClasses } from 'zookeeper-client-ts/internal';
import { type AcquireOptions, checkAcquireOptions, withinTime } from '../acquire-timeout.ts';
import { baseOf } from '../ownership/owned-znode.ts';
import { Ownership } from '../ownership/ownership.ts';
import { runHoldingAll, type ScopeGrant } from '../ownership/reentrancy.ts';
import { scopesOf } from './fair-lock.ts';
import { grantedInTime, type Held, type InterProcessLock, runAndRelease } from './lock.ts';
import { InterProcessMutex } from './mutex.ts';
import { OwnershipGroup, releaseAll } from './ownership-group.ts';

export interface MultiLockOptions {
  /**
   * Acquires the locks in the order of their paths, so that multi locks with common locks cannot deadlock. The locks of
   * nested multi locks are sorted with the others. False by default.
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
export class InterProcessMultiLock implements InterProcessLock<OwnershipGroup> {
  /** The paths of all locks, for error messages. */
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

  /** Waits until all locks are granted. Rejects with the error of the lock that failed. */
  async acquire(options: AcquireOptions = {}): Promise<OwnershipGroup> {
    checkAcquireOptions('acquire', options);
    const { signal, timeoutMs } = options;
    return grantedInTime(
      await this.#wait(timeoutMs === 0 ? 'tryAcquire' : 'acquire', { signal, timeoutMs }),
      this.path,
    );
  }

  /** Resolves to undefined, holding nothing, if any lock is not free. */
  async tryAcquire(options: Pick<AcquireOptions, 'signal'> = {}): Promise<OwnershipGroup | undefined> {
    const signal = checkSignalOption('tryAcquire(options)', options);
    return this.#wait('tryAcquire', { signal });
  }

  /** Acquires all, runs `work`, and releases; settles as `work` does. */
  async using<T>(work: (held: OwnershipGroup) => T | Promise<T>, options: AcquireOptions = {}): Promise<T> {
    const held = await this.acquire(options);
    return runAndRelease(held, {
      work: () => runHoldingAll(InterProcessMultiLock.#grantsOf(this, held), () => work(held)),
      report: this.#report,
    });
  }

  static #singleLocks(this: void, lock: InterProcessLock): readonly InterProcessLock[] {
    return #locks in lock ? lock.#locks.flatMap(InterProcessMultiLock.#singleLocks) : [lock];
  }

  /** Returns the grants behind `held`, including those of nested multi locks. */
  static #grantsOf(this: void, lock: InterProcessLock, held: Held | undefined): ScopeGrant[] {
    if (#locks in lock && held instanceof OwnershipGroup)
      return lock.#locks.flatMap((each, index) => InterProcessMultiLock.#grantsOf(each, held.parts[index]));
    return held instanceof Ownership ? [{ lock, held }, ...scopesOf(baseOf(held))] : [];
  }

  #wait(method: 'acquire' | 'tryAcquire', limit: AcquireOptions): Promise<OwnershipGroup | undefined> {
    const undo = (held: OwnershipGroup | undefined) => void held?.release().catch(this.#report);
    // A program's own lock may never remove its listeners, so it must not get a signal that calls share.
    const { signal = new AbortController().signal, timeoutMs } = limit;
    return withinTime({ client: this.#client, path: this.path, signal, timeoutMs, undo }, (signal) =>
      this.#acquireAll((lock) => lock[method]({ signal })),
    );
  }

  async #acquireAll(
    acquire: (lock: InterProcessLock) => Promise<Held | undefined>,
  ): Promise<OwnershipGroup | undefined> {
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
        for (const grant of InterProcessMultiLock.#grantsOf(lock, held)) grants.push(grant);
      }
    } catch (error) {
      await giveBack();
      throw error;
    }
    return new OwnershipGroup(this.path, granted);
  }

  readonly #report = (error: unknown): void => this.#client.reportError(error);
}

/** Sorts by code units, which do not depend on the locale. Locks with equal paths keep their order. */
const inPathOrder = (locks: readonly InterProcessLock[]): InterProcessLock[] =>
  locks.toSorted((a, b) => (a.path === b.path ? 0 : a.path < b.path ? -1 : 1));

shareClasses({ InterProcessMultiLock });
