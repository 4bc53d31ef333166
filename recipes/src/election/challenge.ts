/**
 * How a waiting candidate with a priority asks for the leadership. It writes to each worse candidate in front of it, and
 * leaves the data as they are. A candidate watches its own znode anyway, so it needs no request until it is asked.
 * `succession.ts` has its answer.
 *
 * What must always hold:
 * - A candidate asks only for itself, so it has outlived its wait.
 * - It asks once for each of its znodes, because nobody can join in front of one. It then has no timer and no watch.
 * - The leader is asked last. So those in between know of the request before their turn comes.
 * - It writes only to those that can make way. At any other contender, such as Java's, it waits until that one is gone.
 */

import { type CuratorFramework, hasCode, joinPath } from 'zookeeper-client-ts';
import { REPEATABLE } from 'zookeeper-client-ts/internal';
import { readLine } from '../ownership/contender-names.ts';
import { pauseWhileOpen } from '../waiting/pause.ts';
import { done, RecipeLoop } from '../waiting/recipe-loop.ts';
import { canMakeWay, priorityOf } from './priority.ts';

/** How long a candidate waits in line before it asks. */
const SETTLE_MS = 10_000;
/** A session in a folder lasts an hour, but ends with its process. */
const SESSION_MS_MAX = 60_000;

interface Challenger {
  readonly path: string;
  /** That of its znode. */
  readonly name: string;
  /** Fires when that znode waits no longer. */
  readonly signal: AbortSignal;
}

/** Outlasts outages. @throws `signal.reason`, ClientClosedError, or a server's refusal */
export async function challenge(client: CuratorFramework, { path, name, signal }: Challenger): Promise<void> {
  const priority = priorityOf(name);
  const retried = <T>(step: () => Promise<T>) =>
    new RecipeLoop(client, path).run(async () => done(await step()), { signal });

  await pauseWhileOpen(client, SETTLE_MS, signal);
  const line = await retried(() => readLine(client, path, { lineName: 'lock-', signal }));
  const ahead = line.slice(0, Math.max(0, line.indexOf(name))).reverse();
  const worse = ahead.filter((other) => priorityOf(other) < priority);
  if (worse.length === 0) return;
  const expiryMs = Math.min(client.zookeeper.sessionTimeoutMs, SESSION_MS_MAX) + SETTLE_MS;
  // An equal in front may be this program before a crash. Its znode must expire first, or nobody would lead.
  const endAt = client.clock.now() + expiryMs;
  try {
    for (const other of ahead)
      if (priorityOf(other) >= priority)
        await client.waitUntilGone(joinPath(path, other), {
          signal,
          timeoutMs: Math.max(1, Math.ceil(endAt - client.clock.now())),
        });
  } catch (error) {
    if (!hasCode(error, 'OPERATION_TIMEOUT')) throw error;
  }
  // A better one must get to ask first, also after such a wait. Otherwise there would be two handovers.
  if (line.slice(ahead.length).some((other) => priorityOf(other) > priority))
    await pauseWhileOpen(client, 2 * expiryMs, signal);

  for (const other of worse) {
    const znode = joinPath(path, other);
    await (canMakeWay(other) ? retried(() => ask(client, znode, signal)) : client.waitUntilGone(znode, { signal }));
  }
}

async function ask(client: CuratorFramework, znode: string, signal: AbortSignal): Promise<void> {
  try {
    // Its client may use another compression setting.
    const { data } = await client.getData(znode, { signal, decompressed: false });
    await client.setData(znode, data, { signal, compressed: false, ...REPEATABLE });
  } catch (error) {
    if (!hasCode(error, 'NO_NODE')) throw error;
  }
}
