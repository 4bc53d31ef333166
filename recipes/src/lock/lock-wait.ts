/** One `acquire` or `tryAcquire` of a lock: its time limit, its span, and an error that names the holder. */
import { type Clock, type CuratorFramework, hasCode, joinPath } from 'zookeeper-client-ts';
import { onAbort, withJson } from 'zookeeper-client-ts/internal';
import {
  type AcquireOptions,
  AcquireTimeoutError,
  type FirstInLine,
  toContender,
  withinTime,
} from '../acquire-timeout.ts';
import type { GrantingRecipe } from '../diagnostics.ts';
import { traceWait } from '../ownership/ownership-log.ts';

export interface LockWait<Grant> extends AcquireOptions {
  readonly client: CuratorFramework;
  readonly path: string;
  /** Undefined for a lock that is part of another recipe, which reports the wait itself. */
  readonly recipe: GrantingRecipe | undefined;
  /** Releases a grant that arrives after the call has rejected. */
  readonly undo: (granted: Grant) => void;
  readonly findFirst: () => Promise<FirstInLine | undefined>;
}

/** {@link withinTime} for a lock. */
export function waitForLock<Grant>(
  options: LockWait<Grant>,
  wait: (signal: AbortSignal) => Promise<Grant>,
): Promise<Grant> {
  const { recipe, signal, timeoutMs } = options;
  if (recipe === undefined) return withinTime(options, wait);
  if (signal === undefined && timeoutMs === undefined)
    return traceWait(recipe, signal, () => withinTime(options, wait));
  return traceWait(recipe, signal, () => withinTime(options, (limit) => nameFirstOnTimeout(options, limit, wait)));
}

/** The look-up starts before the waiter deletes its znode, so as a rule its answer arrives first and delays nothing. */
async function nameFirstOnTimeout<Grant>(
  { client, findFirst }: LockWait<Grant>,
  signal: AbortSignal,
  wait: (signal: AbortSignal) => Promise<Grant>,
): Promise<Grant> {
  let finding: Promise<FirstInLine | undefined> | undefined;
  const stop = onAbort(signal, () => {
    // If the look-up fails, the time-out is still the error to report.
    if (client.connected && hasCode<AcquireTimeoutError>(signal.reason, 'ACQUIRE_TIMEOUT'))
      finding = findFirst().catch(() => undefined);
  });
  try {
    return await wait(signal);
  } catch (error) {
    if (finding === undefined || !hasCode<AcquireTimeoutError>(error, 'ACQUIRE_TIMEOUT')) throw error;
    const first = await unlessLate(client.clock, finding);
    const { path = '', timeoutMs } = error;
    if (first === 'late') throw new AcquireTimeoutError(path, timeoutMs, new Error('the server does not answer'));
    throw first === undefined ? error : new AcquireTimeoutError(path, timeoutMs, undefined, first);
  } finally {
    stop();
  }
}

/** How long a time-out waits for a look-up that needs a second request. */
const LOOK_UP_MS = 100;

function unlessLate<T>(clock: Clock, finding: Promise<T>): Promise<T | 'late'> {
  return new Promise((resolve) => {
    const timer = clock.after(LOOK_UP_MS, () => resolve('late'));
    void finding.then((found) => {
      timer.cancel();
      resolve(found);
    });
  });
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
    const data = await client.decompress(znode, stored).catch(() => stored);
    return withJson(toContender(znode, data, stat));
  } catch (error) {
    if (hasCode(error, 'NO_NODE')) return undefined;
    throw error;
  }
}
