import { Fifo } from '../fifo.ts';
import { assert } from '../invariant.ts';
import type { QuorumDriver } from '../quorum/quorum-driver.ts';
import type { Request } from '../request/request.ts';
import { SessionMap } from '../session/session-map.ts';
import type { TxnRecord } from '../txn-record.ts';
import type { ForwardedRequest } from '../zab/messages.ts';
import type { Writes } from './writes.ts';

/**
 * The write path of a learner (`FollowerRequestProcessor`, `CommitProcessor`). It forwards writes to the leader and
 * matches committed transactions to them. A transaction answers its session's oldest outstanding request only if the
 * xids match. Otherwise another server submitted it (ZOOKEEPER-1863).
 */
export class Forwarding<R extends Request> implements Writes<R> {
  readonly #agreement: Pick<QuorumDriver, 'toLeader'>;
  /** Forwarded and not answered, by session, oldest first. */
  readonly #forwarded = new SessionMap<Fifo<R>>();
  readonly #syncs = new Fifo<R>();
  #batch: ForwardedRequest[] = [];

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

  flush(): void {
    const requests = this.#batch;
    if (requests.length === 0) return;
    this.#batch = [];
    this.#agreement.toLeader({ kind: 'request', requests });
  }

  /** The leader answers syncs in their order. @returns the request that asked for it */
  onSyncCompleted(): R {
    const request = this.#syncs.shift();
    assert(request !== undefined, 'REQ-2: a sync is completed once');
    return request;
  }

  onApplied(record: TxnRecord): R | undefined {
    if (this.#forwarded.size === 0) return undefined;
    const { sessionId, cxid } = record;
    const line = this.#forwarded.get(sessionId);
    const oldest = line?.peek();
    const isOurs = oldest !== undefined && oldest.xid === cxid;
    if (isOurs) line?.shift();
    // Keep a non-empty queue even if the session has ended: its later requests come back as errors, in order.
    if (line?.length === 0) this.#forwarded.delete(sessionId);
    return isOurs ? oldest : undefined;
  }

  #forward({ sessionId, xid, type, body, origin }: R): void {
    const identities = origin?.identities ?? [];
    this.#batch.push({ sessionId, cxid: xid, type, body, identities });
  }
}
