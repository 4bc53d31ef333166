import {
  type Acl,
  ErrorCode,
  EventType,
  OpCode,
  type SessionId,
  type Stat,
  type Txn,
  type TxnBody,
  type TxnDigest,
  type TxnHeader,
  ZERO_ZXID,
  type Zxid,
} from 'zookeeper-protocol-ts';
import { assert, assertNever } from './invariant.ts';
import { endsSession } from './session/session-end.ts';
import { CONFIG_PATH, DataTree } from './tree/data-tree.ts';
import { CONTAINER_OWNER, NO_OWNER, ttlOwner } from './tree/owner.ts';
import { Quotas } from './tree/quota.ts';
import { quotaAclOf } from './tree/read-access.ts';
import { DIGEST_VERSION } from './tree/tree-digest.ts';
import type { Znode } from './tree/znode.ts';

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
  #lastZxid: Zxid;
  /** A fuzzy snapshot may hold parts of transactions up to this zxid. Undefined if that zxid is unknown. */
  readonly #digestsCountFrom: Zxid | undefined;
  #formerConfig: ConfigText | undefined;
  #digestMismatches = 0;
  readonly #digestLog: DigestLogEntry[] = [];

  /** Creates an empty database, or one with the contents of a snapshot. */
  constructor(contents: DatabaseContents = {}) {
    const { tree = new DataTree(), sessions = new Map(), lastZxid = ZERO_ZXID } = contents;
    this.tree = tree;
    this.quotas = new Quotas(tree);
    this.sessions = sessions;
    this.#lastZxid = lastZxid;
    this.#digestsCountFrom = contents.tree === undefined ? ZERO_ZXID : contents.digestsCountFrom;
  }

  /** The zxid of the last applied transaction, or of the snapshot. */
  get lastZxid(): Zxid {
    return this.#lastZxid;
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

  /** Counts transactions whose digest differed from this tree's: `digest_mismatches_count`. */
  get digestMismatches(): number {
    return this.#digestMismatches;
  }

  /** The tree's digests at each 128th zxid, oldest first, at most 1024: the admin command `hash`. */
  get digestLog(): readonly DigestLogEntry[] {
    return this.#digestLog;
  }

  /** Applies the next transaction. Its bytes may be reused afterwards. */
  apply(txn: Txn): Applied {
    const { header, body } = txn;
    if (header.zxid <= this.#lastZxid) {
      assert(false, 'TREE-4: the zxid of an applied transaction rises', { zxid: header.zxid, last: this.#lastZxid });
    }
    const changes: Change[] = [];
    if (body.type === OpCode.multi) {
      const results = this.#applyMulti(header, body.txns, changes);
      if (endsSession(txn) && this.sessions.has(header.sessionId)) this.#endingSessions.add(header.sessionId);
      this.#advance(txn);
      return { txn, error: ErrorCode.OK, changes, node: undefined, results };
    }
    const { error, node } = this.#applyBody(header, body, changes);
    this.#advance(txn);
    return { txn, error, changes, node, results: undefined };
  }

  /**
   * Deletes ephemerals whose session doesn't exist, as Apache ZooKeeper does when it starts to serve. A crash between
   * the two halves of a fuzzy snapshot, or an old bug, may have left them.
   * @returns the missing sessions
   */
  deleteOrphans(): SessionId[] {
    const gone = [...this.tree.sessionsWithEphemerals()].filter((sessionId) => !this.sessions.has(sessionId));
    for (const sessionId of gone) {
      for (const path of this.tree.ephemeralsOf(sessionId)) this.#delete(path, this.#lastZxid, []);
    }
    return gone;
  }

  #advance({ header, digest }: Txn): void {
    this.#lastZxid = header.zxid;
    if (digest !== undefined) this.#compare(digest);
    if (BigInt.asUintN(DIGEST_LOG_BITS, header.zxid) !== 0n) return;
    if (this.#digestLog.length === DIGEST_LOG_ENTRIES_MAX) this.#digestLog.shift();
    this.#digestLog.push({ zxid: header.zxid, digest: this.tree.digest });
  }

  #compare({ version, treeDigest }: TxnDigest): void {
    const isWhole = this.#digestsCountFrom !== undefined && this.#lastZxid > this.#digestsCountFrom;
    if (!isWhole || version !== DIGEST_VERSION) return;
    if (BigInt.asUintN(64, treeDigest) !== this.tree.digest) this.#digestMismatches++;
  }

  /** Applies all parts, or none if one of them is an error. */
  #applyMulti(header: TxnHeader, parts: readonly TxnBody[], changes: Change[]): AppliedPart[] {
    const failed = parts.some((part) => part.type === OpCode.error);
    return parts.map((body) => {
      if (failed) {
        // The parts before the failed one are logged unchanged, and report OK.
        const error = body.type === OpCode.error ? body.err : ErrorCode.OK;
        return { body, error, stat: undefined };
      }
      const { error, node } = this.#applyBody(header, body, changes);
      // Take the Stat now, before the next part changes it.
      return { body, error, stat: node === undefined ? undefined : this.tree.stat(node) };
    });
  }

  #applyBody(header: TxnHeader, body: TxnBody, changes: Change[]): Outcome {
    switch (body.type) {
      case OpCode.create:
      case OpCode.create2:
        return this.#create(header, body, body.ephemeral ? header.sessionId : NO_OWNER, changes);
      case OpCode.createContainer:
        return this.#create(header, body, CONTAINER_OWNER, changes);
      case OpCode.createTTL:
        return this.#create(header, body, ttlOwner(body.ttlMs), changes);
      case OpCode.delete:
      case OpCode.deleteContainer:
        return this.#delete(body.path, header.zxid, changes) ? DONE : NO_NODE;
      case OpCode.setData:
        return this.#setData(header, body, changes);
      case OpCode.reconfig:
        this.#formerConfig = this.#config();
        return this.#setData(header, body, changes);
      case OpCode.setACL: {
        const node = this.tree.find(body.path);
        if (node === undefined) return NO_NODE;
        this.tree.setAcl(node, body.acl, body.version);
        return { error: ErrorCode.OK, node };
      }
      case OpCode.check:
        return DONE;
      case OpCode.createSession:
        this.sessions.set(header.sessionId, body.timeoutMs);
        return DONE;
      case OpCode.closeSession:
        this.#closeSession(header, body.paths ?? [], changes);
        return DONE;
      case OpCode.error:
        return { error: body.err, node: undefined };
      case OpCode.multi:
        assert(false, 'a multi transaction inside a multi transaction');
        return DONE;
      default:
        return assertNever(body);
    }
  }

  #create(header: TxnHeader, body: CreateBody, owner: bigint, changes: Change[]): Outcome {
    const { path, data, acl, parentCversion } = body;
    const { zxid, time } = header;
    const node = this.tree.create({ path, data, acl, owner, parentCversion, zxid, time });
    if (node === undefined) return this.tree.find(path) === undefined ? NO_NODE : NODE_EXISTS;
    this.quotas.onCreated(path, data?.length ?? 0);
    changes.push({
      type: EventType.NodeCreated,
      bytes: data?.length ?? 0,
      path,
      acl: this.tree.aclOf(node),
      quotaAcl: quotaAclOf(this.tree, path),
      parentAcl: this.tree.parentAclOf(node),
    });
    return { error: ErrorCode.OK, node };
  }

  #delete(path: string, zxid: Zxid, changes: Change[]): boolean {
    const node = this.tree.find(path);
    if (node === undefined) return this.tree.delete(path, zxid);
    changes.push({
      type: EventType.NodeDeleted,
      path,
      acl: this.tree.aclOf(node),
      quotaAcl: quotaAclOf(this.tree, path),
      parentAcl: this.tree.parentAclOf(node),
    });
    const bytes = this.tree.dataLength(node);
    this.tree.delete(path, zxid);
    this.quotas.onDeleted(path, bytes);
    return true;
  }

  #setData(header: TxnHeader, body: SetDataBody, changes: Change[]): Outcome {
    const node = this.tree.find(body.path);
    if (node === undefined) return NO_NODE;
    const formerBytes = this.tree.dataLength(node);
    this.tree.setData(node, body.data, body.version, header.zxid, header.time);
    this.quotas.onDataChanged(body.path, this.tree.dataLength(node) - formerBytes);
    changes.push({
      type: EventType.NodeDataChanged,
      bytes: body.data?.length ?? 0,
      path: body.path,
      acl: this.tree.aclOf(node),
      quotaAcl: quotaAclOf(this.tree, body.path),
    });
    return { error: ErrorCode.OK, node };
  }

  /**
   * Deletes a session and its ephemerals. The leader's list comes first, even paths that are missing here, so that a
   * replay gives the same pzxids. Any remaining ephemerals follow, so that none outlives its session.
   */
  #closeSession({ sessionId, zxid }: TxnHeader, paths: readonly string[], changes: Change[]): void {
    for (const path of paths) this.#delete(path, zxid, changes);
    for (const path of this.tree.ephemeralsOf(sessionId)) this.#delete(path, zxid, changes);
    this.sessions.delete(sessionId);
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

/** A digest is kept for each zxid whose low 7 bits are zeros. */
const DIGEST_LOG_BITS = 7;
const DIGEST_LOG_ENTRIES_MAX = 1024;

/** The result of applying a transaction. */
export interface Applied {
  readonly txn: Txn;
  /**
   * 0, the code of an error transaction, or NODE_EXISTS or NO_NODE in a replay. A multi always has 0, like its reply
   * header, and reports errors in `results`.
   */
  readonly error: number;
  /** The changes that may fire watches, in order. */
  readonly changes: readonly Change[];
  /** The znode that was created or changed, for the reply. Its slot is good until the next transaction is applied. */
  readonly node: Znode | undefined;
  /** For a multi: one result per part. */
  readonly results: readonly AppliedPart[] | undefined;
}

/** The result of one part of a multi. */
export interface AppliedPart {
  readonly body: TxnBody;
  readonly error: number;
  /** The Stat of the created or changed znode, before the next part ran. */
  readonly stat: Stat | undefined;
}

/** Something that happened to one znode. The ACLs of that moment decide who is notified. */
export type Change = {
  readonly path: string;
  readonly acl: readonly Acl[];
  /** The size of the written data. */
  readonly bytes?: number;
  /** For the znodes of a quota: the ACL of the limited znode. */
  readonly quotaAcl?: readonly Acl[] | undefined;
} & (
  | {
      readonly type: typeof EventType.NodeCreated | typeof EventType.NodeDeleted;
      /** Decides who receives the parent's NodeChildrenChanged event. */
      readonly parentAcl: readonly Acl[];
    }
  | { readonly type: typeof EventType.NodeDataChanged }
);

interface Outcome {
  readonly error: number;
  readonly node: Znode | undefined;
}

interface CreateBody {
  readonly path: string;
  readonly data: Uint8Array | null;
  readonly acl: readonly Acl[] | null;
  readonly parentCversion: number;
}

interface SetDataBody {
  readonly path: string;
  readonly data: Uint8Array | null;
  readonly version: number;
}

const DONE: Outcome = { error: ErrorCode.OK, node: undefined };
const NO_NODE: Outcome = { error: ErrorCode.NO_NODE, node: undefined };
const NODE_EXISTS: Outcome = { error: ErrorCode.NODE_EXISTS, node: undefined };
