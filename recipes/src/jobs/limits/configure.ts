/** Changes what the workers of a queue obey: the pause, and the limits. Each change can be repeated without harm. */

import { hasCode, type TransactionOp } from 'zookeeper-client-ts';
import { atExactVersion, tryTransaction } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../../lifecycle/recipe-state.ts';
import { Reader } from '../../requests/reader.ts';
import { runInOrder } from '../../waiting/run-in-order.ts';
import type { JobStore } from '../store/job-store.ts';
import { createOp, deleteOp, type JobLayout, unchangedOp, writeOp } from '../store/layout.ts';
import { warnOfLifted } from '../store/lifted-limits.ts';
import {
  burstMsOf,
  type Counted,
  changeSettings,
  decodeSettings,
  intervalMsOf,
  type JobLimits,
  NO_LIMITS,
  type Rate,
  type Settings,
} from '../store/settings.ts';
import { isLowered, timeOf } from './start-times.ts';

type Store = Pick<JobStore<unknown>, 'client' | 'path' | 'open' | 'openExtended'>;

/** What one call has met so far. */
interface Tries {
  conflicts: number;
  lacksRoom: boolean;
}

/** If jobs start so often that the count is out of date so many times, a lowered rate begins without saved starts. */
const CONFLICTS_MAX = 3;

/** Of two calls, the later one wins. */
export function setPaused(store: Store, isPaused: boolean, signal: AbortSignal): Promise<void> {
  return repeat(store, signal, async () => {
    const layout = await store.open();
    return await (layout.version > 1 ? write : setFlag)(store, layout, { isPaused }, signal);
  });
}

/** Lifting the limits of a queue that has none leaves its layout as it is. */
export function setLimits(store: Store, limits: JobLimits, signal: AbortSignal): Promise<void> {
  const tries = { conflicts: 0, lacksRoom: false };
  return repeat(store, signal, async () => {
    if (limits !== NO_LIMITS) return await write(store, await store.openExtended(), { limits }, signal, tries);
    await store.client.sync(store.path, { signal });
    const layout = await store.open();
    return layout.version === 1 || (await write(store, layout, { limits }, signal));
  });
}

/** @param attempt resolves to false if another client has changed the queue meanwhile */
function repeat({ client, path }: Store, signal: AbortSignal, attempt: () => Promise<boolean>): Promise<void> {
  const run = async () => {
    while (!(await attempt())) signal.throwIfAborted();
  };
  return runInOrder(client, path, run, signal);
}

/** In layout 1. The queue's head shows that it has not been extended. */
async function setFlag(
  { client }: Store,
  { path, headVersion, active }: JobLayout,
  { isPaused }: Partial<Settings>,
  signal: AbortSignal,
): Promise<boolean> {
  const flag = isPaused ? deleteOp(active) : createOp(active);
  const outcome = await tryTransaction(client, [{ kind: 'check', path, version: headVersion }, flag], { signal });
  if (outcome.kind === 'applied') return true;
  if (!hasCode(outcome.error, 'NO_NODE', 'NODE_EXISTS', 'BAD_VERSION')) throw outcome.error;
  return outcome.op === flag;
}

async function write(
  { client }: Store,
  layout: JobLayout,
  change: Partial<Settings>,
  signal: AbortSignal,
  tries: Tries = { conflicts: 0, lacksRoom: false },
): Promise<boolean> {
  const path = layout.settings;
  const reader = new Reader(client, signal);
  // A change that writes nothing is not checked by the server, so its read must be current.
  await client.sync(path, { signal });
  const znode = await reader.data(path);
  if (znode === undefined) return false;
  const text = znode.data.toString();
  const before = decodeSettings(text);
  if (before === undefined && change.limits === undefined)
    throw new RecipeStateError(`${path} holds no settings of a job queue: call configure() to set them anew`, { path });
  if (changeSettings(text, change) === text) return true;
  const was = before?.limits ?? NO_LIMITS;
  const { limits = was } = change;
  // The starts that were booked are counted in the old interval.
  const hasNewRate = [intervalMsOf, burstMsOf].some((msOf) => msOf(limits.rate) !== msOf(was.rate));
  const carries = was.rate && limits.rate && isLowered(was.rate, limits.rate) && !tries.lacksRoom;
  const count = carries ? await readCount(reader, layout, was.rate, before?.former, tries) : undefined;
  const next = changeSettings(text, hasNewRate ? { ...change, former: count?.former } : change);
  const ops = [atExactVersion(writeOp(path, next, znode.stat.version)), ...(count?.checks ?? [])];
  if (hasNewRate) ops.push(deleteOp(layout.rate), createOp(layout.rate));
  if (limits.perKey?.ordered !== was.perKey?.ordered) ops.push(writeOp(layout.permits, 'unordered'));
  const outcome = await tryTransaction(client, ops, { signal });
  if (outcome.kind === 'refused') {
    // A full quota has no room for the count. A new burst is better than a rate that can't be lowered.
    if (count !== undefined && outcome.code === 'QUOTA_EXCEEDED') tries.lacksRoom = true;
    else if (hasCode(outcome.error, 'NO_NODE', 'BAD_VERSION')) tries.conflicts++;
    else throw outcome.error;
  }
  // Whoever passes no limit at all means to lift them.
  if (outcome.kind === 'applied' && limits !== NO_LIMITS)
    warnOfLifted({ client, path: layout.path }, was, limits, 'this call of configure() replaces all limits');
  return outcome.kind === 'applied';
}

/** What the present rate has counted, and the operations that the server refuses if a job has started since. */
async function readCount(
  reader: Reader,
  layout: JobLayout,
  rate: Rate,
  former: Counted | undefined,
  { conflicts }: Tries,
): Promise<{ former: Counted; checks: TransactionOp[] } | undefined> {
  const [parent, own] = await Promise.all([reader.data(layout.extension), reader.data(layout.rate)]);
  if (parent === undefined || own === undefined) return undefined;
  const { stat } = own;
  const nextAt = timeOf(stat, stat.version, rate, former);
  if (conflicts < CONFLICTS_MAX)
    return { former: { rate, nextAt }, checks: [unchangedOp(layout.extension, parent.stat.version, '')] };
  return { former: { rate, nextAt: Math.max(nextAt, stat.mtime + intervalMsOf(rate) + burstMsOf(rate)) }, checks: [] };
}
