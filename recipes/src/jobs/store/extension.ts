/**
 * Takes a queue from layout 1 to layout 2, at the first use of a feature that workers of earlier versions would disobey.
 * No job is touched.
 *
 * What must always hold: the transaction deletes `active`. An earlier worker that has joined since the list then sees a
 * paused queue, and refuses the layout when it joins again. Our own workers learn of the change from that deletion.
 */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { tryTransaction } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../../lifecycle/recipe-state.ts';
import { Reader } from '../../requests/reader.ts';
import { createOp, deleteOp, JobLayout, toHead, writeOp } from './layout.ts';
import { changeSettings } from './settings.ts';

/** The end of the name of a worker that knows layout 2. */
export const WORKER_MARK = '_2';
/** The same for one that also knows bursts, and keys without an order. Version 0.2.0 must still find its own mark. */
export const BURST_WORKER_MARK = `_${WORKER_MARK}`;
/** The same for one that also goes on from the count of a lowered rate. */
export const LATEST_WORKER_MARK = `_${BURST_WORKER_MARK}`;
const NAMED_MAX = 3;

/**
 * One try. Read the layout again afterwards.
 * @param feature as the program has written it
 * @throws RecipeStateError while a worker of an earlier version is present
 */
export async function extendQueue(client: CuratorFramework, layout: JobLayout, feature: string): Promise<void> {
  const { path, active } = layout;
  const reader = new Reader(client);
  await client.sync(path);
  const [root, isActive, workers] = await Promise.all([
    reader.data(path),
    reader.has(active),
    reader.children(layout.workers),
  ]);
  const now = JobLayout.of(path, root);
  if (root === undefined || now?.version !== 1) return;
  const earlier = workers.filter((name) => !name.endsWith(WORKER_MARK));
  if (earlier.length > 0) throw await wouldDisobey(reader, layout, feature, earlier);
  const settings = changeSettings('', { isPaused: !isActive });
  const outcome = await tryTransaction(client, [
    writeOp(path, toHead(2, now.partitions), root.stat.version),
    ...(isActive ? [] : [createOp(active)]),
    deleteOp(active),
    ...[layout.extension, ...layout.extras].map((each) => createOp(each, each === layout.settings ? settings : '')),
  ]);
  if (outcome.kind === 'applied') return;
  const hasChanged = outcome.op.path === path || outcome.op.path === active;
  if (!hasChanged || !hasCode(outcome.error, 'BAD_VERSION', 'NO_NODE', 'NODE_EXISTS')) throw outcome.error;
}

export async function wouldDisobey(
  reader: Reader,
  { path, workers }: JobLayout,
  feature: string,
  names: readonly string[],
): Promise<RecipeStateError> {
  const znodes = await Promise.all(names.slice(0, NAMED_MAX).map((name) => reader.data(`${workers}/${name}`)));
  const who = znodes.map((znode, index) => znode?.data.toString('utf8', 0, 200) || names[index]).join(', ');
  const more = names.length > NAMED_MAX ? `, and ${names.length - NAMED_MAX} more` : '';
  const problem = `${path} has workers of an earlier curator-ts (${who}${more}), which would not obey ${feature}`;
  return new RecipeStateError(`${problem}: upgrade every process that uses the queue, then try again`, { path });
}
