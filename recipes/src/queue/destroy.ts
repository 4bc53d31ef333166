/**
 * Removes one of Curator's queues: its items and its paths. `errorPath` is another queue, and stays.
 *
 * What must always hold:
 * - It deletes only what the queue has made. A path with data or with other children stays.
 * - The path stays while a consumer holds a lock. Otherwise the names would come again, and its acknowledgement would delete
 *   a new item.
 */
import { type CuratorFramework, hasCode, joinPath, type TransactionOp } from 'zookeeper-client-ts';
import { CLOSE_MS, NO_SESSION, REPEATABLE, tryTransaction } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import { toBatches } from '../requests/batches.ts';
import { childrenOf } from '../requests/listing.ts';
import { pauseWhileOpen } from '../waiting/pause.ts';
import { marksFolderOf } from '../work/exactly-once.ts';
import { innerQueueError, isJobQueue, MARK_PREFIX } from '../work/queue-paths.ts';
import { bySequence, readListing } from './item/item-names.ts';
import { UnreadableItems } from './item/unreadable-items.ts';
import { idsPathOf } from './producer/unique-ids.ts';

const DELETES_MAX = 1_000;
/** A requeue moves an item past a list. The limit ends the call beside a producer that never pauses. */
const PASSES_MAX = 10;
const LOCKS_POLL_MS = 50;
/** The caller may be the body of a loop, which no async context shows. */
const OWN_WORK_MS = CLOSE_MS - 1_000;

interface DestroyedQueue {
  readonly path: string;
  /** What the names of its items begin with. */
  readonly prefix: string;
  readonly lockPath?: string;
  /** Releases the locks of the caller's own consumers, which may wait for this very call. */
  readonly releaseOwn?: () => void;
  /** The caller is one of the queue's callbacks, so it is no use to wait for its message. */
  readonly isInCallback?: boolean;
}

/** @throws RecipeStateError if a job queue has the path, another queue lies in this one's folders, or a lock stays */
export async function destroyItems(client: CuratorFramework, queue: DestroyedQueue): Promise<void> {
  const { path, prefix, lockPath } = queue;
  const unreadable = new UnreadableItems(client, path).folder;
  const siblings = [marksFolderOf(path), ...(lockPath === undefined ? [] : [unreadable, idsPathOf(path)])];
  await client.sync(path);
  if (await isJobQueue(client, path))
    throw new RecipeStateError(`${path} is a JobQueue: call its own destroy()`, { path });
  // Another `lockPath` may be shared with anything.
  const own = lockPath === `${path}-locks` ? [...siblings, lockPath] : siblings;
  await Promise.all(own.map((folder) => refuseInner(client, path, folder)));
  for (let pass = 1; pass <= PASSES_MAX; pass++) {
    const { items } = readListing(await childrenOf(client, path), { ...bySequence, prefix });
    if (items.length === 0) break;
    await deleteChildren(
      client,
      path,
      items.map(({ name }) => name),
    );
  }
  if (lockPath !== undefined) {
    await untilUnlocked(client, queue, lockPath);
    await deleteChildren(client, unreadable, await childrenOf(client, unreadable));
    await deleteMarks(client, lockPath);
  }
  await deleteMarks(client, path);
  await Promise.all([path, lockPath, ...siblings].map((folder) => folder && deleteFolder(client, folder)));
}

/** No lock can be added, because the items are gone. */
async function untilUnlocked(
  client: CuratorFramework,
  { path, prefix, releaseOwn, isInCallback }: DestroyedQueue,
  lockPath: string,
): Promise<void> {
  const begunAt = client.clock.now();
  const releasesAfterMs = isInCallback ? [0, OWN_WORK_MS] : [OWN_WORK_MS];
  for (;;) {
    const held = (await childrenOf(client, lockPath)).find((name) => name.startsWith(prefix));
    if (held === undefined) return;
    const problem = `the queue ${path} is emptied, but stays, because a consumer still holds ${held}`;
    const waitedMs = client.clock.now() - begunAt;
    if (waitedMs >= (releasesAfterMs[0] ?? Number.POSITIVE_INFINITY)) {
      releasesAfterMs.shift();
      releaseOwn?.();
    } else if (waitedMs >= CLOSE_MS)
      throw new RecipeStateError(`${problem}: close its consumers, and call destroy() again`, { path });
    await pauseWhileOpen(client, LOCKS_POLL_MS);
  }
}

/** The queue's own znodes there are ephemeral, or have neither data nor children. */
async function refuseInner(client: CuratorFramework, path: string, folder: string): Promise<void> {
  if (await isJobQueue(client, folder)) throw innerQueueError(path, folder);
  const checks = (await childrenOf(client, folder)).map(async (name) => {
    const child = joinPath(folder, name);
    const stat = await client.checkExists(child);
    if (stat?.ephemeralOwner !== NO_SESSION || stat.dataLength + stat.numChildren === 0) return;
    throw innerQueueError(path, stat.numChildren > 0 ? child : folder);
  });
  await Promise.all(checks);
}

async function deleteMarks(client: CuratorFramework, folder: string): Promise<void> {
  const isMark = (name: string) => new RegExp(`^${MARK_PREFIX}[\\da-f-]{36}$`).test(name);
  await deleteChildren(client, folder, (await childrenOf(client, folder)).filter(isMark));
}

async function deleteChildren(client: CuratorFramework, folder: string, names: Iterable<string>): Promise<void> {
  const deletes = [...names].map((name): TransactionOp => ({ kind: 'delete', path: joinPath(folder, name) }));
  for (const batch of toBatches(client, deletes, { opsOf: (op) => [op], countMax: DELETES_MAX })) {
    const outcome = await tryTransaction(client, batch);
    if (outcome.kind === 'applied') continue;
    if (outcome.code !== 'NO_NODE') throw outcome.error;
    // A consumer has taken one of them.
    await Promise.all(batch.map(({ path }) => client.delete(path, { quietly: true, ...REPEATABLE })));
  }
}

async function deleteFolder(client: CuratorFramework, path: string): Promise<void> {
  const stat = await client.checkExists(path);
  if (stat === undefined || stat.dataLength + stat.numChildren > 0 || path === '/') return;
  const { op } = client;
  // The write tells running consumers that this is no sweep (`consumer/restore-path.ts`).
  const outcome = await tryTransaction(client, [op.setData(path, '', { compressed: false }), op.delete(path)]);
  if (outcome.kind === 'refused' && !hasCode(outcome.error, 'NO_NODE', 'NOT_EMPTY')) throw outcome.error;
}
