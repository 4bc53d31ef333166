/** `orSetData` and `idempotent`: a create that accepts an existing znode. It then has the owner, ACL and data that were asked for. */
import {
  type Acl,
  type CreateMode,
  ErrorCode,
  isEphemeral,
  NO_SESSION,
  OPEN_ACL,
  Permission,
  type Stat,
} from 'zookeeper-protocol-ts';
import { errorFromCode, hasCode, NodeExistsError } from '../errors/errors.ts';
import { CALLER, type Caller } from '../zookeeper/call.ts';
import { ANY_VERSION } from '../zookeeper/counters.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';

export interface WantedZnode {
  readonly mode: CreateMode;
  readonly data: Uint8Array;
  readonly acl: readonly Acl[];
  /** False if it is the ACL provider's. */
  readonly isAclGiven: boolean;
}

export const hasWantedOwner = (zk: ZooKeeper, { mode }: WantedZnode, { ephemeralOwner }: Stat): boolean =>
  ephemeralOwner === (isEphemeral(mode) ? zk.sessionId : NO_SESSION);

/**
 * Prepares a znode for the data of `orSetData`. Returns false if it has been deleted meanwhile.
 * @throws NodeExistsError if it has another owner; BadVersionError
 */
export async function prepareForData(
  zk: ZooKeeper,
  path: string,
  wanted: WantedZnode,
  { version, caller }: { version: number; caller: Caller | undefined },
): Promise<boolean> {
  let stat: Stat | undefined;
  try {
    stat = await zk.exists(path, { [CALLER]: caller });
  } catch (error) {
    // A client may have only the right to write.
    if (hasCode(error, 'NO_AUTH') && !wanted.isAclGiven && !isEphemeral(wanted.mode)) return true;
    throw error;
  }
  if (stat === undefined) return false;
  if (!hasWantedOwner(zk, wanted, stat)) throw otherOwner(zk, path, stat);
  if (version !== ANY_VERSION && version !== stat.version) throw errorFromCode(ErrorCode.BAD_VERSION, path);
  await applyAcl(zk, path, wanted, { caller, willWrite: true });
  return true;
}

function otherOwner(zk: ZooKeeper, path: string, { ephemeralOwner }: Stat): NodeExistsError {
  const problem =
    ephemeralOwner === NO_SESSION
      ? 'is not ephemeral, so it would outlast this session: delete it first'
      : ephemeralOwner === zk.sessionId
        ? "is ephemeral, so the data would end with this session: pass the mode 'EPHEMERAL', or delete it first"
        : 'is an ephemeral of another session, so the data would end with that: wait until it is gone, as a PersistentNode does';
  return new NodeExistsError(`orSetData does not write to ${path}, which ${problem}`, { path });
}

/**
 * Gives an existing znode the ACL of the call. The ACL provider's is only a default, and replaces only an ACL that allows
 * everybody more. Returns the new stat, if it has changed.
 */
export async function applyAcl(
  zk: ZooKeeper,
  path: string,
  { acl, isAclGiven }: WantedZnode,
  { caller, willWrite = false }: { caller: Caller | undefined; willWrite?: boolean },
): Promise<Stat | undefined> {
  if (!isAclGiven && rightsOfAll(acl) === rightsOfAll(OPEN_ACL)) return undefined;
  const { acl: stored } = await zk.getACL(path, { [CALLER]: caller });
  if (isAclGiven ? correspond(stored, acl, isSameId) : (rightsOfAll(stored) & ~rightsOfAll(acl)) === 0)
    return undefined;
  if (willWrite && !acl.some(({ perms }) => perms & Permission.WRITE))
    throw new NodeExistsError(`${path} exists, and its new ACL would let nobody write the data: delete it first`, {
      path,
    });
  try {
    return await zk.setACL(path, acl, { [CALLER]: caller });
  } catch (error) {
    if (hasCode(error, 'NO_AUTH') && correspond(stored, acl, mayBeSameId)) return undefined;
    throw error;
  }
}

const rightsOfAll = (acl: readonly Acl[]): number =>
  acl.reduce((rights, { perms, id }) => (id.scheme === 'world' ? rights | perms : rights), 0);

type Id = Acl['id'];

function correspond(
  stored: readonly Acl[],
  wanted: readonly Acl[],
  isSame: (stored: Id, wanted: Id) => boolean,
): boolean {
  const match = (has: Acl, wants: Acl) => has.perms === wants.perms && isSame(has.id, wants.id);
  return (
    stored.every((has) => wanted.some((wants) => match(has, wants))) &&
    wanted.every((wants) => stored.some((has) => match(has, wants)))
  );
}

const isSameId = (stored: Id, wanted: Id): boolean => stored.scheme === wanted.scheme && stored.id === wanted.id;

/** The server stores the client's identities for `auth`. It shows a digest only to those who may change the ACL. */
const mayBeSameId = (stored: Id, wanted: Id): boolean =>
  wanted.scheme === 'auth'
    ? stored.scheme !== 'world'
    : isSameId(stored, wanted.scheme === 'digest' ? { ...wanted, id: `${wanted.id}`.replace(/:.*/s, ':x') } : wanted);
