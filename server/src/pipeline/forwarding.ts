import type { Xid } from 'zookeeper-protocol-ts';
import { Fifo } from '../fifo.ts';
import { assert } from '../invariant.ts';
import type { QuorumDriver } from '../quorum/quorum-driver.ts';
import type { Request } from '../request/request.ts';
import { SessionMap } from '../session/session-map.ts';
import type { TxnRecord } from '../txn-record.ts';
import type { ForwardedRequest } from '../zab/messages.ts';
import type { Cxids } from './cxids.ts';
import type { Writes } from './writes.ts';

/**
 * The write path of a learner (`FollowerRequestProcessor`, `CommitProcessor`). It forwards writes to the leader and
 * matches committed transactions to them. A transaction answers its session's oldest outstanding request only if it has
 * the number that {@link Cxids} gave to that request. Otherwise another server submitted it (ZOOKEEPER-1863).
 */
export class Forwarding<R extends Request> implements Writes<R> {
  pendingBytes = 0;
  readonly #agreement: Pick<QuorumDriver, 'toLeader'>;
  readonly #cxids: Cxids;
  /** Forwarded and not answered, by session, oldest first. */
  readonly #forwarded = new SessionMap<Fifo<Forwarded<R>>>();
  readonly #syncs = new Fifo<Forwarded<R>>();
  #batch: ForwardedRequest[] = [];

  constructor(agreement: Pick<QuorumDriver, 'toLeader'>, cxids: Cxids) {
    this.#agreement = agreement;
    this.#cxids = cxids;
  }

  submit(request: R): void {
    let line = this.#forwarded.get(request.sessionId);
    if (line === undefined) {
      line = new Fifo();
      this.#forwarded.set(request.sessionId, line);
    }
    line.push(this.#forward(request, this.#cxids.next()));
  }

  sync(request: R): void {
    this.#syncs.push(this.#forward(request, request.xid));
  }

  flush(): void {
    const requests = this.#batch;
    if (requests.length === 0) return;
    this.#batch = [];
    this.#agreement.toLeader({ kind: 'request', requests });
  }

  /** The leader answers syncs in their order. @returns the request that asked for it */
  onSyncCompleted(): R {
    const oldest = this.#syncs.shift();
    assert(oldest !== undefined, 'REQ-2: a sync is completed once');
    this.pendingBytes -= oldest.bytes;
    return oldest.request;
  }

  onApplied(record: TxnRecord): R | undefined {
    if (this.#forwarded.size === 0) return undefined;
    const { sessionId, cxid } = record;
    const line = this.#forwarded.get(sessionId);
    const oldest = line?.peek();
    if (line === undefined || oldest?.cxid !== cxid) return undefined;
    line.shift();
    this.pendingBytes -= oldest.bytes;
    // Keep a non-empty queue even if the session has ended: its later requests come back as errors, in order.
    if (line.length === 0) this.#forwarded.delete(sessionId);
    return oldest.request;
  }

  #forward(request: R, cxid: Xid): Forwarded<R> {
    const { sessionId, type, body, origin } = request;
    const forwarded = new Forwarded(request, cxid);
    this.pendingBytes += forwarded.bytes;
    this.#batch.push({ sessionId, cxid, type, body, identities: origin?.identities ?? [] });
    return forwarded;
  }
}

/** A class, because V8 allocates literals that outlive a disk sync in the old generation. */
class Forwarded<R extends Request> {
  readonly request: R;
  readonly cxid: Xid;
  /** About the size of its packet, which repeats the client's identities. */
  readonly bytes: number;

  constructor(request: R, cxid: Xid) {
    this.request = request;
    this.cxid = cxid;
    let bytes = PACKET_BYTES + request.body.remaining;
    for (const { id } of request.origin?.identities ?? []) bytes += IDENTITY_BYTES + (id?.length ?? 0);
    this.bytes = bytes;
  }
}

const PACKET_BYTES = 36;
const IDENTITY_BYTES = 16;
