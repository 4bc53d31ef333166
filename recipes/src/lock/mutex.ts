/**
 * A lock with one holder at a time, across all processes (Curator's `InterProcessMutex`, znodes `lock-`, compatible
 * with it on the same path). Fair: it is granted in the order in which the server got the requests.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { checkOptions, optionNames, shareClasses, withHabits } from 'zookeeper-client-ts/internal';
import { LOCK_HABITS } from '../habits/redlock.ts';
import { checkPlainName, type PlainNameOption } from '../ownership/plain-contender.ts';
import { FairLock, type LockOptions } from './fair-lock.ts';

export interface MutexOptions extends LockOptions, PlainNameOption {}

const OPTIONS = withHabits(
  optionNames<keyof MutexOptions>({ data: true, plainName: true, reentrant: 'flag' }),
  LOCK_HABITS,
);

/**
 * A lock with one holder at a time, which is granted in the order of the requests.
 *
 * The owner can re-enter the mutex by passing its handle as `{ owner }`. Two plain `acquire` calls on one object compete.
 *
 * It has no `close()`: release each handle. A holder that has lost the lock can't re-enter it. A release that you
 * don't await shares its disk sync with your next acquire.
 *
 * Mutexes, read-write locks and elections on one path exclude each other. The holder of
 * a mutex or a write lock can re-enter the other kind of lock on that path.
 *
 * ```ts
 * const mutex = new InterProcessMutex(client, '/locks/report');
 * await using held = await mutex.acquire({ timeoutMs: 5_000, signal });
 * await store.write(row, { fencingToken: held.token });
 * ```
 */
export class InterProcessMutex extends FairLock {
  constructor(client: CuratorFramework, path: string, options: MutexOptions = {}) {
    checkOptions('new InterProcessMutex(client, path, options)', options, OPTIONS);
    checkPlainName(options.plainName);
    super(client, path, {
      data: options.data,
      plainName: options.plainName,
      reentrant: options.reentrant,
      lineName: 'lock-',
      recipe: 'InterProcessMutex',
    });
  }
}

shareClasses({ InterProcessMutex });
