import {
  ErrorCode,
  isCreateMode,
  isEphemeral,
  type JuteWriter,
  MarshallingError,
  type MultiOperation,
  OpCode,
  operations,
  type TxnBody,
} from 'zookeeper-protocol-ts';
import { copyOf } from '../byte-range.ts';
import { type Outlook, type Prepared, type Refusal, TxnTooLargeError, written } from './outlook.ts';
import type { ProposedOutlook } from './outstanding-changes.ts';
import { prepareCheck, prepareSetAcl, prepareSetData } from './prepare-change.ts';
import { prepareCreate } from './prepare-create.ts';
import { prepareCloseSession, prepareDelete, prepareDeleteContainer } from './prepare-delete.ts';
import { prepareReconfig } from './prepare-reconfig.ts';
import type { Request } from './request.ts';
import { WriteFields } from './write-fields.ts';

/**
 * Validates a write against the tree plus all outstanding changes, and turns it into a transaction. The order of checks
 * follows Apache ZooKeeper's `PrepRequestProcessor`. As there, a rejected write becomes an error transaction, which
 * takes a zxid and is logged.
 * @param txn receives the body of the transaction
 * @returns its type
 */
export function prepare(request: Request, outlook: Outlook, txn: JuteWriter): TxnBody['type'] {
  const mark = outlook.changes.mark();
  const start = txn.length;
  let outcome = prepareChecked(request, outlook, txn);
  // A multi has asked already, because its answer names the part. The server's own writes only delete.
  const mayGrow = typeof outcome === 'number' && outcome !== OpCode.multi && request.origin !== undefined;
  if (mayGrow && outlook.memory?.check(request.sessionId, mark) !== undefined) outcome = NO_ROOM;
  if (request.type === OpCode.closeSession) outlook.memory?.onSessionClosed(request.sessionId);
  if (typeof outcome === 'number') return outcome;
  outlook.changes.rollBack(mark);
  txn.rewind(start);
  txn.writeInt(outcome.refused);
  return OpCode.error;
}

const NO_ROOM: Refusal = { refused: ErrorCode.QUOTA_EXCEEDED };

function prepareChecked(request: Request, outlook: Outlook, txn: JuteWriter): Prepared {
  const { type, body } = request;
  try {
    switch (type) {
      case OpCode.create:
      case OpCode.create2:
      case OpCode.createContainer:
      case OpCode.createTTL: {
        const create = WriteFields.read(type, body);
        const outcome = prepareCreate(request, type, create, outlook, txn);
        // Its client would create the parents, and leave them behind when the znode is refused.
        const lacksParent = typeof outcome !== 'number' && outcome.refused === ErrorCode.NO_NODE;
        const isLasting = create.data.length > 0 && !(isCreateMode(create.flags) && isEphemeral(create.flags));
        return lacksParent && isLasting && outlook.memory?.refusesData(request.sessionId, create.path.toString())
          ? NO_ROOM
          : outcome;
      }
      case OpCode.delete:
        return prepareDelete(request, WriteFields.read(type, body), outlook, txn);
      case OpCode.deleteContainer:
        if (request.origin !== undefined) return refuseUnknown(request, outlook);
        return written(prepareDeleteContainer(body.readRequiredString('path'), outlook), txn);
      case OpCode.setData:
        return prepareSetData(request, WriteFields.read(type, body), outlook, txn);
      case OpCode.setACL:
        return written(prepareSetAcl(request, operations.setACL.request.read(body), outlook), txn);
      case OpCode.multi:
        // The body is read again for the answer.
        return prepareMulti(request, operations.multi.request.read(copyOf(body)), outlook, txn);
      case OpCode.reconfig:
        return written(prepareReconfig(request, operations.reconfig.request.read(body), outlook), txn);
      case OpCode.createSession:
        if (request.origin !== undefined) return refuseUnknown(request, outlook);
        return written({ type, timeoutMs: body.readInt() }, txn);
      case OpCode.closeSession:
        return written(prepareCloseSession(request.sessionId, outlook), txn);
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
 * @param lacksRoom the path for which a first attempt has found no memory. Only the whole multi shows that
 * @throws TxnTooLargeError as early as possible, because a part of 50 bytes may expand to kilobytes
 */
function prepareMulti(
  request: Request,
  parts: readonly MultiOperation[],
  outlook: Outlook,
  txn: JuteWriter,
  lacksRoom?: string,
): Prepared {
  if (parts.some(hasUnknownMode)) throw new MarshallingError('a multi holds a create of an unknown mode');
  const mark = outlook.changes.mark();
  const start = txn.length;
  let failed = false;
  txn.writeInt(parts.length);
  for (const part of parts) {
    const typeAt = txn.length;
    txn.writeInt(OpCode.error);
    const frame = txn.startFrame();
    const [partMark, partStart] = [outlook.changes.mark(), txn.length];
    let outcome: Prepared = failed
      ? { refused: ErrorCode.RUNTIME_INCONSISTENCY }
      : preparePart(request, part, outlook, txn);
    if (lacksRoom !== undefined && outlook.changes.since(partMark).some((change) => grows(change, lacksRoom))) {
      txn.rewind(partStart);
      outcome = NO_ROOM;
    }
    if (typeof outcome === 'number') txn.patchInt(typeAt, outcome);
    else txn.writeInt(outcome.refused);
    failed ||= typeof outcome !== 'number';
    txn.endFrame(frame);
    if (txn.length - start > outlook.txnBytesMax) throw new TxnTooLargeError();
  }
  const path = failed ? undefined : outlook.memory?.check(request.sessionId, mark);
  if (failed || path !== undefined) outlook.changes.rollBack(mark);
  if (path === undefined) return OpCode.multi;
  txn.rewind(start);
  return prepareMulti(request, parts, outlook, txn, path);
}

const grows = ({ outlook, growth }: ProposedOutlook, path: string): boolean =>
  growth !== undefined && growth.memoryBytes > 0 && outlook.path.toString() === path;

/** An unknown mode rejects the whole multi unchecked. In createTTL it fails only that part. */
const hasUnknownMode = ({ type, request }: MultiOperation): boolean =>
  type !== OpCode.createTTL && 'flags' in request && !isCreateMode(request.flags);

function preparePart(request: Request, part: MultiOperation, outlook: Outlook, txn: JuteWriter): Prepared {
  switch (part.type) {
    case OpCode.delete:
      return prepareDelete(request, WriteFields.ofPart(part), outlook, txn);
    case OpCode.setData:
      return prepareSetData(request, WriteFields.ofPart(part), outlook, txn);
    case OpCode.check:
      return written(prepareCheck(request, part.request, outlook), txn);
    case OpCode.getData:
    case OpCode.getChildren:
      throw new MarshallingError('a multi of writes holds a read');
    case OpCode.create2:
      // Log it as create, as Apache ZooKeeper does. Version 3.8 skips a create2 in a multi on replay, and loses the
      // znode.
      return prepareCreate(request, OpCode.create, WriteFields.ofPart(part), outlook, txn);
    default:
      return prepareCreate(request, part.type, WriteFields.ofPart(part), outlook, txn);
  }
}
