import {
  ErrorCode,
  JuteWriter,
  NO_SESSION,
  OpCode,
  opCodeName,
  type SessionId,
  type Txn,
  type TxnBody,
  toHex,
  toXid,
  txn as txnCodec,
  type Xid,
  type Zxid,
} from 'zookeeper-protocol-ts';
import type { ServerConfig } from '../config/config.ts';
import type { RateLimitedLog } from '../connection/rate-limited-log.ts';
import type { Database } from '../database.ts';
import { Fifo } from '../fifo.ts';
import { assert } from '../invariant.ts';
import type { Clock, RunLog } from '../ports.ts';
import type { QuorumDriver } from '../quorum/quorum-driver.ts';
import { type Outlook, TxnTooLargeError } from '../request/outlook.ts';
import { OutstandingChanges } from '../request/outstanding-changes.ts';
import { prepare } from '../request/prepare.ts';
import { prepareEphemeralsDelete } from '../request/prepare-delete.ts';
import { prepareTree, type SavedZnode } from '../request/prepare-tree.ts';
import type { Request } from '../request/request.ts';
import { excessEphemerals, SESSION_ENDS } from '../session/session-end.ts';
import { isIssuedBy } from '../session/session-id.ts';
import type { Proposal } from '../zab/proposal.ts';
import type { ClientSessions, Home } from './client-sessions.ts';
import { ForwardedOrigin } from './forwarded-origin.ts';
import { createsEphemeral } from './local-route.ts';
import type { Delivered, Writes } from './writes.ts';

export interface ProposalsOptions {
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly runLog: RunLog;
  readonly database: Database;
  readonly agreement: Pick<QuorumDriver, 'role' | 'nextZxid' | 'step'>;
  readonly sessions: ClientSessions;
  readonly refusals: RateLimitedLog;
  /** A larger transaction is rejected. */
  readonly txnBytesMax: number;
  readonly reconfigure?: Outlook['reconfigure'];
}

/** The write path of a leader or standalone server. It turns each write into a transaction and proposes it. */
export class Proposals<R extends Request> implements Writes<R> {
  readonly #options: ProposalsOptions;
  readonly #changes: OutstandingChanges;
  readonly #txnWriter = new JuteWriter(TXN_CHUNK_BYTES);
  /** The decoded transactions of undelivered proposals, oldest first. */
  readonly #proposed = new Fifo<{ readonly txn: Txn; readonly request: R | undefined }>();
  readonly #syncs = new Map<number, R>();
  #nextSync = 0;

  constructor(options: ProposalsOptions) {
    this.#options = options;
    this.#changes = new OutstandingChanges(options.database.tree);
  }

  submit(request: R): void {
    const { sessionId, xid: cxid } = request;
    const mark = this.#changes.mark();
    try {
      const body = this.#prepare(request);
      // The ephemeral that caused an upgrade follows before this commits.
      if (body.type === OpCode.createSession && this.#acceptsLocalSessions)
        this.#options.sessions.track(sessionId, body.timeoutMs);
      if (body.type === OpCode.closeSession) this.#endSession(request, body, mark);
      else this.#propose(sessionId, cxid, body, request);
    } catch (error) {
      if (!(error instanceof TxnTooLargeError)) throw error;
      this.#changes.rollBack(mark);
      this.#refuseTooLarge(request);
    }
  }

  #prepare(request: R): TxnBody {
    const { agreement, config, database, runLog, sessions, txnBytesMax, reconfigure } = this.#options;
    const { quotas } = database;
    const { origin } = request;
    const home = origin instanceof ForwardedOrigin ? origin.link : 'here';
    const isLocal = origin !== undefined && this.#isLocal(request.sessionId, home);
    // No transaction would ever delete that znode.
    if (isLocal && createsEphemeral(request)) return { type: OpCode.error, err: ErrorCode.EPHEMERAL_ON_LOCAL_SESSION };
    if (origin !== undefined && sessions.hasMoved(request.sessionId, home)) {
      return { type: OpCode.error, err: ErrorCode.SESSION_MOVED };
    }
    const { nextZxid: zxid } = agreement;
    const isOpen = isLocal ? () => true : sessions.isOpen;
    const body = prepare(request, {
      zxid,
      changes: this.#changes,
      quotas,
      rules: config,
      txnBytesMax,
      reconfigure,
      isOpen,
    });
    for (const line of quotas.takeWarnings()) runLog.warn(line);
    return body;
  }

  /** Either setting will do, so that rolling restarts can prepare every leader before the first local session. */
  get #acceptsLocalSessions(): boolean {
    const { config } = this.#options;
    return config.localSessionsEnabled || config.localSessionsUpgradingEnabled;
  }

  /** A leader can't check a learner's local sessions. It trusts unknown ids, except those that it issued itself. */
  #isLocal(sessionId: SessionId, home: Home): boolean {
    const { clock, config, refusals, sessions } = this.#options;
    if (home === 'here') return sessions.local.kindOf(sessionId) === 'local';
    if (sessions.isKnown(sessionId) || isIssuedBy(sessionId, config.serverId)) return false;
    if (this.#acceptsLocalSessions) return true;
    const line = `a write of the unknown session ${toHex(sessionId)} is refused: if it is a local one, set localSessionsEnabled=true on all servers`;
    refusals.refused('localSessionsEnabled', line, clock.now());
    return false;
  }

  /** @param mark where the changes of `end` begin */
  #endSession(request: R, end: Extract<TxnBody, { type: typeof OpCode.closeSession }>, mark: number): void {
    const { agreement, config, sessions } = this.#options;
    const { sessionId, xid: cxid } = request;
    sessions.setClosing(sessionId);
    const excess = excessEphemerals(end.paths ?? [], config.frameBytesMax);
    if (excess.length === 0) return this.#propose(sessionId, cxid, end, request);
    this.#changes.rollBack(mark);
    for (const paths of excess) {
      const { nextZxid: zxid } = agreement;
      const deletes = prepareEphemeralsDelete(paths, { zxid, changes: this.#changes });
      this.#propose(sessionId, SESSION_ENDS, deletes, undefined);
      // The epoch may have run out of zxids. The next leader finishes closing the session.
      if (agreement.role === undefined) return;
    }
    this.#propose(sessionId, cxid, this.#prepare(request), request);
  }

  /** @throws TxnTooLargeError before anything is proposed */
  #propose(sessionId: SessionId, cxid: Xid, body: TxnBody, request: R | undefined): void {
    const { agreement, clock, txnBytesMax } = this.#options;
    const zxid = agreement.nextZxid;
    const txn: Txn = {
      header: { sessionId, cxid, zxid, time: clock.wallTime(), type: body.type },
      body,
      digest: undefined,
    };
    txnCodec.write(this.#txnWriter, txn);
    const bytes = this.#txnWriter.take();
    if (bytes.length > txnBytesMax) throw new TxnTooLargeError();
    this.#proposed.push({ txn, request });
    agreement.step({ kind: 'propose', proposal: { zxid, bytes } });
  }

  #refuseTooLarge(request: R): void {
    const { clock, refusals, txnBytesMax } = this.#options;
    const { sessionId, xid: cxid, type } = request;
    const line =
      `session ${toHex(sessionId)}: ${opCodeName(type)} is refused, because the transaction would have more than ${txnBytesMax} bytes: ` +
      'an ACL with the scheme auth expands to all identities of the client';
    refusals.refused('txnBytesMax', line, clock.now());
    this.#propose(sessionId, cxid, { type: OpCode.error, err: ErrorCode.BAD_ARGUMENTS }, request);
  }

  /** For testing servers: see {@link prepareTree}. @returns the zxid of the transaction. @throws TxnTooLargeError */
  replaceTree(znodes: readonly SavedZnode[]): Zxid {
    const { agreement, database } = this.#options;
    const { nextZxid: zxid } = agreement;
    const mark = this.#changes.mark();
    try {
      const body = prepareTree(znodes, database.tree, { zxid, changes: this.#changes });
      this.#propose(NO_SESSION, toXid(0), body, undefined);
      return zxid;
    } catch (error) {
      this.#changes.rollBack(mark);
      throw error;
    }
  }

  sync(request: R): void {
    const id = this.#nextSync++;
    this.#syncs.set(id, request);
    this.#options.agreement.step({ kind: 'sync', id });
  }

  /** @returns the request that asked for it */
  onSyncCompleted(id: number): R {
    const request = this.#syncs.get(id);
    assert(request !== undefined, 'REQ-2: a sync is completed once');
    this.#syncs.delete(id);
    return request;
  }

  onDeliver(proposal: Proposal): Delivered<R> {
    const proposed = this.#proposed.shift();
    assert(proposed?.txn.header.zxid === proposal.zxid, 'ZAB-2: deliveries are in the order of the proposals');
    return proposed;
  }

  onApplied({ zxid }: Proposal): void {
    this.#changes.applied(zxid);
  }
}

/** Transactions are encoded into pieces of memory of this size. */
const TXN_CHUNK_BYTES = 64 * 1024;
