import {
  type DeleteRequest,
  ErrorCode,
  OpCode,
  Permission,
  parentOf,
  type SessionId,
  type TxnBody,
  type Zxid,
} from 'zookeeper-protocol-ts';
import { CONTAINER_OWNER, ttlOf } from '../tree/owner.ts';
import { ANY_VERSION, mayDo, type Outlook, passesQuotaGuard, type Refusal } from './outlook.ts';
import { changed, type OutstandingChanges, type ZnodeOutlook } from './outstanding-changes.ts';
import type { Request } from './request.ts';

/** Znodes that are part of every tree. */
const PERMANENT = new Set(['/', '/zookeeper', '/zookeeper/quota', '/zookeeper/config']);

/** Prepares a client's delete. It checks the parent's ACL before revealing anything about the znode. */
export function prepareDelete(
  request: Request,
  { path, version }: DeleteRequest,
  { zxid, changes, isOpen }: Outlook,
): TxnBody | Refusal {
  if (!isOpen(request.sessionId)) return { refused: ErrorCode.SESSION_EXPIRED };
  if (!path.includes('/') || path.includes('\0') || PERMANENT.has(path)) return { refused: ErrorCode.BAD_ARGUMENTS };
  const parent = changes.get(parentOf(path));
  if (parent === undefined) return { refused: ErrorCode.NO_NODE };
  if (!mayDo(request, parent, Permission.DELETE, changes)) return { refused: ErrorCode.NO_AUTH };
  const node = changes.get(path);
  if (node === undefined) return { refused: ErrorCode.NO_NODE };
  if (!passesQuotaGuard(request, path, Permission.DELETE, changes)) return { refused: ErrorCode.NO_AUTH };
  if (version !== ANY_VERSION && version !== node.version) return { refused: ErrorCode.BAD_VERSION };
  if (node.numChildren > 0) return { refused: ErrorCode.NOT_EMPTY };
  putDeleted(zxid, parent, node, changes);
  return { type: OpCode.delete, path };
}

/** Prepares the server's own delete. The znode must still be a container or TTL znode without children. */
export function prepareDeleteContainer(path: string, { zxid, changes }: Outlook): TxnBody | Refusal {
  const node = changes.get(path);
  const parent = changes.get(parentOf(path));
  if (node === undefined || parent === undefined) return { refused: ErrorCode.NO_NODE };
  if (node.owner !== CONTAINER_OWNER && ttlOf(node.owner) === undefined) return { refused: ErrorCode.BAD_ARGUMENTS };
  if (node.numChildren > 0) return { refused: ErrorCode.NOT_EMPTY };
  putDeleted(zxid, parent, node, changes);
  return { type: OpCode.deleteContainer, path };
}

/** Prepares closeSession, listing all ephemerals that the session will own by then. */
export function prepareCloseSession(sessionId: SessionId, { zxid, changes }: Outlook): TxnBody {
  const paths = changes.ephemeralsOf(sessionId);
  putEphemeralsDeleted(zxid, paths, changes);
  return { type: OpCode.closeSession, paths };
}

/** Deletes ephemerals of a session that is about to end: see `session/session-end.ts`. */
export function prepareEphemeralsDelete(
  paths: readonly string[],
  { zxid, changes }: Pick<Outlook, 'zxid' | 'changes'>,
): TxnBody {
  putEphemeralsDeleted(zxid, paths, changes);
  return { type: OpCode.multi, txns: paths.map((path) => ({ type: OpCode.delete, path })) };
}

function putEphemeralsDeleted(zxid: Zxid, paths: readonly string[], changes: OutstandingChanges): void {
  for (const path of paths) {
    const node = changes.get(path);
    const parent = changes.get(parentOf(path));
    if (node !== undefined && parent !== undefined) putDeleted(zxid, parent, node, changes);
  }
}

export function putDeleted(zxid: Zxid, parent: ZnodeOutlook, node: ZnodeOutlook, changes: OutstandingChanges): void {
  changes.put(zxid, changed(parent, { numChildren: parent.numChildren - 1 }));
  changes.put(zxid, changed(node, { exists: false }));
}
