/** A transaction for recipes, which have to know what became of it. They never guess that, and never count operations. */

import { isZooKeeperError, NoNodeError, type ZooKeeperError } from '../errors/errors.ts';
import { ANY_VERSION } from '../zookeeper/counters.ts';
import type { MultiResult } from '../zookeeper/multi.ts';
import { FATE, newFate } from './call-fate.ts';
import { isGone } from './meant-znodes.ts';
import type { OperationOptions } from './operation-options.ts';
import type { TransactionOp } from './transaction.ts';

export interface AppliedTransaction {
  readonly kind: 'applied';
  /** The results of all operations, in their order. */
  readonly results: readonly MultiResult[];
  /** The result of one of the operations. */
  resultOf(op: TransactionOp): MultiResult | undefined;
}

export interface RefusedTransaction {
  readonly kind: 'refused';
  /** The caller's own object for the operation that the server refused. */
  readonly op: TransactionOp;
  /** The code of `error`. */
  readonly code: string;
  readonly error: ZooKeeperError;
  /** Whether an earlier attempt got no answer. It may have been applied, and may have caused this refusal. */
  readonly wasResent: boolean;
}

export type TransactionOutcome = AppliedTransaction | RefusedTransaction;

interface TransactionClient {
  transaction(ops: readonly TransactionOp[], options: OperationOptions): Promise<MultiResult[]>;
}

/** Rejects if the outcome is unknown, or if the transaction is refused as a whole, for example for its size. */
export async function tryTransaction(
  client: TransactionClient,
  ops: readonly TransactionOp[],
  { signal, timeoutMs }: OperationOptions = {},
): Promise<TransactionOutcome> {
  if (ops.some(isGone)) return refuseGone(ops);
  const fate = newFate();
  const steps = ops.some(needsTwoSteps) ? ops.flatMap(toSteps) : ops;
  /** For each step, the caller's operation. */
  const owners = steps === ops ? ops : ops.flatMap((op) => toSteps(op).map(() => op));
  try {
    const all = await client.transaction(steps, { signal, timeoutMs, [FATE]: fate });
    const results = steps === ops ? all : all.filter(({ kind }, index) => kind === owners[index]?.kind);
    let byOp: Map<TransactionOp, MultiResult | undefined> | undefined;
    const resultOf = (op: TransactionOp) => {
      byOp ??= new Map(ops.map((each, index) => [each, results[index]]));
      return byOp.get(op);
    };
    return { kind: 'applied', results, resultOf };
  } catch (error) {
    if (!isZooKeeperError(error)) throw error;
    if (ops.some(isGone)) return refuseGone(ops);
    const op = owners[error.operationCodes?.findIndex((code) => code !== 'OK') ?? -1];
    if (op === undefined) throw error;
    return { kind: 'refused', op, code: error.code, error, wasResent: fate.wasResent };
  }
}

function refuseGone(ops: readonly TransactionOp[]): RefusedTransaction {
  const op = ops.find(isGone) as TransactionOp;
  return { kind: 'refused', op, code: 'NO_NODE', error: new NoNodeError(op.path), wasResent: true };
}

/** The writes and deletes whose version -1 was read, and does not stand for any. */
const exact = new WeakSet<TransactionOp>();

/**
 * For a `setData` or `delete` whose version was read or counted: it requires that version even if it is -1. Only
 * `tryTransaction` obeys this. A `check` can't require -1, so write the same data instead.
 */
export function atExactVersion(op: TransactionOp): TransactionOp {
  if ((op.kind === 'setData' || op.kind === 'delete') && op.version === ANY_VERSION) exact.add(op);
  return op;
}

const needsTwoSteps = (op: TransactionOp): boolean =>
  op.kind !== 'create' && op.version === ANY_VERSION && exact.has(op);

/** The operations to send for `op`. A znode had version -1 if a write leaves it with version 0. */
function toSteps(op: TransactionOp): TransactionOp[] {
  if (!needsTwoSteps(op)) return [op];
  const { path } = op;
  return op.kind === 'setData'
    ? [op, { kind: 'check', path, version: 0 }]
    : [
        { kind: 'setData', path, data: '', compressed: false },
        { kind: 'delete', path, version: 0 },
      ];
}
