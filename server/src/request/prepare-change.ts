import {
  type CheckVersionRequest,
  ErrorCode,
  type JuteWriter,
  OpCode,
  Permission,
  pathProblem,
  type SetAclRequest,
  type TxnBody,
} from 'zookeeper-protocol-ts';
import { expandAcl, validAcl } from '../tree/permissions.ts';
import { ZnodePath } from '../tree/znode-path.ts';
import { ANY_VERSION, isMemberList, mayDo, type Outlook, type Prepared, principalOf, type Refusal } from './outlook.ts';
import { changed } from './outstanding-changes.ts';
import type { Request } from './request.ts';
import type { WriteFields } from './write-fields.ts';

/** Prepares writes to an existing znode. The order of checks decides the error code, and follows Apache ZooKeeper. */

export function prepareSetData(
  request: Request,
  { path, data, version }: WriteFields,
  outlook: Outlook,
  txn: JuteWriter,
): Prepared {
  const { changes, quotas, rules, isOpen } = outlook;
  if (!isOpen(request.sessionId)) return { refused: ErrorCode.SESSION_EXPIRED };
  if (!path.isValid) return { refused: ErrorCode.BAD_ARGUMENTS };
  const node = changes.get(path);
  if (node === undefined) return { refused: ErrorCode.NO_NODE };
  if (!mayDo(request, node, Permission.WRITE, changes)) return { refused: ErrorCode.NO_AUTH };
  if (isMemberList(path, outlook)) return { refused: ErrorCode.BAD_ARGUMENTS };
  const dataLength = data.length;
  if (!quotas.isEmpty) {
    const added = { bytes: dataLength - node.dataLength, count: 0 };
    const verdict = quotas.check(path.toString(), added, { enforced: rules.enforceQuota, pending: changes.usage });
    if (verdict !== ErrorCode.OK) return { refused: verdict };
  }
  if (version !== ANY_VERSION && version !== node.version) return { refused: ErrorCode.BAD_VERSION };
  const next = (node.version + 1) | 0;
  changes.replace(node, changed(node, { version: next, dataLength }));
  path.range.write(txn);
  data.write(txn);
  txn.writeInt(next);
  return OpCode.setData;
}

/** Checks the ACL version, which is separate from the data version. */
export function prepareSetAcl(
  request: Request,
  { path, acl, version }: SetAclRequest,
  { changes, isOpen }: Outlook,
): TxnBody | Refusal {
  if (!isOpen(request.sessionId)) return { refused: ErrorCode.SESSION_EXPIRED };
  if (pathProblem(path) !== undefined) return { refused: ErrorCode.BAD_ARGUMENTS };
  const valid = validAcl(acl, principalOf(request).identities, principalOf(request).aclSettings);
  if (valid === undefined) return { refused: ErrorCode.INVALID_ACL };
  const node = changes.get(ZnodePath.of(path));
  if (node === undefined) return { refused: ErrorCode.NO_NODE };
  if (!mayDo(request, node, Permission.ADMIN, changes)) return { refused: ErrorCode.NO_AUTH };
  if (version !== ANY_VERSION && version !== node.aversion) return { refused: ErrorCode.BAD_VERSION };
  const fixed = expandAcl(valid, principalOf(request).identities);
  const next = (node.aversion + 1) | 0;
  changes.replace(node, changed(node, { acl: fixed, aversion: next }));
  return { type: OpCode.setACL, path, acl: fixed, version: next };
}

/**
 * Changes nothing: in a multi it makes the rest depend on a version.
 */
export function prepareCheck(
  request: Request,
  { path, version }: CheckVersionRequest,
  { changes, isOpen }: Outlook,
): TxnBody | Refusal {
  if (!isOpen(request.sessionId)) return { refused: ErrorCode.SESSION_EXPIRED };
  if (pathProblem(path) !== undefined) return { refused: ErrorCode.BAD_ARGUMENTS };
  const node = changes.get(ZnodePath.of(path));
  if (node === undefined) return { refused: ErrorCode.NO_NODE };
  if (!mayDo(request, node, Permission.READ, changes)) return { refused: ErrorCode.NO_AUTH };
  if (version !== ANY_VERSION && version !== node.version) return { refused: ErrorCode.BAD_VERSION };
  // Apache ZooKeeper logs the version plus one here, as for a write.
  return { type: OpCode.check, path, version: (node.version + 1) | 0 };
}
