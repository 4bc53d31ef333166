/**
 * Operations on a name that may come again, with the same version, as in a folder that the server has swept. Only the czxid
 * tells the two znodes apart, and no operation can require one. So the client compares it before it resends.
 */
import type { Zxid } from 'zookeeper-protocol-ts';
import type { Evidence } from '../resend/evidence.ts';
import { NOT_APPLIED, UNKNOWN, type WriteFinding } from '../resend/lost-writes.ts';
import type { MultiOperation } from '../zookeeper/multi.ts';

const MEANT = Symbol.for('curator-ts.meant-znode');

interface MeantOp {
  readonly path: string;
  readonly [MEANT]?: { readonly czxid: Zxid; isGone: boolean };
}

/** After a lost reply, `tryTransaction` refuses the returned operation with `NO_NODE` unless its znode still has this czxid. */
export const onZnode = <Op extends MeantOp>(op: Op, czxid: Zxid): Op =>
  Object.assign(op, { [MEANT]: { czxid, isGone: false } });

export const isMeant = (op: MeantOp): boolean => op[MEANT] !== undefined;

/** Once true, it stays so for each later transaction with this operation. */
export const isGone = (op: MeantOp): boolean => op[MEANT]?.isGone === true;

/** @param sent the operations with the server's paths */
export async function findMeant(
  { zk }: Evidence,
  ops: readonly MeantOp[],
  sent: readonly MultiOperation[],
): Promise<WriteFinding<never>> {
  await Promise.all(
    sent.map(async ({ path }, index) => {
      const meant = ops[index]?.[MEANT];
      if (meant !== undefined && (await zk.exists(path))?.czxid !== meant.czxid) meant.isGone = true;
    }),
  );
  return ops.some(isGone) ? UNKNOWN : NOT_APPLIED;
}
