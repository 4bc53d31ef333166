/**
 * A write that applies only if the znode is unchanged, and whose outcome is known even after a lost reply. Atomic
 * values, shared values and models use it.
 *
 * A version alone is not enough. After a lost reply the client resends the write, which then conflicts with its own
 * first attempt. A client that blames another writer adds twice, as Curator's `DistributedAtomicLong` does. Finding our
 * data at the next version proves nothing: another client may have written the same data. So the transaction of each
 * write also creates a uniquely named mark:
 *
 *     <path>/_c_<uuid>-write      ephemeral, empty; deleted as soon as the outcome is known
 *
 * Nor does a version identify a znode: one that is deleted and made anew counts from 0 again, and no transaction can check
 * a zxid. So a writer first pins the znode with another mark, which prevents its deletion, and then compares the zxid. The
 * transaction deletes the pin, and fails without it.
 *
 * The writer needs permission to create and delete children of the znode. The znode cannot be deleted during a write.
 * An ephemeral znode can have no mark. It is written by its version alone, and a lost reply may leave the outcome unknown.
 *
 * A write that gives way also creates and deletes the gate of `right-of-way.ts` in its transaction. That fails while
 * another writer has the right of way, and costs no request.
 *
 * What must always hold: however often the transaction arrives in one session, it is applied once at most. If it is
 * refused because of the mark, it was applied before. The outcome is unknown only if the retry policy ends before a
 * reply, or the session ends and takes the mark with it. Even then, the version prevents a second write.
 */

import {
  ConnectionLossError,
  type CuratorFramework,
  hasCode,
  isRetryable,
  isZooKeeperError,
  joinPath,
  parentOf,
  type Stat,
  type TransactionOp,
  ZooKeeperError,
  type Zxid,
} from 'zookeeper-client-ts';
import {
  ANY_VERSION,
  FATE,
  internalsOf,
  newFate,
  REPEATABLE,
  randomUuid,
  shareClasses,
} from 'zookeeper-client-ts/internal';
import { keepValue } from '../container/keep-znode.ts';
import { deleteNowOrLater } from '../ownership/delete-now-or-later.ts';
import { GateClosed } from './contest.ts';
import { isEphemeral, MARK, writerQueueOf } from './writer-queue.ts';

export interface ConditionalWrite {
  readonly data: Uint8Array;
  /** The version that was read. Undefined if the znode was missing and must be created. */
  readonly version: number | undefined;
  /** The mzxid that was read. Without it, another znode with the same version counts as unchanged. */
  readonly zxid?: Zxid | undefined;
  /** Aborting rejects with its reason. A write that was sent may still be applied. */
  readonly signal?: AbortSignal | undefined;
  /** @internal The stat that was read. It saves a request if the znode is ephemeral. */
  readonly stat?: Stat | undefined;
  /** @internal Whether to throw `GateClosed` while another writer has the right of way. */
  readonly givesWay?: boolean | undefined;
}

/**
 * The znode's version has wrapped to −1, which means "any version", so a conditional write is impossible. One
 * unconditional write moves the version past −1.
 */
export class IllegalTrySetVersionError extends ZooKeeperError {
  override readonly name = 'IllegalTrySetVersionError';
  override readonly code = 'ILLEGAL_TRY_SET_VERSION';
}

shareClasses({ IllegalTrySetVersionError });

/** @throws IllegalTrySetVersionError */
export function assertConditional(path: string, version: number | undefined): void {
  if (version !== ANY_VERSION) return;
  throw new IllegalTrySetVersionError(`a write can't depend on version ${ANY_VERSION}, which stands for any: ${path}`, {
    path,
  });
}

/** A missing chroot stays missing, however often the parents are created. */
const CREATE_ATTEMPTS = 10;

/**
 * Returns true if the write was applied, and false if the znode was changed, created or deleted first. Call it right
 * after reading the znode. Version −1 matches any version.
 * @throws ConnectionLossError if the outcome is unknown; other server errors, after which nothing was written
 */
export async function writeIfUnchanged(
  client: CuratorFramework,
  path: string,
  write: ConditionalWrite,
): Promise<boolean> {
  if (isEphemeral(write.stat)) return writeUnmarked(client, path, write);
  const mayFill = write.version !== undefined && (write.version <= 0 || write.data.length === 0);
  if (mayFill && !(await keepValue(client, path, write))) return false;
  try {
    return await writeMarked(client, path, write);
  } catch (error) {
    if (write.version === undefined || !hasCode(error, 'NO_CHILDREN_FOR_EPHEMERALS')) throw error;
    return writeUnmarked(client, path, write);
  }
}

async function writeUnmarked(client: CuratorFramework, path: string, write: ConditionalWrite): Promise<boolean> {
  const { data, version, zxid, signal, stat, givesWay } = write;
  if (givesWay && isEphemeral(stat) && (await isClosed(client, writerQueueOf(path, stat).gate, signal)))
    throw new GateClosed();
  if (zxid !== undefined && (await client.checkExists(path, { signal }))?.mzxid !== zxid) return false;
  const fate = newFate();
  try {
    await client.setData(path, data, { version, signal, [FATE]: fate });
    return true;
  } catch (cause) {
    if (!hasChanged(cause)) throw cause;
    if (!fate.wasResent) return false;
    throw new ConnectionLossError(`a reply was lost, so it is unknown whether ${path} was written`, { path, cause });
  }
}

/** A gate that the client may not see does not stop it. */
async function isClosed(client: CuratorFramework, gate: string, signal: AbortSignal | undefined): Promise<boolean> {
  try {
    return (await client.checkExists(gate, { signal })) !== undefined;
  } catch (error) {
    if (hasCode(error, 'NO_AUTH')) return false;
    throw error;
  }
}

async function writeMarked(client: CuratorFramework, path: string, write: ConditionalWrite): Promise<boolean> {
  const { zxid, signal } = write;
  if (zxid === undefined) return writeOnce(client, path, write, []);
  const pin = newMark(client, path);
  const { sessionId } = client;
  let isApplied = false;
  try {
    await client.create(pin, { ...MARK, signal, ...REPEATABLE }).catch((error: unknown) => {
      // The read notices a missing znode. An existing pin is from our own first attempt.
      if (!hasCode(error, 'NO_NODE', 'NODE_EXISTS')) throw error;
    });
    if ((await client.checkExists(path, { signal }))?.mzxid !== zxid) return false;
    isApplied = await writeOnce(client, path, write, [client.op.delete(pin)]);
  } finally {
    if (!isApplied) void cleanUp(client, pin);
  }
  // A pin that has gone with its session is no conflict with another writer.
  return isApplied || (client.sessionId !== sessionId && writeMarked(client, path, write));
}

const newMark = (client: CuratorFramework, path: string): string =>
  joinPath(path, `_c_${randomUuid(internalsOf(client).random)}-write`);

/** @param unpinning further operations of the transaction */
async function writeOnce(
  client: CuratorFramework,
  path: string,
  { data, version, signal, givesWay = false }: ConditionalWrite,
  unpinning: readonly TransactionOp[],
): Promise<boolean> {
  const mark = newMark(client, path);
  const marking = client.op.create(mark, MARK);
  const { sessionId } = client;
  const fate = newFate();
  const call = { signal, [FATE]: fate };
  const { gate } = writerQueueOf(path);
  let mayBeThere = true;
  let isGateClosed = false;
  try {
    if (await isApplied()) return true;
    // The mark expires with its session, so its absence proves nothing in a new session.
    if (fate.wasResent && client.sessionId !== sessionId) throw unknownOutcome(path);
    mayBeThere = false;
    if (isGateClosed) throw new GateClosed();
    return false;
  } catch (error) {
    // After any other failure the mark was not made, or goes with its session.
    mayBeThere &&= signal?.aborted === true || isRetryable(error) || !isZooKeeperError(error);
    throw error;
  } finally {
    // No need to wait: this client's later requests run after the deletion.
    if (mayBeThere) void cleanUp(client, mark);
  }

  /** A missing parent is no conflict with another writer: somebody has deleted it while it was empty. */
  async function create(): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await client.createContainers(parentOf(path), { signal });
        await client.transaction([client.op.create(path, { data }), marking], call);
        return;
      } catch (error) {
        if (!hasCode(error, 'NO_NODE') || attempt === CREATE_ATTEMPTS) throw error;
      }
    }
  }

  async function replace(passesGate: boolean): Promise<void> {
    const { op } = client;
    const passing = passesGate ? [op.create(gate, MARK), op.delete(gate)] : [];
    try {
      await client.transaction([...passing, marking, op.setData(path, data, { version }), ...unpinning], call);
    } catch (error) {
      if (!passesGate || !isZooKeeperError(error)) throw error;
      isGateClosed = error.operationCodes?.[0] === 'NODE_EXISTS';
      // The gate must not cost a writer its right to write.
      if (!hasCode(error, 'NO_AUTH', 'QUOTA_EXCEEDED', 'SCHEMA_VIOLATION')) throw error;
      await replace(false);
    }
  }

  async function isApplied(): Promise<boolean> {
    try {
      if (version === undefined) await create();
      else await replace(givesWay);
      return true;
    } catch (error) {
      if (!hasChanged(error) || (version === undefined && hasCode(error, 'NO_NODE'))) throw error;
      // Only an earlier attempt can have been applied, and then the server would have refused the mark, not the version.
      if (!fate.wasResent || hasCode(error, 'BAD_VERSION')) return false;
      // The server orders a refused transaction like any other, so this read sees all earlier writes.
      return (await client.checkExists(mark, { signal })) !== undefined;
    }
  }
}

/** A conflict with another writer, or with our own first attempt. */
const hasChanged = (error: unknown): boolean => hasCode(error, 'BAD_VERSION', 'NODE_EXISTS', 'NO_NODE');

const unknownOutcome = (path: string): ConnectionLossError =>
  new ConnectionLossError(`the session ended before it was known whether this was written: ${path}`, { path });

const cleanUp = (client: CuratorFramework, mark: string): Promise<void> =>
  deleteNowOrLater(client, mark).catch((error: unknown) => internalsOf(client).reportError(error));
