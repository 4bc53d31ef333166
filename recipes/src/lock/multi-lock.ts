/**
 * Several locks as one (Curator's `InterProcessMultiLock`): all are held, or none.
 *
 * What must always hold:
 * - The locks are acquired in the order of their paths, so multi locks can't deadlock with each other, or with nested
 *   calls in that order. (Curator takes the given order.)
 * - A call that waits long for one lock releases the earlier ones, and begins again when it gets that one. It is then patient for
 *   as long as it has waited in all. So a stuck lock does not block the others, and busy ones do not starve the call.
 * - The holder owns each lock. Mutexes and read-write locks are re-entered when the list names one twice, and by
 *   `owner`. Semaphores are never re-entrant.
 * - One deadline covers all locks. The first failure releases the acquired locks in reverse order. (Curator gives the
 *   whole time to each, and after an exception goes on acquiring the rest.)
 */

import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import {
  checkOptions,
  internalsOf,
  nameOfKind,
  optionNames,
  shareClasses,
  startOwnTimer,
  withHabits,
} from 'zookeeper-client-ts/internal';
import { LimitedCalls } from '../call/limited-call.ts';
import type { Returned } from '../call/run-work.ts';
import { LOCK_HABITS } from '../habits/redlock.ts';
import { limitHold } from '../ownership/hold-limit.ts';
import { Ownership } from '../ownership/ownership.ts';
import { runHolding } from '../ownership/reentrancy.ts';
import { grantedInTime, type Held, type InterProcessLock, runAndRelease, tryForLock, waitForLock } from './lock.ts';
import {
  checkLockCall,
  FairLock,
  InterProcessMutex,
  type LockAcquireOptions,
  type LockOptions,
  ownerAmong,
  scopesOf,
} from './mutex.ts';
import { OwnershipGroup, releaseAll } from './ownership-group.ts';
import { InterProcessSemaphoreV2 } from './semaphore.ts';

export interface MultiLockOptions extends Pick<LockOptions, 'reentrant'> {
  /**
   * True by default. If false, it acquires the locks in the given order, as Curator does. Use that only beside programs
   * that take the same locks in that order.
   */
  readonly inPathOrder?: boolean | undefined;
}

const OPTIONS = withHabits(
  optionNames<keyof MultiLockOptions>({ inPathOrder: 'flag', reentrant: 'flag' }),
  LOCK_HABITS,
);

/** How long a call first waits for one lock before it releases the earlier ones. It then loses its place at all of them. */
const PATIENCE_MS = 5000;

type Method = 'acquire' | 'tryAcquire';

/** One `acquire` or `tryAcquire`. */
interface Call {
  readonly method: Method;
  readonly signal: AbortSignal;
  readonly owner: Held | undefined;
}

/**
 * Acquires all its locks or none, in the order of their paths. One time limit covers all of them. While one lock stays
 * taken, it keeps none of the others. The handle's `parts` are in the given order, with nested multi locks flattened.
 *
 * The signal fires when any lock is lost. Call `release()` then, because the other locks are still held. With the handle
 * as `{ owner }`, a call re-enters the multi lock or one of its locks, except semaphores. The list may name a path twice.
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
  /** The same with their indexes, in the order in which they are acquired. */
  readonly #order: readonly (readonly [number, InterProcessLock])[];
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
    this.#locks = given.flatMap((lock) => (#locks in lock ? lock.#locks : [lock]));
    const entries = [...this.#locks.entries()];
    this.#order = (options.inPathOrder ?? true) ? entries.sort(([, a], [, b]) => comparePaths(a, b)) : entries;
    this.path = this.#locks.map(({ path }) => path).join(', ');
  }

  /** Waits until all locks are granted. Rejects with the error of the lock that failed. */
  async acquire(options: LockAcquireOptions = {}): Promise<OwnershipGroup> {
    checkLockCall('acquire', options);
    return grantedInTime(await this.#wait(options.timeoutMs === 0 ? 'tryAcquire' : 'acquire', options), this.path);
  }

  /** Resolves to undefined, holding nothing, if any lock is not free. See {@link InterProcessLock.tryAcquire}. */
  async tryAcquire(options: LockAcquireOptions = {}): Promise<OwnershipGroup | undefined> {
    checkLockCall('tryAcquire', options);
    const { owner, maxHoldMs } = options;
    return tryForLock(options, (limit) => this.#wait('tryAcquire', { ...limit, owner, maxHoldMs }));
  }

  /** Acquires all, runs `work`, and releases. It treats `work` as a mutex's `using` does. */
  async using<T>(work: (held: OwnershipGroup) => Returned<T>, options: LockAcquireOptions = {}): Promise<T> {
    const held = await this.acquire(options);
    return runAndRelease(held, {
      work: () => work(held),
      scopes: this.#scopesOf([held]),
      report: this.#report,
      call: { client: this.#client, limit: options, path: this.path },
    });
  }

  #scopesOf(handles: readonly Held[]): ReturnType<typeof scopesOf> {
    return this.#reentrant === false ? [] : handles.flatMap(scopesOf);
  }

  #wait(method: Method, options: LockAcquireOptions): Promise<OwnershipGroup | undefined> {
    const { clock } = this.#client;
    const undo = (held: OwnershipGroup | undefined) => void held?.release().catch(this.#report);
    // A program's own lock may never remove its listeners, so it must not get a signal that calls share.
    const { signal = new AbortController().signal, timeoutMs, maxHoldMs, owner } = options;
    if (maxHoldMs !== undefined && !this.#locks.some(isOurs))
      throw new InvalidArgumentError('maxHoldMs', 'it needs a mutex, a read-write lock or a semaphore among the locks');
    return waitForLock({ client: this.#client, path: this.path, signal, timeoutMs, undo }, async (signal) => {
      for (const askedAt = clock.now(); ;) {
        const group = await this.#acquireAll({ method, signal, owner }, Math.max(PATIENCE_MS, clock.now() - askedAt));
        if (group === 'again') continue;
        if (group === undefined) return undefined;
        const handles = handlesOf(group);
        if (handles.every((held) => held.isHeld())) {
          for (const held of handles) limitHold(this.#client, held, maxHoldMs);
          return group;
        }
        // One lock was lost while the call waited for a later one.
        await group.release().catch(this.#report);
      }
    });
  }

  /** `again`: one lock took longer than `patienceMs`, and all have been released. */
  async #acquireAll(call: Call, patienceMs: number): Promise<OwnershipGroup | 'again' | undefined> {
    const granted: Held[] = [];
    const parts: Held[] = [];
    const giveBack = () => releaseAll(granted.splice(0)).catch(this.#report);
    let givenBack: Promise<void> | undefined;
    const onImpatience = (): void => {
      givenBack = giveBack();
    };
    try {
      for (const [index, lock] of this.#order) {
        // A call that names a path again needs its earlier handle, and waits for nobody.
        const isNamedAgain = parts.some((_, other) => this.#locks[other]?.path === lock.path);
        const mayBlock = call.method === 'acquire' && granted.length > 0 && !isNamedAgain;
        const timer = mayBlock ? startOwnTimer(this.#client.clock, patienceMs, onImpatience) : undefined;
        const held = await this.#acquireOne(lock, call, granted).finally(() => timer?.cancel());
        if (held === undefined) return undefined;
        granted.push(held);
        if (givenBack !== undefined) return 'again';
        parts[index] = held;
      }
      granted.length = 0;
      return new OwnershipGroup(this.path, parts, new LimitedCalls(this.#client, this.path));
    } finally {
      await Promise.all([givenBack, giveBack()]);
    }
  }

  async #acquireOne(
    lock: InterProcessLock,
    { method, signal, owner }: Call,
    earlier: readonly Held[],
  ): Promise<Held | undefined> {
    const handles = owner === undefined ? earlier : [...earlier, owner];
    if (lock instanceof FairLock) {
      const own = ownerAmong(handles, lock) ?? (this.#reentrant ? lock.holderInScope() : undefined);
      return lock[method]({ signal, owner: own });
    }
    if (lock instanceof InterProcessSemaphoreV2) {
      // A semaphore mutex also takes the mutex at its path.
      const options: LockAcquireOptions = { signal, owner: new OwnershipGroup(this.path, [...handles]) };
      return lock[method](options);
    }
    // A program's own lock takes no `owner`, but may be built on one of ours.
    return runHolding(this.#scopesOf(handles), () => lock[method]({ signal }));
  }

  readonly #report = (error: unknown): void =>
    internalsOf(this.#client).reportError(error, { recipe: 'InterProcessMultiLock' });
}

const isOurs = (lock: InterProcessLock): boolean => lock instanceof FairLock || lock instanceof InterProcessSemaphoreV2;

/** The single handles behind `held`. */
function handlesOf(held: Held): Ownership[] {
  if (held instanceof OwnershipGroup) return held.parts.flatMap(handlesOf);
  return held instanceof Ownership ? [held] : [];
}

/** Sorts by code units, which do not depend on the locale. Locks with equal paths keep their order. */
const comparePaths = (a: InterProcessLock, b: InterProcessLock): number =>
  a.path === b.path ? 0 : a.path < b.path ? -1 : 1;

shareClasses({ InterProcessMultiLock });
