/** How the work on a graph reaches the servers. Work for many jobs at once shares its requests. */
import { type CuratorFramework, hasCode, NodeExistsError, type TransactionOp } from 'zookeeper-client-ts';
import { getOrCreate, type RefusedTransaction, tryTransaction } from 'zookeeper-client-ts/internal';
import { Reader } from '../../requests/reader.ts';

export interface GraphRequests {
  readonly client: CuratorFramework;
  readonly reader: Reader;
  /** What a transaction has beside the operations of `send`. */
  readonly besides: readonly TransactionOp[];
  /** Applies all or none. Resolves to a refusal that another client, or a lost reply, may have caused. Rejects with any other. */
  send(ops: readonly TransactionOp[]): Promise<RefusedTransaction | undefined>;
}

/** What `Commits` does for {@link sharedRequests}. */
interface Batcher {
  commit<Result>(change: {
    readonly bytes: number;
    apply(draft: { readonly ops: TransactionOp[] }): Result;
    onRefused(refusal: RefusedTransaction): boolean;
  }): Promise<Result>;
}

/** About what an operation takes beside its data. */
const OP_BYTES = 100;

/** The znodes that a transaction creates. */
const madeBy = new WeakMap<object, Set<string>>();

function toDuplicate(op: TransactionOp): RefusedTransaction {
  const error = new NodeExistsError(`the same transaction creates ${op.path}`, { path: op.path });
  return { kind: 'refused', op, code: error.code, error, wasResent: false };
}

export function sharedRequests(
  client: CuratorFramework,
  commits: Batcher,
  besides: readonly TransactionOp[],
): GraphRequests {
  const send = (ops: readonly TransactionOp[]) => {
    let refused: RefusedTransaction | undefined;
    return commits.commit({
      bytes: ops.reduce((sum, op) => sum + OP_BYTES + (('data' in op && op.data?.length) || 0), 0),
      apply(draft) {
        if (refused !== undefined) return refused;
        // The server would refuse one such change at a time, and all others would be sent again each time.
        const made = getOrCreate(madeBy, draft, () => new Set<string>());
        const creates = ops.filter(({ kind }) => kind === 'create');
        const op = creates.find(({ path }) => made.has(path));
        if (op !== undefined) return toDuplicate(op);
        for (const { path } of creates) made.add(path);
        for (const op of ops) draft.ops.push(op);
        return undefined;
      },
      onRefused(refusal) {
        refused = asConflict(refusal);
        return true;
      },
    });
  };
  return { client, reader: new Reader(client), besides, send };
}

/** Each `send` is a transaction of its own. */
export function plainRequests(client: CuratorFramework): GraphRequests {
  const send = async (ops: readonly TransactionOp[]) => {
    const outcome = await tryTransaction(client, ops);
    return outcome.kind === 'refused' ? asConflict(outcome) : undefined;
  };
  return { client, reader: new Reader(client), besides: [], send };
}

function asConflict(refusal: RefusedTransaction): RefusedTransaction {
  if (!hasCode(refusal.error, 'NO_NODE', 'NODE_EXISTS', 'BAD_VERSION', 'NOT_EMPTY')) throw refusal.error;
  return refusal;
}
