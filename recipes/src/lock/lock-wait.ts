/** One `acquire` or `tryAcquire` of a lock: its time limit, its span, a drain's consent, and an error that names the holder. */

import { ClientClosedError, ConnectionLossError, type CuratorFramework, hasCode, joinPath } from 'zookeeper-client-ts';
import { internalsOf, withJson, workloadOf } from 'zookeeper-client-ts/internal';
import {
  type AcquireOptions,
  type AcquireTimeoutError,
  type FirstInLine,
  toContender,
  withinTime,
} from '../call/acquire-timeout.ts';
import { Line } from '../ownership/line.ts';
import { OwnershipLostError } from '../ownership/ownership.ts';
import { traceWait } from '../ownership/ownership-log.ts';
import type { GrantingRecipe } from '../telemetry/diagnostics.ts';

export interface LockWait<Grant> extends AcquireOptions {
  readonly client: CuratorFramework;
  readonly path: string;
  /** Undefined for a lock that is part of another recipe, or made of others. They report the wait. */
  readonly recipe?: GrantingRecipe | undefined;
  /** Tells the drain of a grant that the caller gets. A lock without `recipe` leaves that to the others. */
  readonly count?: (granted: NonNullable<Grant>) => void;
  /** Releases a grant that the caller does not get. */
  readonly undo: (granted: Grant) => void;
  /** See `withinTime`. */
  readonly dropsSignal?: boolean | undefined;
  readonly findFirst?: (() => Promise<FirstInLine | undefined>) | undefined;
}

/** How long a call that waits for no holder waits for a server. Only a server can say whether the lock is taken. */
const ATTEMPT_MS = 5_000;

/** {@link withinTime} for a lock. With `timeoutMs` 0, `wait` must not wait for a holder. */
export function waitForLock<Grant>(
  { client, path, recipe, signal, timeoutMs, count, undo, findFirst, dropsSignal }: LockWait<Grant>,
  wait: (signal: AbortSignal) => Promise<Grant>,
): Promise<Grant> {
  const limit = { client, path, signal, timeoutMs, undo, findFirst, dropsSignal, attemptMs: ATTEMPT_MS };
  if (recipe === undefined) return withinTime(limit, wait);
  const askDrain = workloadOf(client).askForLock();
  const admit = (granted: Grant): Grant | Promise<Grant> => {
    if (!granted) return granted;
    const answer = askDrain();
    if (answer === 'later') return outlastDrain(client, path).then(() => admit(granted));
    if (answer === 'refused') {
      undo(granted);
      throw workloadOf(client).isClosing ? toClosed(path) : toRefusal(path);
    }
    count?.(granted);
    return granted;
  };
  return traceWait(recipe, signal, () => withinTime(limit, (signal) => wait(signal).then(admit)));
}

/** @throws ClientClosedError if the client closes right after its drain, as it usually does */
async function outlastDrain(client: CuratorFramework, path: string): Promise<void> {
  await workloadOf(client).whenDrained();
  await new Promise<void>((resolve) => client.clock.soon(resolve));
  if (client.lifecycle === 'STOPPED') throw toClosed(path);
}

const toClosed = (path: string) => new ClientClosedError(`the client was closed while waiting at ${path}`, { path });

/** It has the class and the reason that the lock's signal would have had, so that programs need no new case. */
function toRefusal(path: string): OwnershipLostError {
  const error = new OwnershipLostError(path, 'INTERRUPTED');
  error.message = `${path} was not granted, because the client drains: leave the work to another instance`;
  Error.captureStackTrace(error);
  return error;
}

/** A `tryAcquire` is a wait of 0 ms, unless it has a limit. Without one, its error blames the connection. */
export async function tryForLock<Grant>(
  { signal, timeoutMs }: AcquireOptions,
  wait: (limit: AcquireOptions) => Promise<Grant>,
): Promise<Grant> {
  try {
    return await wait({ signal, timeoutMs: timeoutMs ?? 0 });
  } catch (error) {
    if (timeoutMs !== undefined || signal?.aborted || !hasCode<AcquireTimeoutError>(error, 'ACQUIRE_TIMEOUT'))
      throw error;
    const { path, cause } = error;
    const failures = new Map(hasCode<ConnectionLossError>(cause, 'CONNECTION_LOSS') ? cause.failures : []);
    const message = `no server said within ${ATTEMPT_MS} ms whether ${path} is free`;
    throw new ConnectionLossError(message, { path, cause, failures });
  }
}

/** The first contender of one of the lines, of another session if there is one: ours may be the waiter itself. */
export async function findFirstInLines(
  client: CuratorFramework,
  paths: readonly string[],
): Promise<FirstInLine | undefined> {
  const read = (path: string) => Line.of(client, path)?.readFirst((name) => readContender(client, path, name));
  const firsts = (await Promise.all(paths.map(read))).filter((first) => first !== undefined);
  return firsts.find(({ sessionId }) => sessionId !== client.sessionId) ?? firsts[0];
}

/** Undefined if there is no name, or its znode is gone. */
export async function readContender(
  client: CuratorFramework,
  path: string,
  name: string | undefined,
): Promise<FirstInLine | undefined> {
  if (name === undefined) return undefined;
  const znode = joinPath(path, name);
  try {
    const { data: stored, stat } = await client.getData(znode, { decompressed: false });
    // Its owner may not compress although we do.
    const data = await internalsOf(client)
      .decompress(znode, stored)
      .catch(() => stored);
    return withJson(toContender(znode, data, stat));
  } catch (error) {
    if (hasCode(error, 'NO_NODE')) return undefined;
    throw error;
  }
}
