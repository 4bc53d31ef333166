import {
  ErrorCode,
  type JuteWriter,
  NO_SESSION,
  OpCode,
  opCodeName,
  type SessionId,
  type TxnBody,
  toHex,
  toXid,
  writeTxnBody,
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
import { MemoryGuard } from '../request/memory-guard.ts';
import { type Outlook, TxnTooLargeError } from '../request/outlook.ts';
import { OutstandingChanges } from '../request/outstanding-changes.ts';
import { prepare } from '../request/prepare.ts';
import { prepareEphemeralsDelete } from '../request/prepare-delete.ts';
import { prepareTree, type SavedZnode } from '../request/prepare-tree.ts';
import type { Home, Request } from '../request/request.ts';
import { excessEphemerals, SESSION_ENDS } from '../session/session-end.ts';
import { isIssuedBy } from '../session/session-id.ts';
import { Stamp } from '../tree/stamp.ts';
import { ZnodePath } from '../tree/znode-path.ts';
import type { TxnRecord } from '../txn-record.ts';
import { BatchWriter } from '../zab/batch.ts';
import type { ClientSessions } from './client-sessions.ts';
import { ForwardedOrigin } from './forwarded-origin.ts';
import { createsEphemeral } from './local-route.ts';
import type { Writes } from './writes.ts';

export interface ProposalsOptions {
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly runLog: RunLog;
  readonly database: Database;
  readonly agreement: Pick<QuorumDriver, 'role' | 'nextZxid' | 'zxidsLeft' | 'step'>;
  readonly sessions: ClientSessions;
  readonly refusals: RateLimitedLog;
  /** A larger transaction is rejected. */
  readonly txnBytesMax: number;
  readonly reconfigure?: Outlook['reconfigure'];
}

/** The write path of a leader or standalone server. It proposes a turn's writes as one batch of transactions. */
export class Proposals<R extends Request> implements Writes<R> {
  pendingBytes = 0;
  readonly #options: ProposalsOptions;
  readonly #changes: OutstandingChanges;
  readonly #batch = new BatchWriter();
  readonly #outlook: Outlook;
  /** The same for a local session, which the leader doesn't track. */
  readonly #localOutlook: Outlook;
  /** Columns of the transactions that are not applied yet, oldest first. A mark is where their changes end. */
  readonly #counters = new Fifo<number>();
  readonly #marks = new Fifo<number>();
  readonly #requests = new Fifo<R | undefined>();
  /** The first zxid and the time of the open batch, and how many transactions it may have. */
  #first = new Stamp();
  #countMax = 0;
  readonly #syncs = new Map<number, R>();
  #nextSync = 0;

  constructor(options: ProposalsOptions) {
    this.#options = options;
    this.#changes = new OutstandingChanges(options.database);
    const { config: rules, database, sessions, txnBytesMax, reconfigure } = options;
    const { tree, quotas } = database;
    const [changes, limitBytes] = [this.#changes, rules.memoryBytesMax];
    const onRefused = (line: string): void => options.refusals.refused('memoryBytesMax', line, options.clock.now());
    const memory = limitBytes === undefined ? undefined : new MemoryGuard({ limitBytes, tree, changes, onRefused });
    this.#outlook = { changes, quotas, memory, rules, txnBytesMax, reconfigure, isOpen: sessions.isOpen };
    this.#localOutlook = { ...this.#outlook, isOpen: () => true };
  }

  submit(request: R): void {
    if (request.type !== OpCode.reconfig) return this.#prepare(request);
    // Agreement supplies the version of a new member list, and must know that list before the next request.
    this.flush();
    this.#prepare(request);
    this.flush();
  }

  flush(): void {
    if (this.#batch.count > 0) this.#options.agreement.step({ kind: 'propose', batch: this.#batch.take() });
  }

  /** For a znode of the tree: whether its deletion is proposed. */
  readonly isLeaving = (path: string): boolean => this.#changes.get(ZnodePath.of(path)) === undefined;

  #prepare(request: R): void {
    const { database, runLog, sessions } = this.#options;
    const { origin, sessionId, type } = request;
    const home = origin instanceof ForwardedOrigin ? origin.link : 'here';
    const isLocal = origin !== undefined && this.#isLocal(sessionId, home);
    // No transaction would ever delete that znode.
    if (isLocal && createsEphemeral(request)) return this.#refuse(request, ErrorCode.EPHEMERAL_ON_LOCAL_SESSION);
    if (origin !== undefined && sessions.hasMoved(sessionId, home, origin.stay))
      return this.#refuse(request, ErrorCode.SESSION_MOVED);
    if (type === OpCode.closeSession && !this.#beginClosing(sessionId)) return;
    // The ephemeral that caused an upgrade follows before this commits.
    if (
      type === OpCode.createSession &&
      origin === undefined &&
      this.#acceptsLocalSessions &&
      request.body.remaining >= 4
    )
      sessions.track(sessionId, request.body.peekInt());
    const mark = this.#changes.mark();
    try {
      const txn = this.#open(sessionId, request.xid);
      const start = txn.length;
      this.#close(txn, start, prepare(request, isLocal ? this.#localOutlook : this.#outlook, txn), request);
    } catch (error) {
      if (!(error instanceof TxnTooLargeError)) throw error;
      this.#changes.rollBack(mark);
      this.#refuseTooLarge(request);
    }
    for (const line of database.quotas.takeWarnings()) runLog.warn(line);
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

  /**
   * Deletes the ephemerals that don't fit into the closeSession.
   * @returns false if the epoch has run out of zxids. The next leader then finishes closing the session
   */
  #beginClosing(sessionId: SessionId): boolean {
    const { agreement, config, sessions } = this.#options;
    sessions.setClosing(sessionId);
    for (const paths of excessEphemerals(this.#changes.ephemeralsOf(sessionId), config.frameBytesMax)) {
      this.#add(sessionId, SESSION_ENDS, prepareEphemeralsDelete(paths, this.#outlook), undefined);
      if (agreement.role === undefined) return false;
    }
    return true;
  }

  /** Starts a transaction with its header. {@link #close} fills in the type. */
  #open(sessionId: SessionId, cxid: Xid): JuteWriter {
    if (this.#batch.count === 0) {
      const { agreement, clock } = this.#options;
      this.#first = Stamp.of(agreement.nextZxid, clock.wallTime());
      this.#countMax = agreement.zxidsLeft;
    }
    const { epoch, time } = this.#first;
    const counter = this.#first.counter + this.#batch.count;
    const txn = this.#batch.open(epoch, counter);
    txn.writeLong(sessionId);
    txn.writeInt(cxid);
    txn.writeInt(epoch);
    txn.writeInt(counter);
    txn.writeLongFromNumber(time);
    txn.writeInt(OpCode.error);
    return txn;
  }

  /** @param start where the body starts. @throws TxnTooLargeError before anything is proposed */
  #close(txn: JuteWriter, start: number, type: OpCode, request: R | undefined): void {
    const bytes = HEADER_BYTES + txn.length - start;
    if (bytes > this.#options.txnBytesMax) throw new TxnTooLargeError();
    this.pendingBytes += bytes;
    txn.patchInt(start - 4, type);
    const batch = this.#batch;
    this.#counters.push(this.#first.counter + batch.count);
    this.#marks.push(this.#changes.mark());
    this.#requests.push(request);
    batch.close();
    if (batch.count >= this.#countMax || batch.length >= BATCH_BYTES_MAX) this.flush();
  }

  #add(sessionId: SessionId, cxid: Xid, body: TxnBody, request: R | undefined): void {
    const txn = this.#open(sessionId, cxid);
    const start = txn.length;
    writeTxnBody(txn, body);
    this.#close(txn, start, body.type, request);
  }

  #refuse(request: R, err: ErrorCode): void {
    this.#add(request.sessionId, request.xid, { type: OpCode.error, err }, request);
  }

  #refuseTooLarge(request: R): void {
    const { clock, refusals, txnBytesMax } = this.#options;
    const { sessionId, type } = request;
    const line =
      `session ${toHex(sessionId)}: ${opCodeName(type)} is refused, because the transaction would have more than ${txnBytesMax} bytes: ` +
      'an ACL with the scheme auth expands to all identities of the client';
    refusals.refused('txnBytesMax', line, clock.now());
    this.#refuse(request, ErrorCode.BAD_ARGUMENTS);
  }

  /** For testing servers: see {@link prepareTree}. @returns the zxid of the transaction. @throws TxnTooLargeError */
  replaceTree(znodes: readonly SavedZnode[]): Zxid {
    const { agreement, database } = this.#options;
    this.flush();
    const { nextZxid: zxid } = agreement;
    const mark = this.#changes.mark();
    try {
      const body = prepareTree(znodes, database.tree, this.#outlook);
      this.#add(NO_SESSION, toXid(0), body, undefined);
      this.flush();
      return zxid;
    } catch (error) {
      this.#changes.rollBack(mark);
      throw error;
    }
  }

  sync(request: R): void {
    this.flush();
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

  onApplied({ stamp, range }: TxnRecord): R | undefined {
    this.pendingBytes -= range.length;
    const mark = this.#marks.shift();
    assert(
      mark !== undefined && this.#counters.shift() === stamp.counter,
      'ZAB-2: deliveries are in the order of the proposals',
    );
    this.#changes.applied(mark);
    return this.#requests.shift();
  }
}

const HEADER_BYTES = 32;

/** A batch of this size is proposed before the turn ends, so that large values are not copied again as it grows. */
const BATCH_BYTES_MAX = 128 * 1024;
