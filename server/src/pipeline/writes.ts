import type { Request } from '../request/request.ts';
import type { TxnRecord } from '../txn-record.ts';

/** The write path of a role: `Proposals` on a leader or standalone server, `Forwarding` on a learner. */
export interface Writes<R extends Request> {
  /** The size of the writes that were submitted and are not applied yet. */
  readonly pendingBytes: number;
  /** Adds a write to the open batch. */
  submit(request: R): void;
  /** Passes the open batch to agreement. */
  flush(): void;
  /** Starts a sync, which completes once all earlier commits are delivered here. */
  sync(request: R): void;
  /** @returns the request that asked for it */
  onSyncCompleted(id: number): R;
  /** Called for each transaction after it was applied. @returns its request, if that was submitted here */
  onApplied(record: TxnRecord): R | undefined;
}
