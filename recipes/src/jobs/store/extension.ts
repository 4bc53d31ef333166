/**
 * Takes a queue from layout 1 to layout 2, at the first use of a feature that needs it. No job is touched.
 *
 * What must always hold: the transaction deletes `active`. The workers learn of the change from that deletion.
 */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { tryTransaction } from 'zookeeper-client-ts/internal';
import { Reader } from '../../requests/reader.ts';
import { createOp, deleteOp, JobLayout, toHead, writeOp } from './layout.ts';
import { changeSettings } from './settings.ts';

/** One try. Read the layout again afterwards. */
export async function extendQueue(client: CuratorFramework, layout: JobLayout): Promise<void> {
  const { path, active } = layout;
  const reader = new Reader(client);
  await client.sync(path);
  const [root, isActive] = await Promise.all([reader.data(path), reader.has(active)]);
  const now = JobLayout.of(path, root);
  if (root === undefined || now?.version !== 1) return;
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
