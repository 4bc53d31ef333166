import { JuteReader, type SessionId, txn as txnCodec } from 'zookeeper-protocol-ts';
import { Fifo } from '../fifo.ts';
import { assert } from '../invariant.ts';
import type { QuorumDriver } from '../quorum/quorum-driver.ts';
import type { Request } from '../request/request.ts';
import type { Proposal } from '../zab/proposal.ts';
import type { Delivered, Writes } from './writes.ts';

/**
 * The write path of a learner (`FollowerRequestProcessor`, `CommitProcessor`). It forwards writes to the leader and
 * matches committed transactions to them. A transaction answers its session's oldest outstanding request only if the
 * xids match. Otherwise another server submitted it (ZOOKEEPER-1863).
 */
export class Forwarding<R extends Request> implements Writes<R> {
  readonly #agreement: Pick<QuorumDriver, 'toLeader'>;
  /** Forwarded and not answered, by session, oldest first. */
  readonly #forwarded = new Map<SessionId, Fifo<R>>();
  readonly #syncs = new Fifo<R>();

  constructor(agreement: Pick<QuorumDriver, 'toLeader'>) {
    this.#agreement = agreement;
  }

  submit(request: R): void {
    let line = this.#forwarded.get(request.sessionId);
    if (line === undefined) {
      line = new Fifo();
      this.#forwarded.set(request.sessionId, line);
    }
    line.push(request);
    this.#forward(request);
  }

  sync(request: R): void {
    this.#syncs.push(request);
    this.#forward(request);
  }

  /** The leader answers syncs in their order. @returns the request that asked for it */
  onSyncCompleted(): R {
    const request = this.#syncs.shift();
    assert(request !== undefined, 'REQ-2: a sync is completed once');
    return request;
  }

  onDeliver({ bytes }: Proposal): Delivered<R> {
    const txn = txnCodec.read(new JuteReader(bytes));
    const { sessionId, cxid } = txn.header;
    const line = this.#forwarded.get(sessionId);
    const oldest = line?.peek();
    const isOurs = oldest !== undefined && oldest.xid === cxid;
    if (isOurs) line?.shift();
    // Keep a non-empty queue even if the session has ended: its later requests come back as errors, in order.
    if (line?.length === 0) this.#forwarded.delete(sessionId);
    return { txn, request: isOurs ? oldest : undefined };
  }

  onApplied(): void {
    // Nothing was prepared here.
  }

  #forward({ sessionId, xid, type, body, origin }: R): void {
    const identities = origin?.identities ?? [];
    const request = { sessionId, cxid: xid, type, body: body.peekRemaining(), identities };
    this.#agreement.toLeader({ kind: 'request', request });
  }
}
