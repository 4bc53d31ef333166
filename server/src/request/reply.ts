import {
  ErrorCode,
  JuteReader,
  type JuteWriter,
  type MultiResult,
  OpCode,
  operations,
  type Stat,
} from 'zookeeper-protocol-ts';
import type { ApplyReport } from '../apply-report.ts';
import type { Database } from '../database.ts';
import { assert } from '../invariant.ts';
import type { TxnFields } from '../txn-record.ts';
import type { Request } from './request.ts';

/**
 * Writes the reply body for a write. It reads the current Stat, so call it before the next transaction is applied.
 * Session requests are answered elsewhere, and errors have no body.
 */
export function writeReplyBody(
  { type, body }: Pick<Request, 'type' | 'body'>,
  txn: TxnFields,
  { node, results }: ApplyReport,
  { tree }: Database,
  writer: JuteWriter,
): void {
  switch (type) {
    case OpCode.create:
    case OpCode.create2:
    case OpCode.createContainer:
    case OpCode.createTTL:
      txn.path.range.write(writer);
      if (type !== OpCode.create && node !== undefined) tree.writeStat(node, writer);
      return;
    case OpCode.setData:
    case OpCode.setACL:
      if (node !== undefined) tree.writeStat(node, writer);
      return;
    case OpCode.reconfig:
      if (node === undefined) return;
      tree.writeData(node, writer);
      return tree.writeStat(node, writer);
    case OpCode.multi:
      operations.multi.response.write(writer, multiResults(txn.parts, results, body));
      return;
  }
}

/** A failed multi returns only error codes, with 0 for the parts before the failed one. */
function multiResults(
  parts: readonly TxnFields[],
  results: ApplyReport['results'],
  request: JuteReader,
): MultiResult[] {
  if (results.some(({ error }) => error !== ErrorCode.OK)) {
    return results.map(({ error }) => ({ type: OpCode.error, err: error }));
  }
  const withStat = create2Parts(request);
  return parts.map((part, index) => multiResult(part, results[index]?.stat, withStat.has(index)));
}

/**
 * Finds the parts of a multi that were sent as create2 and need a Stat in the reply. The transaction stores them as
 * create, because members before 3.8.2 lose a znode that is logged as create2 in a multi.
 */
function create2Parts(request: JuteReader): ReadonlySet<number> {
  const bytes = request.peekRemaining();
  // Fast path: most multis have no create2, and need no second decoding.
  if (!bytes.includes(CREATE2_HEADER)) return NONE;
  const parts = operations.multi.request.read(new JuteReader(bytes));
  return new Set(parts.flatMap(({ type }, index) => (type === OpCode.create2 ? [index] : [])));
}

/** The start of a create2 part's header: the type, and a false `done` flag. */
const CREATE2_HEADER = Buffer.from([0, 0, 0, OpCode.create2, 0]);
const NONE: ReadonlySet<number> = new Set();

function multiResult(body: TxnFields, stat: Stat | undefined, isCreate2: boolean): MultiResult {
  switch (body.type) {
    case OpCode.create:
    case OpCode.create2:
      return isCreate2 && stat !== undefined
        ? { type: OpCode.create2, path: body.path.toString(), stat }
        : { type: OpCode.create, path: body.path.toString() };
    case OpCode.createContainer:
    case OpCode.createTTL:
      assert(stat !== undefined, 'REQ-3: a create that was applied has a Stat');
      return { type: OpCode.create2, path: body.path.toString(), stat };
    case OpCode.setData:
      assert(stat !== undefined, 'REQ-3: a setData that was applied has a Stat');
      return { type: body.type, stat };
    case OpCode.delete:
    case OpCode.check:
      return { type: body.type };
    default:
      assert(false, 'REQ-3: a multi holds what no client can ask for', { type: body.type });
  }
}
