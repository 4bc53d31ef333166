/** A transaction for recipes, which have to know what became of it. They never guess that, and never count operations. */

import type { Zxid } from 'zookeeper-protocol-ts';
import { isZooKeeperError, NoNodeError, type ZooKeeperError } from '../errors.ts';
import { ANY_VERSION } from '../zookeeper/counters.ts';
import type { MultiResult } from '../zookeeper/multi.ts';
import { BEFORE_RESEND, FATE, newFate, ONE_ATTEMPT } from './call-fate.ts';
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
  checkExists(path: string, options: OperationOptions): Promise<{ readonly czxid: Zxid } | undefined>;
}

interface TryOptions extends OperationOptions {
  /** The attempts that {@link onZnode} applies to. `all` is for operations that another transaction may have applied. */
  readonly checks?: 'none' | 'resent' | 'all';
}

/** A check that outlasted an outage would let a close send its transaction without the calls that came before it. */
const AS_AN_ATTEMPT = { [ONE_ATTEMPT]: 'toItsEnd' };

/** Rejects if the outcome is unknown, or if the transaction is refused as a whole, for example for its size. */
export async function tryTransaction(
  client: TransactionClient,
  ops: readonly TransactionOp[],
  { signal, timeoutMs, checks = 'resent' }: TryOptions = {},
): Promise<TransactionOutcome> {
  const fate = newFate();
  const steps = ops.some(needsTwoSteps) ? ops.flatMap(toSteps) : ops;
  /** For each step, the caller's operation. */
  const owners = steps === ops ? ops : ops.flatMap((op) => toSteps(op).map(() => op));
  let gone: TransactionOp | undefined;
  const verify =
    checks !== 'none' && ops.some((op) => meant.has(op))
      ? async (options: OperationOptions = AS_AN_ATTEMPT) => {
          gone = await findGone(client, ops, options);
          if (gone !== undefined) throw new NoNodeError(gone.path);
        }
      : undefined;
  try {
    if (checks === 'all' && verify !== undefined) await verify({});
    const all = await client.transaction(steps, { signal, timeoutMs, [FATE]: fate, [BEFORE_RESEND]: verify });
    const results = steps === ops ? all : all.filter(({ kind }, index) => kind === owners[index]?.kind);
    let byOp: Map<TransactionOp, MultiResult | undefined> | undefined;
    const resultOf = (op: TransactionOp) => {
      byOp ??= new Map(ops.map((each, index) => [each, results[index]]));
      return byOp.get(op);
    };
    return { kind: 'applied', results, resultOf };
  } catch (error) {
    if (!isZooKeeperError(error)) throw error;
    const op = gone ?? owners[error.operationCodes?.findIndex((code) => code !== 'OK') ?? -1];
    if (op === undefined) throw error;
    return { kind: 'refused', op, code: error.code, error, wasResent: fate.wasResent };
  }
}

/** The czxid of the znode that an operation is meant for. */
const meant = new WeakMap<TransactionOp, Zxid>();

/**
 * For an operation on a name that may be used again: after a lost reply, it is resent only while the name belongs to the
 * znode with this czxid. Otherwise it is refused with `NO_NODE`. Only `tryTransaction` obeys this.
 */
export function onZnode(op: TransactionOp, czxid: Zxid): TransactionOp {
  meant.set(op, czxid);
  return op;
}

async function findGone(
  client: TransactionClient,
  ops: readonly TransactionOp[],
  options: OperationOptions,
): Promise<TransactionOp | undefined> {
  const marked = ops.filter((op) => meant.has(op));
  const stats = await Promise.all(marked.map(({ path }) => client.checkExists(path, options)));
  return marked.find((op, index) => stats[index]?.czxid !== meant.get(op));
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
