/**
 * Takes a queue to the next layout, at the first use of a feature that needs it. No job is touched.
 *
 * What must always hold: the transaction changes what the workers watch. It deletes `active` for layout 2, and writes the
 * settings for layout 3.
 */
import { type CuratorFramework, hasCode, type TransactionOp } from 'zookeeper-client-ts';
import { tryTransaction } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../../lifecycle/recipe-state.ts';
import { Reader } from '../../requests/reader.ts';
import { createOp, deleteOp, JobLayout, toHead, WORKER_NAME_END, writeOp } from './layout.ts';
import { changeSettings, decodeSettings } from './settings.ts';

const NAMED_MAX = 3;

/** One try, from layout 1 to 2. Read the layout again afterwards. */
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

/** One try, from layout 2 to 3. Read the layout again afterwards. */
export async function extendToLayout3(
  client: CuratorFramework,
  { path, settings, intakePath }: JobLayout,
): Promise<void> {
  const reader = new Reader(client);
  await client.sync(path);
  const [root, stored, intake] = await Promise.all([path, settings, intakePath].map((each) => reader.data(each)));
  const now = JobLayout.of(path, root);
  if (root === undefined || stored === undefined || now?.version !== 2) return;
  const text = stored.data.toString();
  const present = new Set(now.folders);
  const outcome = await tryTransaction(client, [
    writeOp(path, toHead(3, now.partitions), root.stat.version),
    writeOp(settings, decodeSettings(text) ? changeSettings(text, { layout: 3 }) : text, stored.stat.version),
    ...(intake === undefined ? [] : renew(intakePath, intake.stat.version)),
    ...new JobLayout(path, now.partitions, 3).folders
      .filter((each) => !present.has(each))
      .map((each) => createOp(each)),
  ]);
  if (outcome.kind === 'applied') return;
  const hasChanged = outcome.op.path === path || outcome.op.path === settings;
  if (!hasChanged || !hasCode(outcome.error, 'BAD_VERSION', 'NO_NODE')) throw outcome.error;
}

/** Gives the intake another version, so each producer reads the layout again. It stays open, because it is also new. */
const renew = (intake: string, version: number): TransactionOp[] => [
  deleteOp(intake),
  createOp(intake),
  ...Array.from({ length: version === 1 ? 2 : 1 }, () => writeOp(intake)),
];

/**
 * A worker that does not know layout 3 would start a job before its inputs are done, or after it has expired. It refuses
 * that layout when it joins. So a check after the extension holds for good.
 * @throws RecipeStateError
 */
export async function checkWorkers(client: CuratorFramework, { path, workers }: JobLayout): Promise<void> {
  const reader = new Reader(client);
  const earlier = (await reader.children(workers)).filter((name) => !name.endsWith(WORKER_NAME_END));
  if (earlier.length === 0) return;
  const znodes = await Promise.all(earlier.slice(0, NAMED_MAX).map((name) => reader.data(`${workers}/${name}`)));
  const who = znodes.map((znode, index) => znode?.data.toString('utf8', 0, 200) || earlier[index]).join(', ');
  const more = earlier.length > NAMED_MAX ? `, and ${earlier.length - NAMED_MAX} more` : '';
  const problem = `${path} has workers of an earlier curator-ts (${who}${more}), which know neither after nor expiresAt`;
  throw new RecipeStateError(`${problem}: upgrade every process that uses the queue, then try again`, { path });
}
