import { ErrorCode, MarshallingError, type MultiOperation, type MultiResult, OpCode } from 'zookeeper-protocol-ts';
import { BEYOND_LIMIT } from 'zookeeper-protocol-ts/internal';
import type { DataTree } from '../tree/data-tree.ts';
import type { Principal } from '../tree/permissions.ts';
import { mayRead } from '../tree/read-access.ts';

/**
 * Limit for the data and names in a multiRead result. Without it, a small request could exhaust memory and time. Results
 * beyond the client's limit count too, because they were built.
 */
const RESULT_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Executes all reads against one state of the tree. A failed read doesn't affect the others. Watch flags are ignored,
 * as in Apache ZooKeeper.
 * @param wantedBytesMax the client's own limit. See `limitedMultiRequest`.
 * @throws MarshallingError for anything but getData and getChildren, and beyond {@link RESULT_BYTES_MAX}
 */
export function multiRead(
  reads: readonly MultiOperation[],
  tree: DataTree,
  principal: Principal,
  wantedBytesMax = Infinity,
): MultiResult[] {
  let builtBytes = 0;
  let sentBytes = 0;
  return reads.map((operation) => {
    const result = readOne(operation, tree, principal);
    const resultBytes = bytesOf(result);
    builtBytes += resultBytes;
    if (builtBytes > RESULT_BYTES_MAX) throw new MarshallingError(`a multiRead of more than ${RESULT_BYTES_MAX} bytes`);
    if (sentBytes + resultBytes > wantedBytesMax) return { type: OpCode.error, err: BEYOND_LIMIT };
    sentBytes += resultBytes;
    return result;
  });
}

function readOne({ type, request }: MultiOperation, tree: DataTree, principal: Principal): MultiResult {
  if (type !== OpCode.getData && type !== OpCode.getChildren) {
    throw new MarshallingError('a multiRead holds a write');
  }
  const node = tree.find(request.path);
  if (node === undefined) return { type: OpCode.error, err: ErrorCode.NO_NODE };
  if (!mayRead(tree, node, principal)) return { type: OpCode.error, err: ErrorCode.NO_AUTH };
  if (type === OpCode.getChildren) return { type, children: tree.children(node) };
  return { type, data: viewOf(tree.data(node)), stat: tree.stat(node) };
}

const viewOf = (data: Uint8Array | null): Buffer | null =>
  data === null ? null : Buffer.from(data.buffer, data.byteOffset, data.byteLength);

/** The length prefix of each name. */
const LENGTH_BYTES = 4;

function bytesOf(result: MultiResult): number {
  switch (result.type) {
    case OpCode.getData:
      return result.data?.length ?? 0;
    case OpCode.getChildren:
      return result.children.reduce((sum, name) => sum + LENGTH_BYTES + name.length, 0);
    default:
      return 0;
  }
}
