/** The operations that some server lacks. Every supported server has all others. */
import { OpCode, opCodeName } from 'zookeeper-protocol-ts';
import { MarshallingFailedError, UnimplementedError } from '../../errors/errors.ts';

/**
 * Operation → the first ZooKeeper that has it, and its bit in ClickHouse Keeper's `/keeper/feature_flags`.
 *
 * An operation without a bit is never sent to Keeper. Either Keeper lacks it, or its version differs: recursive watches
 * report the watch's own path (ClickHouse/ClickHouse#115475), and multiRead and reconfig have other formats.
 */
export const OPTIONAL_OPERATIONS: ReadonlyMap<OpCode, readonly [since: string, keeperFlag?: number]> = new Map([
  [OpCode.create2, ['3.5', 8]],
  [OpCode.createContainer, ['3.5']],
  [OpCode.createTTL, ['3.5']],
  [OpCode.removeWatches, ['3.5', 7]],
  [OpCode.reconfig, ['3.5']],
  [OpCode.addWatch, ['3.6']],
  [OpCode.multiRead, ['3.6']],
  [OpCode.getEphemerals, ['3.6']],
  [OpCode.getAllChildrenNumber, ['3.6']],
  [OpCode.whoAmI, ['3.7']],
]);

interface Refusal {
  readonly path: string | undefined;
  readonly isKeeper?: boolean;
  readonly operationCodes?: readonly string[] | undefined;
}

/** The error for an operation that the server lacks. It names the server that is needed. */
export function lackOf(opCode: OpCode, { path, isKeeper, operationCodes }: Refusal): UnimplementedError {
  const what = opCode === OpCode.addWatch ? 'persistent watches' : 'this operation';
  const parts = [`${isKeeper ? 'ClickHouse Keeper' : 'the server'} does not offer ${what}`, path, needOf(opCode)];
  return new UnimplementedError(parts.filter(Boolean).join(': '), { path, operationCodes });
}

/** The error for a multi that the server could not read. ZooKeeper 3.4 answers so if it lacks one of the operations. */
export const unreadablePart = (opCode: OpCode): MarshallingFailedError =>
  new MarshallingFailedError(`the server could not read the request, as happens on ZooKeeper 3.4: ${needOf(opCode)}`);

function needOf(opCode: OpCode): string | undefined {
  const since = OPTIONAL_OPERATIONS.get(opCode)?.[0];
  const setting =
    opCode === OpCode.createTTL ? ', and znodes with a TTL need extendedTypesEnabled=true on every server' : '';
  return since && `${opCodeName(opCode)} needs ZooKeeper ${since} or later${setting}`;
}
