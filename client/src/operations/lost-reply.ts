/** How an operation has its write looked up if the reply is lost. `resend/lost-writes.ts` does that. */
import type { Evidence } from '../resend/evidence.ts';
import { NOT_APPLIED, UNKNOWN, type Write, type WriteFinding } from '../resend/lost-writes.ts';
import type { MultiOperation } from '../zookeeper/multi.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { FATE } from './call-fate.ts';
import type { OperationOptions, RetryingCaller } from './operation-options.ts';

/** The value for the request's option `ON_UNANSWERED`. Undefined for a recipe that finds out by itself. */
export function lookIfLost(
  zk: ZooKeeper,
  caller: RetryingCaller,
  write: Write,
  options: OperationOptions,
): (() => void) | undefined {
  if (options[FATE] !== undefined) return undefined;
  return () => caller.lookFirst({ write, ...zk.loss });
}

/** The look for operations whose traces can't prove that they are ours. */
export const findMissing = async (
  evidence: Evidence,
  operations: readonly MultiOperation[],
): Promise<WriteFinding<never>> => ((await evidence.lacks(operations)) ? NOT_APPLIED : UNKNOWN);
