import {
  type CreateMode,
  ErrorCode,
  hasTtl,
  isCreateMode,
  isEphemeral,
  isSequential,
  type JuteWriter,
  OpCode,
  Permission,
  sequenceSuffix,
} from 'zookeeper-protocol-ts';
import { writeAcl } from '../tree/acl-codec.ts';
import { CONTAINER_OWNER, NO_OWNER, TTL_MS_MAX, ttlOwner } from '../tree/owner.ts';
import { expandAcl, validAcl } from '../tree/permissions.ts';
import { isMemberList, mayDo, type Outlook, type Prepared, passesQuotaGuard, principalOf } from './outlook.ts';
import { changed, created, isEphemeralOutlook } from './outstanding-changes.ts';
import type { Request } from './request.ts';
import type { WriteFields } from './write-fields.ts';

/** The operations that create a znode; they differ in what the flags may be, and in the transaction. */
export type CreateOpCode =
  typeof OpCode.create | typeof OpCode.create2 | typeof OpCode.createContainer | typeof OpCode.createTTL;

/** Prepares any kind of create. The order of checks decides the error code, and follows Apache ZooKeeper. */
export function prepareCreate(
  request: Request,
  type: CreateOpCode,
  create: WriteFields,
  outlook: Outlook,
  txn: JuteWriter,
): Prepared {
  const { changes, quotas, rules, isOpen } = outlook;
  const { flags, data, ttlMs } = create;
  if (!isCreateMode(flags)) return { refused: ErrorCode.BAD_ARGUMENTS };
  if (hasTtl(flags) && !rules.extendedTypesEnabled) return { refused: ErrorCode.UNIMPLEMENTED };
  if (!isTtlValid(flags, ttlMs)) return { refused: ErrorCode.BAD_ARGUMENTS };
  if (!isOpen(request.sessionId)) return { refused: ErrorCode.SESSION_EXPIRED };
  if (create.path.lastSlash < 0 || create.path.hasNul) return { refused: ErrorCode.BAD_ARGUMENTS };
  const valid = validAcl(create.acl, principalOf(request).identities, principalOf(request).aclSettings);
  if (valid === undefined) return { refused: ErrorCode.INVALID_ACL };
  const parent = changes.get(create.path.parent());
  if (parent === undefined) return { refused: ErrorCode.NO_NODE };
  if (!mayDo(request, parent, Permission.CREATE, changes)) return { refused: ErrorCode.NO_AUTH };
  if (isMemberList(parent.path, outlook)) return { refused: ErrorCode.BAD_ARGUMENTS };
  const path = isSequential(flags) ? create.path.withSuffix(sequenceSuffix(parent.cversion)) : create.path;
  if (!path.isValid) return { refused: ErrorCode.BAD_ARGUMENTS };
  if (!passesQuotaGuard(request, path, Permission.CREATE, changes)) return { refused: ErrorCode.NO_AUTH };
  if (changes.get(path) !== undefined) return { refused: ErrorCode.NODE_EXISTS };
  if (isEphemeralOutlook(parent)) return { refused: ErrorCode.NO_CHILDREN_FOR_EPHEMERALS };
  const bytes = data.length;
  if (!quotas.isEmpty) {
    const added = { bytes, count: 1 };
    const verdict = quotas.check(path.toString(), added, { enforced: rules.enforceQuota, pending: changes.usage });
    if (verdict !== ErrorCode.OK) return { refused: verdict };
  }

  const acl = expandAcl(valid, principalOf(request).identities);
  const parentCversion = (parent.cversion + 1) | 0;
  const ephemeral = isEphemeral(flags) && type !== OpCode.createContainer;
  changes.put(changed(parent, { cversion: parentCversion, numChildren: parent.numChildren + 1 }));
  changes.replace(
    undefined,
    created(path, { owner: ownerOf(request, type, ephemeral, ttlMs), acl, dataLength: bytes }),
  );
  path.range.write(txn);
  data.write(txn);
  writeAcl(txn, acl);
  if (type === OpCode.create || type === OpCode.create2) txn.writeBool(ephemeral);
  txn.writeInt(parentCversion);
  if (ttlMs !== undefined) txn.writeLongFromNumber(ttlMs);
  return type;
}

/** The two TTL modes require createTTL and a valid TTL. Other modes must not have a TTL. */
const isTtlValid = (mode: CreateMode, ttlMs: number | undefined): boolean =>
  hasTtl(mode) ? ttlMs !== undefined && ttlMs > 0 && ttlMs <= TTL_MS_MAX : ttlMs === undefined;

/**
 * Returns the raw owner field. As in Apache ZooKeeper, the operation decides, not the mode. createContainer makes a
 * container for any mode without a TTL. The container flag with another operation makes an ordinary znode.
 */
function ownerOf(request: Request, type: CreateOpCode, ephemeral: boolean, ttlMs: number | undefined): bigint {
  if (type === OpCode.createContainer) return CONTAINER_OWNER;
  if (ttlMs !== undefined) return ttlOwner(ttlMs);
  return ephemeral ? request.sessionId : NO_OWNER;
}
