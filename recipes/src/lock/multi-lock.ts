/**
 * Several locks as one (Curator's `InterProcessMultiLock`): all are held, or none.
 *
 * What must always hold:
 * - The locks are acquired in the given order, or in that of their paths. Two multi locks that share locks must acquire
 *   them in the same order, or they may deadlock: use `inPathOrder`, or a time limit, where that isn't certain.
 * - The holder owns each lock. Mutexes and read-write locks are re-entered when the list names one twice, and inside
 *   `using` unless `reentrant` is false. Semaphores are never re-entrant.
 * - One deadline covers all locks. The first failure releases the acquired locks in reverse order. (Curator gives the
 *   whole time to each, and after an exception goes on acquiring the rest.)
 */
import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import { checkOptions, nameOfKind, optionNames, shareClasses, withHabits } from 'zookeeper-client-ts/internal';
import { type AcquireOptions, checkAcquireOptions } from '../call/acquire-timeout.ts';
import { LimitedCalls } from '../call/limited-call.ts';
import { LOCK_HABITS } from '../habits/redlock.ts';
import { Ownership } from '../ownership/ownership.ts';
import { runHolding } from '../ownership/reentrancy.ts';
import { FairLock, type LockOptions, ownerAmong, scopesOf } from './fair-lock.ts';
import { grantedInTime, type Held, type InterProcessLock, runAndRelease } from './lock.ts';
import { tryForLock, waitForLock } from './lock-wait.ts';
import { InterProcessMutex } from './mutex.ts';
import { OwnershipGroup, releaseAll } from './ownership-group.ts';
import { InterProcessSemaphoreV2 } from './semaphore.ts';

export interface MultiLockOptions extends Pick<LockOptions, 'reentrant'> {
  /**
   * Acquires the locks in the order of their paths, so that multi locks with common locks cannot deadlock. The locks of
   * nested multi locks are sorted with the others. False by default.
   */
  readonly inPathOrder?: boolean | undefined;
}

const OPTIONS = withHabits(
  optionNames<keyof MultiLockOptions>({ inPathOrder: 'flag', reentrant: 'flag' }),
  LOCK_HABITS,
);

type Method = 'acquire' | 'tryAcquire';

/**
 * Acquires all its locks or none, in the given order, and releases them in reverse. One time limit covers all of them.
 * Two multi locks that acquire common locks in different orders can deadlock: use `inPathOrder`.
 *
 * The signal fires when any lock is lost. Call `release()` then, because the other locks are still held. Unless
 * `reentrant` is false, code inside `using` can re-enter the multi lock and each of its locks, except semaphores. The
 * list may name a path twice.
 *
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
  readonly #reentrant: boolean | undefined;

  /**
   * @param locks a path stands for an `InterProcessMutex` there
   * @throws InvalidArgumentError if there are none
   */
  constructor(client: CuratorFramework, locks: readonly (string | InterProcessLock)[], options: MultiLockOptions = {}) {
    checkOptions('new InterProcessMultiLock(client, locks, options)', options, OPTIONS);
    if (!Array.isArray(locks)) throw new InvalidArgumentError('locks', `a list is needed, not ${nameOfKind(locks)}`);
    if (locks.length === 0) throw new InvalidArgumentError('locks', 'there must be at least one');
    this.#client = client;
    const { reentrant } = options;
    this.#reentrant = reentrant;
    const given = locks.map((lock) =>
      typeof lock === 'string' ? new InterProcessMutex(client, lock, { reentrant }) : lock,
    );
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

  /** Resolves to undefined, holding nothing, if any lock is not free. See {@link InterProcessLock.tryAcquire}. */
  async tryAcquire(options: AcquireOptions = {}): Promise<OwnershipGroup | undefined> {
    checkAcquireOptions('tryAcquire', options);
    return tryForLock(options, (limit) => this.#wait('tryAcquire', limit));
  }

  /** Acquires all, runs `work`, and releases; settles as `work` does. */
  async using<T>(work: (held: OwnershipGroup) => T | Promise<T>, options: AcquireOptions = {}): Promise<T> {
    const held = await this.acquire(options);
    return runAndRelease(held, {
      work: () => this.#runHolding([held], () => work(held)),
      report: this.#report,
      call: { client: this.#client, limit: options, path: this.path },
    });
  }

  static #singleLocks(this: void, lock: InterProcessLock): readonly InterProcessLock[] {
    return #locks in lock ? lock.#locks.flatMap(InterProcessMultiLock.#singleLocks) : [lock];
  }

  #runHolding<T>(held: readonly Held[], work: () => T | Promise<T>): T | Promise<T> {
    return runHolding(this.#reentrant === false ? [] : held.flatMap(handlesOf).flatMap(scopesOf), work);
  }

  #wait(method: Method, limit: AcquireOptions): Promise<OwnershipGroup | undefined> {
    const undo = (held: OwnershipGroup | undefined) => void held?.release().catch(this.#report);
    // A program's own lock may never remove its listeners, so it must not get a signal that calls share.
    const { signal = new AbortController().signal, timeoutMs } = limit;
    return waitForLock({ client: this.#client, path: this.path, signal, timeoutMs, undo }, async (signal) => {
      for (;;) {
        const group = await this.#acquireAll(method, signal, []);
        if (group === undefined || handlesOf(group).every((held) => held.isHeld())) return group;
        // One lock was lost while the call waited for a later one.
        await group.release().catch(this.#report);
      }
    });
  }

  /** @param outer what the multi lock around this one has acquired */
  async #acquireAll(method: Method, signal: AbortSignal, outer: readonly Held[]): Promise<OwnershipGroup | undefined> {
    const granted: Held[] = [];
    const giveBack = () => releaseAll(granted).catch(this.#report);
    try {
      for (const lock of this.#locks) {
        const held = await this.#acquireOne(lock, { method, signal, earlier: outer.concat(granted) });
        if (held === undefined) {
          await giveBack();
          return undefined;
        }
        granted.push(held);
      }
    } catch (error) {
      await giveBack();
      throw error;
    }
    return new OwnershipGroup(this.path, granted, new LimitedCalls(this.#client, this.path));
  }

  async #acquireOne(
    lock: InterProcessLock,
    { method, signal, earlier }: { method: Method; signal: AbortSignal; earlier: readonly Held[] },
  ): Promise<Held | undefined> {
    if (#locks in lock) return lock.#acquireAll(method, signal, earlier);
    const handles = earlier.flatMap(handlesOf);
    if (lock instanceof FairLock) return lock[method]({ signal, owner: ownerAmong(handles, lock) });
    // Other locks take no `owner`, but may be built on one of ours. Our semaphores re-enter only a lock at their own
    // path, so as a rule they wait without an async context.
    const isOurs = lock[method] === InterProcessSemaphoreV2.prototype[method];
    const isAtItsPath = (held: Ownership) => scopesOf(held).some((grant) => grant.lock.path === lock.path);
    return this.#runHolding(isOurs ? handles.filter(isAtItsPath) : handles, () => lock[method]({ signal }));
  }

  readonly #report = (error: unknown): void => this.#client.reportError(error, { recipe: 'InterProcessMultiLock' });
}

/** The single handles behind `held`. */
function handlesOf(held: Held): Ownership[] {
  if (held instanceof OwnershipGroup) return held.parts.flatMap(handlesOf);
  return held instanceof Ownership ? [held] : [];
}

/** Sorts by code units, which do not depend on the locale. Locks with equal paths keep their order. */
const inPathOrder = (locks: readonly InterProcessLock[]): InterProcessLock[] =>
  locks.toSorted((a, b) => (a.path === b.path ? 0 : a.path < b.path ? -1 : 1));

shareClasses({ InterProcessMultiLock });
