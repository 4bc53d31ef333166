/** Connects, and waits for the lock. Only a server can say that a lock is taken, so an outage is never a conflict. */

import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { type AcquireTimeoutError, InterProcessReadWriteLock, type Ownership } from 'zookeeper-recipes-ts';
import type { ProgramAccess } from '../commands/command.ts';
import { Deadlines } from './lock-deadlines.ts';
import type { LockRequest } from './lock-request.ts';
import { connectMsOf, openClient } from './own-client.ts';

export interface Wait {
  /** On `performance.now()`. Infinity for a wait without limit. */
  readonly until: number;
  readonly signal: AbortSignal;
}

/** Tries for as long as the wait lasts, so that a standby can start before the servers. It reports the first failure. */
export async function reachServers(
  { options, report }: ProgramAccess,
  { until, signal }: Wait,
): Promise<CuratorFramework> {
  const stepMs = connectMsOf(options);
  for (let timeoutMs = stepMs, isFirst = true; ; isFirst = false) {
    try {
      const client = await openClient(options, { canBeReadOnly: false, timeoutMs, signal });
      // The command outlives a killed `zkcli` for some seconds, so the lock must too.
      internalsOf(client).outlastProcess();
      return client;
    } catch (error) {
      timeoutMs = Math.ceil(Math.min(until - performance.now(), stepMs));
      if (!hasCode(error, 'CONNECTION_LOSS') || timeoutMs <= 0) throw error;
      if (isFirst) report(error);
    }
  }
}

/** Undefined if others have the lock until the wait is over. */
export async function takeLock(
  client: CuratorFramework,
  { path, isShared }: LockRequest,
  wait: Wait,
): Promise<Ownership | undefined> {
  const { readLock, writeLock } = new InterProcessReadWriteLock(client, path);
  for (;;) {
    const held = await acquire(isShared ? readLock : writeLock, wait);
    // This process may have been stopped since the grant.
    if (held === undefined || new Deadlines(client, held).read().danger === undefined) return held;
    await held.release({ signal: wait.signal });
  }
}

async function acquire(
  lock: InterProcessReadWriteLock['readLock'],
  { until, signal }: Wait,
): Promise<Ownership | undefined> {
  if (until === Number.POSITIVE_INFINITY) return lock.acquire({ signal });
  const leftMs = () => Math.ceil(until - performance.now());
  // A short wait must not be over before a server has said whether the lock is free.
  const held = await lock.tryAcquire({ signal, timeoutMs: Math.max(leftMs(), ANSWER_MS) });
  const timeoutMs = leftMs();
  if (held !== undefined || timeoutMs <= 0) return held;
  try {
    return await lock.acquire({ signal, timeoutMs });
  } catch (error) {
    if (hasCode<AcquireTimeoutError>(error, 'ACQUIRE_TIMEOUT') && error.cause === undefined) return undefined;
    throw error;
  }
}

const ANSWER_MS = 5000;
