import {
  type Acl,
  ErrorCode,
  isCreateMode,
  JuteReader,
  MarshallingError,
  type MultiOperation,
  OpCode,
  operations,
  type TxnBody,
} from 'zookeeper-protocol-ts';
import { type Outlook, type Refusal, TxnTooLargeError } from './outlook.ts';
import { prepareCheck, prepareSetAcl, prepareSetData } from './prepare-change.ts';
import { prepareCreate } from './prepare-create.ts';
import { prepareCloseSession, prepareDelete, prepareDeleteContainer } from './prepare-delete.ts';
import { prepareReconfig } from './prepare-reconfig.ts';
import type { Request } from './request.ts';

/**
 * Validates a write against the tree plus all outstanding changes, and turns it into a transaction. The order of checks
 * follows Apache ZooKeeper's `PrepRequestProcessor`. As there, a rejected write becomes an error transaction, which
 * takes a zxid and is logged.
 */
export function prepare(request: Request, outlook: Outlook): TxnBody {
  const mark = outlook.changes.mark();
  const outcome = prepareChecked(request, outlook);
  if (!('refused' in outcome)) return outcome;
  outlook.changes.rollBack(mark);
  return { type: OpCode.error, err: outcome.refused };
}

function prepareChecked(request: Request, outlook: Outlook): TxnBody | Refusal {
  const { type, body } = request;
  try {
    switch (type) {
      case OpCode.create:
      case OpCode.create2:
      case OpCode.createContainer:
        return prepareCreate(request, type, operations.create.request.read(body), outlook);
      case OpCode.createTTL:
        return prepareCreate(request, type, operations.createTTL.request.read(body), outlook);
      case OpCode.delete:
        return prepareDelete(request, operations.delete.request.read(body), outlook);
      case OpCode.deleteContainer:
        if (request.origin !== undefined) return refuseUnknown(request, outlook);
        return prepareDeleteContainer(body.readRequiredString('path'), outlook);
      case OpCode.setData:
        return prepareSetData(request, operations.setData.request.read(body), outlook);
      case OpCode.setACL:
        return prepareSetAcl(request, operations.setACL.request.read(body), outlook);
      case OpCode.multi:
        // The body is read again for the answer.
        return prepareMulti(request, operations.multi.request.read(new JuteReader(body.peekRemaining())), outlook);
      case OpCode.reconfig:
        return prepareReconfig(request, operations.reconfig.request.read(body), outlook);
      case OpCode.createSession:
        if (request.origin !== undefined) return refuseUnknown(request, outlook);
        return { type, timeoutMs: body.readInt() };
      case OpCode.closeSession:
        return prepareCloseSession(request.sessionId, outlook);
      default:
        return refuseUnknown(request, outlook);
    }
  } catch (error) {
    if (error instanceof MarshallingError) return { refused: ErrorCode.MARSHALLING_ERROR };
    throw error;
  }
}

/** Rejects a server-only operation, or a read that follows its session's closeSession. */
const refuseUnknown = ({ sessionId }: Request, { isOpen }: Outlook): Refusal => ({
  refused: isOpen(sessionId) ? ErrorCode.UNIMPLEMENTED : ErrorCode.SESSION_EXPIRED,
});

/**
 * Prepares a multi. Each part sees the changes of the parts before it. If a part fails, the transaction keeps the
 * earlier parts and has errors for the rest, as in Apache ZooKeeper's log. Applying such a transaction changes nothing.
 * @throws TxnTooLargeError as early as possible, because a part of 50 bytes may expand to kilobytes
 */
function prepareMulti(request: Request, parts: readonly MultiOperation[], outlook: Outlook): TxnBody {
  if (parts.some(hasUnknownMode)) throw new MarshallingError('a multi holds a create of an unknown mode');
  const mark = outlook.changes.mark();
  const txns: TxnBody[] = [];
  let aclBytes = 0;
  let failed = false;
  for (const part of parts) {
    const outcome: TxnBody | Refusal = failed
      ? { refused: ErrorCode.RUNTIME_INCONSISTENCY }
      : preparePart(request, part, outlook);
    failed ||= 'refused' in outcome;
    txns.push('refused' in outcome ? { type: OpCode.error, err: outcome.refused } : outcome);
    if ('acl' in outcome && outcome.acl !== null) aclBytes += bytesOfAcl(outcome.acl);
    if (aclBytes > outlook.txnBytesMax) throw new TxnTooLargeError();
  }
  if (failed) outlook.changes.rollBack(mark);
  return { type: OpCode.multi, txns };
}

/** An unknown mode rejects the whole multi unchecked. In createTTL it fails only that part. */
const hasUnknownMode = ({ type, request }: MultiOperation): boolean =>
  type !== OpCode.createTTL && 'flags' in request && !isCreateMode(request.flags);

/** A lower bound for the encoded size of an ACL. */
const bytesOfAcl = (acl: readonly Acl[]): number =>
  acl.reduce((sum, { id }) => sum + ACL_BYTES_MIN + (id.scheme?.length ?? 0) + (id.id?.length ?? 0), 0);

/** The permissions, and the lengths of scheme and id. */
const ACL_BYTES_MIN = 12;

function preparePart(request: Request, part: MultiOperation, outlook: Outlook): TxnBody | Refusal {
  switch (part.type) {
    case OpCode.delete:
      return prepareDelete(request, part.request, outlook);
    case OpCode.setData:
      return prepareSetData(request, part.request, outlook);
    case OpCode.check:
      return prepareCheck(request, part.request, outlook);
    case OpCode.getData:
    case OpCode.getChildren:
      throw new MarshallingError('a multi of writes holds a read');
    case OpCode.create2:
      // Log it as create, as Apache ZooKeeper does. Version 3.8 skips a create2 in a multi on replay, and loses the
      // znode.
      return prepareCreate(request, OpCode.create, part.request, outlook);
    default:
      return prepareCreate(request, part.type, part.request, outlook);
  }
}
