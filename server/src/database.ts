import {
  ErrorCode,
  EventType,
  OpCode,
  type SessionId,
  type Txn,
  type TxnDigest,
  ZERO_ZXID,
  type Zxid,
} from 'zookeeper-protocol-ts';
import { type Applied, ApplyReport } from './apply-report.ts';
import { assert, assertNever } from './invariant.ts';
import { SESSION_ENDS } from './session/session-end.ts';
import { CONFIG_PATH, DataTree } from './tree/data-tree.ts';
import { CONTAINER_OWNER, NO_OWNER, ttlOwner } from './tree/owner.ts';
import { Quotas } from './tree/quota.ts';
import { Stamp } from './tree/stamp.ts';
import { DIGEST_VERSION } from './tree/tree-digest.ts';
import { ZnodePath } from './tree/znode-path.ts';
import { fingerprintOf, type TxnFields, TxnRecord } from './txn-record.ts';

/**
 * The replicated state: the tree, the sessions and the last applied zxid (Apache ZooKeeper's `ZKDatabase` and
 * `DataTree.processTxn`). All servers apply the same transactions in the same order, so they have the same database at
 * the same zxid.
 *
 * Applying is idempotent, because recovery may replay the log over a snapshot that already has some of its effects. A
 * transaction that is already applied, or whose znode is missing, returns an error code. That happens only in a replay:
 * a leader validates each write before proposing it.
 */
export class Database {
  readonly tree: DataTree;
  readonly quotas: Quotas;
  /** Timeouts in ms, by session. */
  readonly sessions: Map<SessionId, number>;
  /** Closing sessions whose ephemerals are partly deleted. See `session/session-end.ts`. */
  readonly #endingSessions = new Set<SessionId>();
  /** {@link lastZxid} without a BigInt. It changes in place. */
  readonly last: Stamp;
  /** @internal Of that transaction; 0 if no log has it. */
  lastFingerprint = 0;
  /** A fuzzy snapshot may hold parts of transactions up to this zxid. Undefined if that zxid is unknown. */
  readonly #digestsCountFrom: Zxid | undefined;
  #formerConfig: ConfigText | undefined;
  #digestMismatches = 0;
  /** The exclusive or of the session ids. */
  #sessionsDigest = 0n;
  readonly #digestLog: DigestLogEntry[] = [];

  /** Creates an empty database, or one with the contents of a snapshot. */
  constructor(contents: DatabaseContents = {}) {
    const { tree = new DataTree(), sessions = new Map(), lastZxid = ZERO_ZXID } = contents;
    this.tree = tree;
    this.quotas = new Quotas(tree);
    this.sessions = sessions;
    for (const sessionId of sessions.keys()) this.#sessionsDigest ^= sessionId;
    this.last = Stamp.of(lastZxid);
    this.#digestsCountFrom = contents.tree === undefined ? ZERO_ZXID : contents.digestsCountFrom;
  }

  /** The zxid of the last applied transaction, or of the snapshot. */
  get lastZxid(): Zxid {
    return this.last.zxid;
  }

  /** The text of `/zookeeper/config` before the last reconfiguration that was applied, and now. */
  get configs(): readonly ConfigText[] {
    return [this.#formerConfig, this.#config()].filter((config) => config !== undefined);
  }

  #config(): ConfigText | undefined {
    const node = this.tree.find(CONFIG_PATH);
    if (node === undefined) return undefined;
    return { text: Buffer.from(this.tree.data(node) ?? []).toString(), mzxid: this.tree.stat(node).mzxid };
  }

  get endingSessions(): ReadonlySet<SessionId> {
    return this.#endingSessions;
  }

  /** @internal The same on all members at one zxid. Unlike the tree's digest, it covers the sessions. Unsigned 64 bits. */
  get digest(): bigint {
    return BigInt.asUintN(64, this.tree.digest ^ this.#sessionsDigest);
  }

  /** Counts transactions whose digest differed from this tree's: `digest_mismatches_count`. */
  get digestMismatches(): number {
    return this.#digestMismatches;
  }

  /** The tree's digests at each 128th zxid, oldest first, at most 1024: the admin command `hash`. */
  get digestLog(): readonly DigestLogEntry[] {
    return this.#digestLog;
  }

  /** {@link applyRecord} for a decoded transaction, with a full report. */
  apply(txn: Txn): Applied {
    const isNested = txn.body.type === OpCode.multi && txn.body.txns.some(({ type }) => type === OpCode.multi);
    assert(!isNested, 'a multi transaction inside a multi transaction');
    const report = new ApplyReport();
    this.applyRecord(TxnRecord.of(txn), report);
    return report.toApplied(txn);
  }

  /** Applies the next transaction. Its bytes may be reused afterwards. */
  applyRecord(record: TxnRecord, report?: ApplyReport): void {
    const { stamp } = record;
    if (stamp.compare(this.last) <= 0) {
      assert(false, 'TREE-4: the zxid of an applied transaction rises', { zxid: stamp.zxid, last: this.lastZxid });
    }
    report?.clear();
    const error = this.#applyBody(record, record.body, report);
    if (report !== undefined) report.error = error;
    this.#advance(record);
  }

  /**
   * Deletes ephemerals whose session doesn't exist, as Apache ZooKeeper does when it starts to serve. A crash between
   * the two halves of a fuzzy snapshot, or an old bug, may have left them.
   * @returns the missing sessions
   */
  deleteOrphans(): SessionId[] {
    const gone = [...this.tree.sessionsWithEphemerals()].filter((sessionId) => !this.sessions.has(sessionId));
    for (const sessionId of gone) {
      for (const path of this.tree.ephemeralsOf(sessionId)) this.#delete(ZnodePath.of(path), this.last, undefined);
    }
    return gone;
  }

  #advance({ stamp, cxid, digest }: TxnRecord): void {
    this.last.setZxid(stamp.epoch, stamp.counter);
    this.lastFingerprint = fingerprintOf(stamp.time, cxid);
    if (digest !== undefined) this.#compare(digest);
    if (stamp.counter % DIGEST_LOG_INTERVAL !== 0) return;
    if (this.#digestLog.length === DIGEST_LOG_ENTRIES_MAX) this.#digestLog.shift();
    this.#digestLog.push({ zxid: stamp.zxid, digest: this.tree.digest });
  }

  #compare({ version, treeDigest }: TxnDigest): void {
    const isWhole = this.#digestsCountFrom !== undefined && this.lastZxid > this.#digestsCountFrom;
    if (!isWhole || version !== DIGEST_VERSION) return;
    if (BigInt.asUintN(64, treeDigest) !== this.tree.digest) this.#digestMismatches++;
  }

  /** Applies all parts, or none if one of them is an error. */
  #applyMulti(record: TxnRecord, report: ApplyReport | undefined): void {
    const { parts } = record.body;
    const failed = parts.some((part) => part.type === OpCode.error);
    for (const part of parts) {
      // The parts before the failed one are logged unchanged, and report OK.
      const error = failed && part.type !== OpCode.error ? ErrorCode.OK : this.#applyBody(record, part, report);
      report?.onPart(error, this.tree);
    }
    if (record.cxid === SESSION_ENDS && this.sessions.has(record.sessionId)) this.#endingSessions.add(record.sessionId);
  }

  /** @returns the error code */
  #applyBody(record: TxnRecord, body: TxnFields, report: ApplyReport | undefined): number {
    const { stamp } = record;
    switch (body.type) {
      case OpCode.create:
      case OpCode.create2:
        return this.#create(body, body.ephemeral ? record.sessionId : NO_OWNER, stamp, report);
      case OpCode.createContainer:
        return this.#create(body, CONTAINER_OWNER, stamp, report);
      case OpCode.createTTL:
        return this.#create(body, ttlOwner(body.ttlMs), stamp, report);
      case OpCode.delete:
      case OpCode.deleteContainer:
        return this.#delete(body.path, stamp, report) ? ErrorCode.OK : ErrorCode.NO_NODE;
      case OpCode.setData:
        return this.#setData(body, stamp, report);
      case OpCode.reconfig:
        this.#formerConfig = this.#config();
        return this.#setData(body, stamp, report);
      case OpCode.setACL: {
        const node = this.tree.findAt(body.path);
        if (node === undefined) return ErrorCode.NO_NODE;
        this.tree.setAcl(node, body.acl, body.version);
        if (report !== undefined) report.node = node;
        return ErrorCode.OK;
      }
      case OpCode.check:
        return ErrorCode.OK;
      case OpCode.createSession:
        if (!this.sessions.has(record.sessionId)) this.#sessionsDigest ^= record.sessionId;
        this.sessions.set(record.sessionId, body.timeoutMs);
        return ErrorCode.OK;
      case OpCode.closeSession:
        this.#closeSession(record, body.paths, report);
        return ErrorCode.OK;
      case OpCode.error:
        return body.err;
      case OpCode.multi:
        this.#applyMulti(record, report);
        return ErrorCode.OK;
      default:
        return assertNever(body.type);
    }
  }

  #create(body: TxnFields, owner: bigint, stamp: Stamp, report: ApplyReport | undefined): ErrorCode {
    const { path, data } = body;
    const node = this.tree.createAt(body, owner, stamp);
    if (node === undefined) return this.tree.findAt(path) === undefined ? ErrorCode.NO_NODE : ErrorCode.NODE_EXISTS;
    if (!this.quotas.isEmpty || path.isReserved) this.quotas.onCreated(path.toString(), data.length);
    report?.onWritten(EventType.NodeCreated, body, node, this.tree);
    return ErrorCode.OK;
  }

  #delete(path: ZnodePath, stamp: Stamp, report: ApplyReport | undefined): boolean {
    const node = this.tree.findAt(path);
    if (node === undefined) return this.tree.deleteAt(path, stamp);
    report?.beforeDelete(path, node, this.tree);
    const bytes = this.tree.dataLength(node);
    this.tree.deleteAt(path, stamp);
    if (!this.quotas.isEmpty) this.quotas.onDeleted(path.toString(), bytes);
    return true;
  }

  #setData(body: TxnFields, stamp: Stamp, report: ApplyReport | undefined): ErrorCode {
    const { path, data } = body;
    const node = this.tree.findAt(path);
    if (node === undefined) return ErrorCode.NO_NODE;
    const formerBytes = this.tree.dataLength(node);
    this.tree.setDataAt(node, data, body.version, stamp);
    if (!this.quotas.isEmpty) this.quotas.onDataChanged(path.toString(), data.length - formerBytes);
    report?.onWritten(EventType.NodeDataChanged, body, node, this.tree);
    return ErrorCode.OK;
  }

  /**
   * Deletes a session and its ephemerals. The leader's list comes first, even paths that are missing here, so that a
   * replay gives the same pzxids. Any remaining ephemerals follow, so that none outlives its session.
   */
  #closeSession({ sessionId, stamp }: TxnRecord, paths: readonly string[], report: ApplyReport | undefined): void {
    for (const path of paths) this.#delete(ZnodePath.of(path), stamp, report);
    for (const path of this.tree.ephemeralsOf(sessionId)) this.#delete(ZnodePath.of(path), stamp, report);
    if (this.sessions.delete(sessionId)) this.#sessionsDigest ^= sessionId;
    this.#endingSessions.delete(sessionId);
  }
}

/** The initial contents of a database. */
export interface DatabaseContents {
  readonly tree?: DataTree;
  /** Timeouts in ms, by session. */
  readonly sessions?: Map<SessionId, number>;
  readonly lastZxid?: Zxid;
  /** Transaction digests must match the tree after this zxid. Undefined if unknown. */
  readonly digestsCountFrom?: Zxid | undefined;
}

interface ConfigText {
  readonly text: string;
  readonly mzxid: Zxid;
}

export interface DigestLogEntry {
  readonly zxid: Zxid;
  /** Unsigned 64 bits. */
  readonly digest: bigint;
}

const DIGEST_LOG_INTERVAL = 128;
const DIGEST_LOG_ENTRIES_MAX = 1024;
