import type { Database } from '../database.ts';
import { TxnRecord } from '../txn-record.ts';
import type { Batch } from '../zab/batch.ts';
import type { LinkId } from '../zab/contract.ts';
import type { ForwardedRequest } from '../zab/messages.ts';
import type { Proposal } from '../zab/proposal.ts';

/** Receives the writes from agreement. While the server has a role, this is its pipeline. */
export interface BatchConsumer {
  /** On the leader: a learner has forwarded these requests. */
  onAsked(link: LinkId, requests: readonly ForwardedRequest[]): void;
  /** The batch was appended to the log. It may not be durable or committed yet. */
  onAppended(batch: Batch): void;
  /** The batch is committed and must be applied. */
  onDeliver(batch: Batch): void;
  /** @param id identifies a sync on the leader; a learner's syncs complete in order */
  onSyncCompleted(id: number): void;
}

/** The consumer of a server without a role. It has no clients, so there are no replies or watch events. */
export const catchingUp = (history: { readonly database: Database }): BatchConsumer => ({
  onAsked: ignore,
  onAppended: ignore,
  onSyncCompleted: ignore,
  onDeliver(batch) {
    const record = new TxnRecord();
    batch.scan((start, end) => history.database.applyRecord(record.read(batch.bytes, batch.view, start, end)));
  },
});

const ignore = (): void => undefined;

/** The same calls for one write at a time. A subclass of `Server` can override them to observe each write. */
export interface WriteHooks {
  onAsked(link: LinkId, request: Omit<ForwardedRequest, 'body'> & { readonly body: Uint8Array }): void;
  onAppended(proposal: Proposal): void;
  onDeliver(proposal: Proposal): void;
  onSyncCompleted(id: number): void;
}

/** @returns a consumer that splits the batches for `hooks`; undefined if they override nothing of `base` */
export function throughHooks(hooks: WriteHooks, base: WriteHooks): BatchConsumer | undefined {
  const names = ['onAsked', 'onAppended', 'onDeliver', 'onSyncCompleted'] as const;
  if (names.every((name) => hooks[name] === base[name])) return undefined;
  return {
    onAsked(link, requests) {
      for (const request of requests) hooks.onAsked(link, { ...request, body: request.body.peekRemaining() });
    },
    onAppended(batch) {
      for (const proposal of batch) hooks.onAppended(proposal);
    },
    onDeliver(batch) {
      for (const proposal of batch) hooks.onDeliver(proposal);
    },
    onSyncCompleted: (id) => hooks.onSyncCompleted(id),
  };
}
