/**
 * A recipe may find its znode made already, as the parent of another recipe's znodes. Such a parent is a container, which
 * the servers delete with its last child. Ours also delete an empty one that gets no child for five minutes. What the recipe
 * stores there must stay all the same.
 *
 * | the servers | a value | an empty value | a barrier |
 * | --- | --- | --- | --- |
 * | all ours | its data keeps the znode | the ACL is set again | the ACL is set again |
 * | others | an anchor | an anchor | refused |
 *
 *     <path>/_c_ffffffff-ffff-ffff-ffff-ffffffffffff-write     the anchor: persistent, empty
 *
 * The anchor looks like the mark of a write, so caches and streams of all versions leave it out. A barrier can have none,
 * because Curator opens it with a plain delete. Nor may we write to it: that would use up the watch of kazoo's waiters.
 *
 * What must always hold: the znode is kept before the value is written. Each step may be applied twice.
 */
import { type CuratorFramework, hasCode, joinPath, NoAuthError, type Stat } from 'zookeeper-client-ts';
import { NO_SESSION, REPEATABLE } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import { askServer, knownServers } from './ask-server.ts';

export const ANCHOR = '_c_ffffffff-ffff-ffff-ffff-ffffffffffff-write';

interface ValueWrite {
  readonly data: Uint8Array;
  /** The znode's stat, if the caller has read it. */
  readonly stat?: Stat | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Call it before a write. It sends nothing in the usual case. Resolves to false if it has found the znode missing: a write
 * might then meet a new container.
 * @throws NoAuthError
 */
export async function keepValue(client: CuratorFramework, path: string, write: ValueWrite): Promise<boolean> {
  const { data, stat: given, signal } = write;
  if (data.length > 0 && (given === undefined ? knownServers(client) === 'keeping' : !isBlank(given))) return true;
  const [stat, answer] = await Promise.all([given ?? statOf(client, path, signal), askServer(client, path, signal)]);
  if (stat === undefined) return false;
  if (!(answer?.isContainer ?? isBlank(stat))) return true;
  if (answer?.keepsContainers && (data.length > 0 || (await setAclAgain(client, path, signal)))) return true;
  try {
    await client.create(joinPath(path, ANCHOR), { data: '', compressed: false, signal, ...REPEATABLE });
    return true;
  } catch (cause) {
    if (hasCode(cause, 'NODE_EXISTS', 'NO_NODE')) return hasCode(cause, 'NODE_EXISTS');
    if (!hasCode(cause, 'NO_AUTH')) throw cause;
    // This client can't give it a child. Without one so far, it stays on Apache's servers, and on ours if it has data.
    if (!hasHadChildren(stat) && (answer === undefined || data.length > 0)) return true;
    const problem = `${path} may be a container, which the servers would delete with its value`;
    const remedy = 'grant CREATE there, so that a child can keep it, or create the znode with its first value';
    throw new NoAuthError(`${problem}: ${remedy}`, { path, cause });
  }
}

/**
 * Call it for a znode whose data a recipe takes as its value without a write. It acts only if the server says that this is
 * a container: a reader must not leave an anchor on a guess.
 */
export async function keepFound(
  client: CuratorFramework,
  path: string,
  stat: Stat,
  signal: AbortSignal,
): Promise<void> {
  if (!isBlank(stat) || !(await askServer(client, path, signal))?.isContainer) return;
  await keepValue(client, path, { data: new Uint8Array(), stat, signal }).catch((error: unknown) => {
    // A client may be meant to read only.
    if (!hasCode(error, 'NO_AUTH')) throw error;
  });
}

/** Call it for a barrier's znode that exists. Resolves to false if it is gone by now. @throws RecipeStateError */
export async function keepFlag(client: CuratorFramework, path: string, signal: AbortSignal): Promise<boolean> {
  const answer = await askServer(client, path, signal);
  const isKept = answer?.isContainer && answer.keepsContainers && (await setAclAgain(client, path, signal));
  const stat = await statOf(client, path, signal);
  if (stat === undefined) return false;
  // Another client's barrier may be blank too, but as a rule it has had no children.
  if (isKept || !(answer?.isContainer ?? (isBlank(stat) && hasHadChildren(stat)))) return true;
  const problem = `${path} is the parent of other znodes, so the servers may delete it with the last one`;
  throw new RecipeStateError(`${problem}: give the barrier a path of its own`, { path });
}

/**
 * Call it for a znode that a recipe has created without data. On Apache's servers it looks like a parent until somebody
 * has written to it, and would get a needless anchor.
 */
export async function markAsValue(client: CuratorFramework, path: string, signal: AbortSignal): Promise<void> {
  if ((await askServer(client, path, signal)) !== undefined) return;
  await client.setData(path, '', { version: 0, signal, ...REPEATABLE }).catch((error: unknown) => {
    if (!hasCode(error, 'BAD_VERSION', 'NO_NODE', 'NO_AUTH')) throw error;
  });
}

/** A client may be allowed to write a znode that it may not read. */
type Found = Stat | 'unreadable';

/** Whether it looks like a parent that nobody has written to. */
const isBlank = (stat: Found): boolean =>
  stat !== 'unreadable' && stat.dataLength === 0 && stat.version === 0 && stat.ephemeralOwner === NO_SESSION;

const hasHadChildren = (stat: Found): boolean => stat === 'unreadable' || stat.cversion !== 0;

const statOf = (client: CuratorFramework, path: string, signal: AbortSignal | undefined): Promise<Found | undefined> =>
  client.checkExists(path, { signal }).catch((error: unknown) => {
    if (!hasCode(error, 'NO_AUTH')) throw error;
    return 'unreadable';
  });

/** It fires no watch. Resolves to false if the client may not. */
async function setAclAgain(client: CuratorFramework, path: string, signal: AbortSignal | undefined): Promise<boolean> {
  try {
    const { acl, stat } = await client.getACL(path, { signal });
    if (stat.aversion === 0) await client.setACL(path, acl, { version: 0, signal, ...REPEATABLE });
    return true;
  } catch (error) {
    if (hasCode(error, 'NO_AUTH')) return false;
    // Anybody's change of the ACL keeps it. The caller finds out for itself that the znode is gone.
    if (hasCode(error, 'BAD_VERSION', 'NO_NODE')) return true;
    throw error;
  }
}
