import {
  type ErrorCode,
  type JuteWriter,
  Permission,
  type ReconfigRequest,
  type SessionId,
  type TxnBody,
  writeTxnBody,
} from 'zookeeper-protocol-ts';
import { CONFIG_PATH } from '../tree/data-tree.ts';
import { isAllowed, type Principal } from '../tree/permissions.ts';
import { type Quotas, quotaGuardOf } from '../tree/quota.ts';
import { ZnodePath } from '../tree/znode-path.ts';
import type { MemoryGuard } from './memory-guard.ts';
import type { OutstandingChanges, ZnodeOutlook } from './outstanding-changes.ts';
import type { Request } from './request.ts';

/** The state and rules that a write is validated against. */
export interface Outlook {
  readonly changes: OutstandingChanges;
  readonly quotas: Quotas;
  /** Undefined if no memory limit is known. */
  readonly memory?: MemoryGuard | undefined;
  readonly rules: WriteRules;
  /** A larger transaction is refused: see {@link TxnTooLargeError}. */
  readonly txnBytesMax: number;
  /** Whether a session may still write: known, and not about to be closed. */
  isOpen(session: SessionId): boolean;
  /** Checks a change of the members, and returns the new list. Undefined if the members can't change. */
  readonly reconfigure?: ((change: ReconfigRequest, sender: { isAllowed: boolean }) => string | Refusal) | undefined;
}

/** The settings that affect writes, named as in Apache ZooKeeper. */
export interface WriteRules {
  /** Whether there may be znodes with a time to live. */
  readonly extendedTypesEnabled: boolean;
  /** Whether writes that exceed a hard quota are rejected. */
  readonly enforceQuota: boolean;
  readonly reconfigEnabled: boolean;
}

/** A rejected write and its error code. Rejections are routine, so they are returned rather than thrown. */
export interface Refusal {
  readonly refused: ErrorCode;
}

/** The type of the transaction whose body was written, or a refusal, which writes nothing. */
export type Prepared = TxnBody['type'] | Refusal;

/** Writes a body that was prepared as an object, as the rarer ones are. */
export function written(body: TxnBody | Refusal, txn: JuteWriter): Prepared {
  if ('refused' in body) return body;
  writeTxnBody(txn, body);
  return body.type;
}

/** Recovery reads the members from this znode, so only a reconfiguration may change it. */
export const isMemberList = (path: ZnodePath, { reconfigure }: Outlook): boolean =>
  reconfigure !== undefined && path.isReserved && path.toString() === CONFIG_PATH;

/** A transaction would exceed `txnBytesMax`, because `auth` ACL entries expand to all identities of the client. */
export class TxnTooLargeError extends Error {
  override readonly name = 'TxnTooLargeError';
  override readonly message = 'the transaction has too many bytes';
}

/** The expected version that matches any version. */
export const ANY_VERSION = -1;

/** The principal of the server's own requests, which need no permission. */
const NOBODY: Principal = { identities: [], isSuperuser: false };

/** The principal whose permissions apply to a write. */
export const principalOf = (request: Request): Principal => request.origin ?? NOBODY;

/** Whether the sender has a permission on a znode, taking outstanding changes into account. */
export const mayDo = (request: Request, node: ZnodeOutlook, permission: number, changes: OutstandingChanges): boolean =>
  isAllowed(node.acl, permission, principalOf(request)) && passesQuotaGuard(request, node.path, permission, changes);

/** Reading the znodes of a quota needs READ on the limited znode; everything else needs ADMIN. Other paths pass. */
export function passesQuotaGuard(
  request: Request,
  path: ZnodePath,
  permission: number,
  changes: OutstandingChanges,
): boolean {
  if (!path.isReserved) return true;
  const guard = quotaGuardOf(path.toString(), { find: (at) => changes.get(ZnodePath.of(at)) });
  const needed = permission === Permission.READ ? Permission.READ : Permission.ADMIN;
  return guard === undefined || isAllowed(guard.acl, needed, principalOf(request));
}
