/**
 * A mutex that isn't re-entrant (Curator's `InterProcessSemaphoreMutex`): a semaphore with one permit, compatible with
 * it on the same path. Any code with the handle may release it. If re-entrancy is acceptable, `InterProcessMutex` needs
 * fewer writes.
 *
 *     <path>/_c_<uuid>-lock-<10 digits>     the holder; excludes mutexes, read-write locks and elections at that path
 *
 * What must always hold: it takes its permit before it competes with the other recipes on the path. They take no permits,
 * so no deadlock can occur.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { shareClasses } from 'zookeeper-client-ts/internal';
import type { Returned } from '../call/run-work.ts';
import { SEMAPHORE_MUTEX } from '../ownership/contender-names.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { checkLockOptions, FairLock, type LockAcquireOptions, type LockOptions } from './mutex.ts';
import { InterProcessSemaphoreV2 } from './semaphore.ts';

/**
 * A semaphore with one lease. It is not re-entrant, and any code with the handle may release it. It also excludes
 * mutexes, read-write locks and elections on its path. The holder of such a lock gets in with `{ owner }`.
 */
export class InterProcessSemaphoreMutex extends InterProcessSemaphoreV2 {
  readonly #exclusion: FairLock;

  /** @param options `reentrant` concerns the other kinds of locks on the path, which its holder also owns */
  constructor(client: CuratorFramework, path: string, options: LockOptions = {}) {
    checkLockOptions('new InterProcessSemaphoreMutex(client, path, options)', options);
    const { data, reentrant } = options;
    super(client, path, 1, { data });
    this.#exclusion = new FairLock(client, path, { lineName: 'lock-', data: SEMAPHORE_MUTEX, reentrant });
  }

  override acquire(options?: LockAcquireOptions): Promise<Ownership> {
    return super.acquire(options);
  }

  override tryAcquire(options?: LockAcquireOptions): Promise<Ownership | undefined> {
    return super.tryAcquire(options);
  }

  override using<T>(work: (lease: Ownership) => Returned<T>, options?: LockAcquireOptions): Promise<T> {
    return super.using(work, options);
  }

  protected override get exclusion(): FairLock {
    return this.#exclusion;
  }
}

shareClasses({ InterProcessSemaphoreMutex });
