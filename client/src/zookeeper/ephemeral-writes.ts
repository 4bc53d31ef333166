/** What a write does to the ephemeral znodes of its session. */
import {
  type CreateMode,
  isEphemeral,
  isSequential,
  type MultiOperation,
  type MultiResult,
  OpCode,
} from 'zookeeper-protocol-ts';
import { bytesOfEphemeral, type Ephemerals } from '../session/budget/ephemerals.ts';
import type { Creator, NewEphemerals } from '../session/request/session-request.ts';

/** The option of a create that says who makes the znode. See `session/budget/ephemeral-budget.ts`. Default: the program. */
export const CREATOR: unique symbol = Symbol.for('curator-ts.creator');

/** `toWireCreate` has checked the mode. */
const toMode = ({ flags }: { readonly flags: number }) => flags as CreateMode;

const createsEphemeral = (write: MultiOperation): write is MultiOperation & { request: { flags: number } } =>
  (write.type === OpCode.create || write.type === OpCode.create2) && isEphemeral(toMode(write.request));

/** @param options those of each write. Undefined if none creates an ephemeral znode. */
export function toNewEphemerals(
  writes: readonly MultiOperation[],
  options: readonly object[],
): NewEphemerals | undefined {
  if (!writes.some(createsEphemeral)) return undefined;
  const znodes = writes
    .filter(createsEphemeral)
    .map(({ request }) => ({ path: request.path, isSequential: isSequential(toMode(request)) }));
  const bytes = znodes.reduce((sum, znode) => sum + bytesOfEphemeral(znode.path, znode.isSequential), 0);
  const isOfShards = options.some((each: { [CREATOR]?: Creator }) => each[CREATOR] === 'shards');
  return { znodes, bytes, creator: isOfShards ? 'shards' : 'program' };
}

/** Counts what a multi has done. One that has failed has only errors as its results. */
export function countMulti(
  ephemerals: Ephemerals,
  writes: readonly MultiOperation[],
  results: readonly MultiResult[],
): void {
  for (const [index, write] of writes.entries()) {
    const result = results[index];
    if (result?.type === OpCode.delete) ephemerals.delete(write.request.path);
    else if (result !== undefined && 'path' in result && createsEphemeral(write)) ephemerals.add(result.path);
  }
}
