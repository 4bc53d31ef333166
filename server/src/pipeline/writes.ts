import type { Txn } from 'zookeeper-protocol-ts';
import type { Request } from '../request/request.ts';
import type { Proposal } from '../zab/proposal.ts';

/** The write path of a role: `Proposals` on a leader or standalone server, `Forwarding` on a learner. */
export interface Writes<R extends Request> {
  /** Submits a write for commit. */
  submit(request: R): void;
  /** Starts a sync, which completes once all earlier commits are delivered here. */
  sync(request: R): void;
  /** @returns the request that asked for it */
  onSyncCompleted(id: number): R;
  /** Returns the transaction of a committed proposal, before it is applied. */
  onDeliver(proposal: Proposal): Delivered<R>;
  /** Called after the transaction was applied. */
  onApplied(proposal: Proposal): void;
}

export interface Delivered<R extends Request> {
  readonly txn: Txn;
  /** The matching request; undefined if it wasn't submitted here. */
  readonly request: R | undefined;
}
