/** Changes what the workers of a queue obey: the pause, and the limits. Each change can be repeated without harm. */

import { hasCode } from 'zookeeper-client-ts';
import { atExactVersion, tryTransaction } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../../lifecycle/recipe-state.ts';
import { Reader } from '../../requests/reader.ts';
import { takeTurn } from '../../waiting/take-turn.ts';
import { LATEST_WORKER_MARK, wouldDisobey } from '../store/extension.ts';
import type { JobStore } from '../store/job-store.ts';
import { createOp, deleteOp, type JobLayout, writeOp } from '../store/layout.ts';
import { warnOfLifted } from '../store/lifted-limits.ts';
import {
  burstMsOf,
  changeSettings,
  decodeSettings,
  intervalMsOf,
  type JobLimits,
  laterNames,
  NO_LIMITS,
  type Settings,
} from '../store/settings.ts';

type Store = Pick<JobStore<unknown>, 'client' | 'path' | 'open' | 'openExtended'>;

/** Of two calls, the later one wins. */
export function setPaused(store: Store, isPaused: boolean, signal: AbortSignal): Promise<void> {
  return repeat(store, signal, async () => {
    const layout = await store.open();
    return await (layout.version > 1 ? write : setFlag)(store, layout, { isPaused }, signal);
  });
}

/** Lifting the limits of a queue that has none leaves its layout as it is. */
export function setLimits(store: Store, limits: JobLimits, signal: AbortSignal): Promise<void> {
  return repeat(store, signal, async () => {
    if (limits !== NO_LIMITS) return await write(store, await store.openExtended('limits'), { limits }, signal);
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
  return takeTurn(client, path, run, signal);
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
  const next = changeSettings(text, change);
  if (next === text) return true;
  const was = before?.limits ?? NO_LIMITS;
  const { limits = was } = change;
  if (laterNames(was).length === 0) await checkWorkers(reader, layout, laterNames(limits));
  const ops = [atExactVersion(writeOp(path, next, znode.stat.version))];
  // The starts that were booked are counted in the old interval.
  if ([intervalMsOf, burstMsOf].some((msOf) => msOf(limits.rate) !== msOf(was.rate)))
    ops.push(deleteOp(layout.rate), createOp(layout.rate));
  if (limits.perKey?.ordered !== was.perKey?.ordered) ops.push(writeOp(layout.seats, 'unordered'));
  const outcome = await tryTransaction(client, ops, { signal });
  if (outcome.kind === 'refused' && !hasCode(outcome.error, 'NO_NODE', 'BAD_VERSION')) throw outcome.error;
  // Whoever passes no limit at all means to lift them.
  if (outcome.kind === 'applied' && limits !== NO_LIMITS)
    warnOfLifted({ client, path: layout.path }, was, limits, 'this call of configure() replaces all limits');
  return outcome.kind === 'applied';
}

/** One that joins after this list can't read the new settings. @throws RecipeStateError */
async function checkWorkers(reader: Reader, layout: JobLayout, features: readonly string[]): Promise<void> {
  if (features.length === 0) return;
  const earlier = (await reader.children(layout.workers)).filter((name) => !name.endsWith(LATEST_WORKER_MARK));
  if (earlier.length > 0) throw await wouldDisobey(reader, layout, features.join(' and '), earlier);
}
