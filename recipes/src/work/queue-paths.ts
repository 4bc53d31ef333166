/** Creates the paths of queues, and keeps them out of the folders of job queues. */
import { type CuratorFramework, hasCode, joinPath, nameOf, parentOf } from 'zookeeper-client-ts';
import { REPEATABLE } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import { childrenOf } from '../requests/listing.ts';

/** Consumers of all versions ignore a child of the queue that has this prefix. */
export const MARK_PREFIX = 'producer-';

const JOB_FOLDERS = /^(jobs|running|keys|workers|waiting|delayed|blocked|done|failed|layout-[23])$/;
const INNER_JOB_FOLDERS =
  /\/((waiting|delayed|blocked|done|failed)\/\d+|layout-2\/(settings|rate|slots|seats|schedules|cancels)|layout-3\/[a-z]+(\/\d+)?)$/;
const OTHER_JOB_CHILDREN = /^(active|lookout|repair|intake-\d+|producer-[\da-f-]{36})$/;

/** The name of an item of Curator's queues. */
export const ITEM_NAME = /^(queue|qn)-.*\d{9}$/;

/** Whether a job queue owns its child of this name (`jobs/store/layout.ts`). */
export const isOfJobQueue = (name: string): boolean => JOB_FOLDERS.test(name) || OTHER_JOB_CHILDREN.test(name);

/**
 * Creates the path if it is missing: persistent as Curator does, or as a container if `keepPaths` is false. New parents
 * are always containers.
 * @throws RecipeStateError as {@link refuseInnerQueue}
 */
export async function createQueuePath(
  client: CuratorFramework,
  path: string,
  keepPaths: boolean | undefined,
  signal?: AbortSignal,
): Promise<void> {
  // An existing path needs no right to create.
  if ((await client.checkExists(path, { signal })) !== undefined) return;
  await refuseInnerQueue(client, path, signal);
  if (keepPaths === false) return await createTemporary(client, path);
  await client
    .create(path, { data: '', compressed: false, containers: true, signal, ...REPEATABLE })
    .catch((error: unknown) => {
      if (!hasCode(error, 'NODE_EXISTS')) throw error;
    });
}

/** {@link createQueuePath} for a caller that stores an item at once. So a temporary queue needs no other child. */
export async function createPathForItem(
  client: CuratorFramework,
  path: string,
  keepPaths: boolean | undefined,
): Promise<void> {
  if (keepPaths !== false) return await createQueuePath(client, path, keepPaths);
  await refuseInnerQueue(client, path);
  await client.createContainers(path);
}

/**
 * Apache's server deletes only a container that has had a child, and ours deletes any other only after five minutes. So this
 * one gets a child for the length of a transaction.
 */
async function createTemporary(client: CuratorFramework, path: string): Promise<void> {
  const { op } = client;
  const child = joinPath(path, MARK_PREFIX);
  // No signal may stop it between the two steps.
  await client.createContainers(path);
  await client
    .transaction([op.create(child, { data: '', compressed: false }), op.delete(child)], REPEATABLE)
    .catch((error: unknown) => {
      // At worst, an empty znode stays.
      if (!hasCode(error, 'NO_NODE', 'NO_AUTH', 'QUOTA_EXCEEDED', 'SCHEMA_VIOLATION')) throw error;
    });
}

/** Whether the znode is the head of a job queue. False if this client may not read it. */
export async function isJobQueue(client: CuratorFramework, path: string, signal?: AbortSignal): Promise<boolean> {
  try {
    return (await client.getData(path, { signal, decompressed: false })).data.indexOf('{"jobQueue":') === 0;
  } catch (error) {
    if (hasCode(error, 'NO_NODE', 'NO_AUTH')) return false;
    throw error;
  }
}

/**
 * For a queue that is about to be created. Most paths cost no request.
 * @throws RecipeStateError if the path lies in the own folders of a job queue
 */
export async function refuseInnerQueue(client: CuratorFramework, path: string, signal?: AbortSignal): Promise<void> {
  for (let folder = path; folder !== '/'; folder = parentOf(folder)) {
    const outer = parentOf(folder);
    if (!isOfJobQueue(nameOf(folder)) || !(await isJobQueue(client, outer, signal))) continue;
    const problem = `${path} can't be a queue, because ${folder} belongs to the job queue ${outer}`;
    throw new RecipeStateError(`${problem}: choose a path outside ${folder}`, { path });
  }
}

/** Whether a job queue would have created this path, so that {@link createQueuePath} is never asked for it. */
export const mayBeJobFolder = (path: string): boolean => JOB_FOLDERS.test(nameOf(path)) || INNER_JOB_FOLDERS.test(path);

/**
 * For the first use of one of Curator's queues. One that has items there goes on working.
 * @throws RecipeStateError if the path is itself a folder of a job queue
 */
export async function refuseJobFolder(client: CuratorFramework, path: string, signal?: AbortSignal): Promise<void> {
  if (!mayBeJobFolder(path)) return;
  await refuseInnerQueue(client, path, signal).catch(async (error: unknown) => {
    if (!(error instanceof RecipeStateError)) throw error;
    if (!(await childrenOf(client, path)).some((name) => ITEM_NAME.test(name))) throw error;
  });
}

export const innerQueueError = (path: string, inner: string): RecipeStateError =>
  new RecipeStateError(
    `the queue ${path} was not destroyed, because the queue ${inner} lies in its folders: destroy that one first`,
    { path },
  );
