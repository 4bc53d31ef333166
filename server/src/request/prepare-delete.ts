import {
  ErrorCode,
  type JuteWriter,
  OpCode,
  Permission,
  parentOf,
  type SessionId,
  type TxnBody,
} from 'zookeeper-protocol-ts';
import { CONTAINER_OWNER, ttlOf } from '../tree/owner.ts';
import { isKeptContainer } from '../tree/sweep.ts';
import { ZnodePath } from '../tree/znode-path.ts';
import { ANY_VERSION, mayDo, type Outlook, type Prepared, passesQuotaGuard, type Refusal } from './outlook.ts';
import { changed, type OutstandingChanges, type ZnodeOutlook } from './outstanding-changes.ts';
import type { Request } from './request.ts';
import type { WriteFields } from './write-fields.ts';

/** Znodes that are part of every tree. */
const PERMANENT = ['/', '/zookeeper', '/zookeeper/quota', '/zookeeper/config'].map(ZnodePath.of);

const isPermanent = (path: ZnodePath): boolean => PERMANENT.some(({ range }) => range.equals(path.range));

/** Prepares a client's delete. It checks the parent's ACL before revealing anything about the znode. */
export function prepareDelete(
  request: Request,
  { path, version }: WriteFields,
  { changes, isOpen }: Outlook,
  txn: JuteWriter,
): Prepared {
  if (!isOpen(request.sessionId)) return { refused: ErrorCode.SESSION_EXPIRED };
  if (path.lastSlash < 0 || path.hasNul || isPermanent(path)) return { refused: ErrorCode.BAD_ARGUMENTS };
  const parent = changes.get(path.parent());
  if (parent === undefined) return { refused: ErrorCode.NO_NODE };
  if (!mayDo(request, parent, Permission.DELETE, changes)) return { refused: ErrorCode.NO_AUTH };
  const node = changes.get(path);
  if (node === undefined) return { refused: ErrorCode.NO_NODE };
  if (!passesQuotaGuard(request, path, Permission.DELETE, changes)) return { refused: ErrorCode.NO_AUTH };
  if (version !== ANY_VERSION && version !== node.version) return { refused: ErrorCode.BAD_VERSION };
  if (node.numChildren > 0) return { refused: ErrorCode.NOT_EMPTY };
  putDeleted(parent, node, changes);
  path.range.write(txn);
  return OpCode.delete;
}

/** Prepares the server's own delete. The znode must still be a TTL znode or a container that is not kept, without children. */
export function prepareDeleteContainer(path: string, { changes }: Outlook): TxnBody | Refusal {
  const node = changes.get(ZnodePath.of(path));
  const parent = changes.get(ZnodePath.of(parentOf(path)));
  if (node === undefined || parent === undefined) return { refused: ErrorCode.NO_NODE };
  if (node.owner !== CONTAINER_OWNER && ttlOf(node.owner) === undefined) return { refused: ErrorCode.BAD_ARGUMENTS };
  if (node.numChildren > 0) return { refused: ErrorCode.NOT_EMPTY };
  if (node.owner === CONTAINER_OWNER && isKeptContainer(node.version, node.aversion, node.dataLength))
    return { refused: ErrorCode.BAD_VERSION };
  putDeleted(parent, node, changes);
  const withParent = node.owner !== CONTAINER_OWNER && isTouchOf(parent, path);
  return withParent ? prepareTtlNodeEnd(path, changes) : { type: OpCode.deleteContainer, path };
}

/**
 * Curator's `PersistentTtlNode` may be a container with the one TTL child `touch`. It relies on the sweep also after it has
 * changed its data, so that data expires with the child.
 */
const isTouchOf = ({ owner, numChildren, version, aversion, dataLength }: ZnodeOutlook, path: string): boolean =>
  owner === CONTAINER_OWNER &&
  numChildren === 1 &&
  aversion === 0 &&
  isKeptContainer(version, aversion, dataLength) &&
  path.endsWith('/touch');

function prepareTtlNodeEnd(touch: string, changes: OutstandingChanges): TxnBody {
  const paths = [touch, parentOf(touch)];
  putAllDeleted(paths.slice(1), changes);
  return { type: OpCode.multi, txns: paths.map((path) => ({ type: OpCode.delete, path })) };
}

/** Prepares closeSession, listing all ephemerals that the session will own by then. */
export function prepareCloseSession(sessionId: SessionId, { changes }: Outlook): TxnBody {
  const paths = changes.ephemeralsOf(sessionId);
  putAllDeleted(paths, changes);
  return { type: OpCode.closeSession, paths };
}

/** Deletes ephemerals of a session that is about to end: see `session/session-end.ts`. */
export function prepareEphemeralsDelete(paths: readonly string[], { changes }: Pick<Outlook, 'changes'>): TxnBody {
  putAllDeleted(paths, changes);
  return { type: OpCode.multi, txns: paths.map((path) => ({ type: OpCode.delete, path })) };
}

function putAllDeleted(paths: readonly string[], changes: OutstandingChanges): void {
  for (const path of paths) {
    const node = changes.get(ZnodePath.of(path));
    const parent = changes.get(ZnodePath.of(parentOf(path)));
    if (node !== undefined && parent !== undefined) putDeleted(parent, node, changes);
  }
}

export function putDeleted(parent: ZnodeOutlook, node: ZnodeOutlook, changes: OutstandingChanges): void {
  changes.put(changed(parent, { numChildren: parent.numChildren - 1 }));
  changes.replace(node, changed(node, { exists: false }));
}
