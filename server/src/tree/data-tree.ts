import {
  type Acl,
  type JuteWriter,
  parentOf,
  READ_ACL,
  type SessionId,
  type Stat,
  toSessionId,
  toZxid,
  ZERO_ZXID,
  type Zxid,
} from 'zookeeper-protocol-ts';
import { ByteRange, equalBytes } from '../byte-range.ts';
import { assert } from '../invariant.ts';
import { AclTable } from './acl-table.ts';
import { Grandchildren } from './grandchildren.ts';
import { CONTAINER_OWNER, isEphemeralOwner, NO_OWNER, ownerSeenByClients, ttlOf } from './owner.ts';
import { PathIndex } from './path-index.ts';
import { Stamp } from './stamp.ts';
import { assertConsistent } from './tree-consistency.ts';
import { TreeDigest } from './tree-digest.ts';
import { TreeImage } from './tree-image.ts';
import { ROOT, StatField, type Znode, ZnodeColumns } from './znode.ts';
import { type CreateFields, encodeStat, type NewZnode, type RestoredZnode } from './znode-contents.ts';
import { isReserved, ROOT_PATH, ZnodePath } from './znode-path.ts';

/** The znode that shows the members of the ensemble. */
export const CONFIG_PATH = '/zookeeper/config';

/**
 * The tree of znodes (Apache ZooKeeper's `DataTree`): what it holds, and how a transaction changes it. It checks
 * neither permissions nor versions; that was done before the transaction was proposed.
 *
 * Changes are idempotent, because the log is replayed over fuzzy snapshots that may already contain them. Creating an
 * existing znode or deleting a missing one still updates the parent, whose counters never decrease.
 *
 * The methods that end in `At` take fields in place, and serve requests. Their twins take strings and objects.
 *
 * Invariants: every znode except the root appears once among its parent's children (TREE-1). A session's ephemerals are
 * exactly the znodes that it owns (TREE-2). The sets of containers and TTL znodes match the owner fields (TREE-5). An
 * ACL's reference count is the number of znodes that have it (TREE-6). {@link assertConsistent} checks all four.
 */
export class DataTree {
  readonly #columns = new ZnodeColumns();
  readonly #slots = new PathIndex<Znode>(this.#columns);
  readonly #acls: AclTable;
  readonly #digest = new TreeDigest(this.#columns);
  /** The images in progress. Each is notified before a znode changes. */
  #images: TreeImage[] = [];
  readonly #walks = new Set<Grandchildren>();
  readonly #ephemerals = new Map<SessionId, Set<Znode>>();
  readonly #containers = new Set<Znode>();
  readonly #ttlZnodes = new Set<Znode>();
  /** Restored parents whose children did not come oldest first. Empty when the tree is restored. */
  readonly #unsorted = new Set<Znode>();
  /** Reused within one step each. */
  readonly #path = new ZnodePath();
  readonly #stamp = new Stamp();
  readonly #otherStamp = new Stamp();
  /** The parent that was found last, or the root. Siblings often follow each other, in snapshots and in requests. */
  #lastParent = ROOT;
  #ephemeralCount = 0;
  #approximateBytes = 0;

  /**
   * A fresh tree: the root and the reserved znodes below /zookeeper.
   * @param restoredAcls the ACL table of a snapshot: then the tree has the root only, and waits for {@link restore} and
   *   {@link finishRestore}
   */
  constructor(restoredAcls?: Iterable<readonly [id: number, acl: readonly Acl[]]>) {
    this.#acls = new AclTable(restoredAcls);
    this.#add(ROOT_PATH, NO_BYTES, null, NO_OWNER, new Stamp());
    if (restoredAcls === undefined) this.#addReserved();
  }

  /** The znodes, as `srvr` and `zk_znode_count` count them: Apache ZooKeeper has the root under two names. */
  get nodeCount(): number {
    return this.#slots.size + 1;
  }

  /** Znodes that belong to a session. */
  get ephemeralCount(): number {
    return this.#ephemeralCount;
  }

  /** Bytes of all data, and UTF-16 units of all paths: `zk_approximate_data_size`. */
  get approximateDataSize(): number {
    return this.#approximateBytes;
  }

  /** About the memory that the tree takes: `tree_memory_bytes`. */
  get memoryBytes(): number {
    return this.#approximateBytes + this.nodeCount * ZNODE_BYTES + this.#acls.bytes;
  }

  /** The digest of the tree as it is now, unsigned 64 bits, see {@link TreeDigest}. */
  get digest(): bigint {
    return this.#digest.sum;
  }

  find(path: string): Znode | undefined {
    return this.#slots.get(ZnodePath.of(path));
  }

  findAt(path: ZnodePath): Znode | undefined {
    return this.#slots.get(path);
  }

  /** Whether it is below /zookeeper. */
  isReserved(node: Znode): boolean {
    return isReserved(this.#columns.pathBytes(node));
  }

  pathOf(node: Znode): string {
    return this.#columns.pathOf(node);
  }

  /** A view of the stored bytes. Do not modify it. It is valid until the znode is set or deleted. */
  data(node: Znode): Uint8Array | null {
    const data = this.#columns.dataBytes(node);
    return data.isNull ? null : data.toBytes();
  }

  /** Writes {@link data} as a buffer. */
  writeData(node: Znode, writer: JuteWriter): void {
    this.#columns.dataBytes(node).write(writer);
  }

  /** Shared by all znodes with the same ACL. */
  aclOf(node: Znode): readonly Acl[] {
    return this.#acls.get(this.#columns.aclIdOf(node));
  }

  /** The ACL of its parent; the root's is its own. */
  parentAclOf(node: Znode): readonly Acl[] {
    return this.aclOf(this.#columns.parentOf(node));
  }

  /** Names, not paths, oldest first. */
  children(node: Znode): string[] {
    const names: string[] = [];
    const nameStart = node === ROOT ? 1 : this.pathOf(node).length + 1;
    for (let child = this.#columns.firstChildOf(node); child !== ROOT; child = this.#columns.nextSiblingOf(child)) {
      names.push(this.pathOf(child).slice(nameStart));
    }
    return names;
  }

  /** {@link endWalk} must follow. */
  beginWalk(top: Znode): Grandchildren {
    const walk = new Grandchildren(this.#columns, top);
    this.#walks.add(walk);
    return walk;
  }

  endWalk(walk: Grandchildren): void {
    this.#walks.delete(walk);
  }

  /** Writes {@link children} as a vector. @returns the bytes of the names */
  writeChildren(node: Znode, writer: JuteWriter): number {
    const columns = this.#columns;
    const nameStart = node === ROOT ? 1 : columns.pathBytes(node).length + 1;
    let bytes = 0;
    writer.writeInt(this.numChildren(node));
    for (let child = columns.firstChildOf(node); child !== ROOT; child = columns.nextSiblingOf(child)) {
      const name = columns.pathBytes(child);
      name.start += nameStart;
      name.length -= nameStart;
      name.write(writer);
      bytes += name.length;
    }
    return bytes;
  }

  numChildren(node: Znode): number {
    return this.#columns.int(node, StatField.numChildren);
  }

  version(node: Znode): number {
    return this.#columns.int(node, StatField.version);
  }

  /** The stored cversion, which counts creates of children only: the number of the next sequential child. */
  cversion(node: Znode): number {
    return this.#columns.int(node, StatField.cversion);
  }

  aversion(node: Znode): number {
    return this.#columns.int(node, StatField.aversion);
  }

  czxid(node: Znode): Zxid {
    return toZxid(this.#columns.long(node, StatField.czxid));
  }

  mzxid(node: Znode): Zxid {
    return toZxid(this.#columns.long(node, StatField.mzxid));
  }

  pzxid(node: Znode): Zxid {
    return toZxid(this.#columns.long(node, StatField.pzxid));
  }

  /** When its data was last changed: the leader's wall clock, ms since 1970. */
  mtime(node: Znode): number {
    return this.#columns.time(node, StatField.mtime);
  }

  /** Bytes of its data. */
  dataLength(node: Znode): number {
    return this.#columns.int(node, StatField.dataLength);
  }

  /** The raw field, see `owner.ts`. */
  owner(node: Znode): bigint {
    return this.#columns.long(node, StatField.owner);
  }

  /** The `Stat` as clients see it. */
  stat(node: Znode): Stat {
    const columns = this.#columns;
    return {
      czxid: this.czxid(node),
      mzxid: this.mzxid(node),
      ctime: columns.time(node, StatField.ctime),
      mtime: columns.time(node, StatField.mtime),
      version: this.version(node),
      cversion: this.#cversionSeenByClients(node),
      aversion: this.aversion(node),
      ephemeralOwner: ownerSeenByClients(this.owner(node)),
      dataLength: columns.int(node, StatField.dataLength),
      numChildren: this.numChildren(node),
      pzxid: this.pzxid(node),
    };
  }

  /** Writes the 68 bytes of {@link stat} without building the object. All but two fields are copied from the slot. */
  writeStat(node: Znode, writer: JuteWriter): void {
    const at = this.#columns.writeStat(node, writer);
    writer.view.setInt32(at + StatField.cversion, this.#cversionSeenByClients(node));
    const owner = this.owner(node);
    if (owner !== NO_OWNER) writer.view.setBigInt64(at + StatField.owner, ownerSeenByClients(owner));
  }

  /**
   * Creates a znode; its data is copied. If it exists already, only its ACL becomes the given one, as a replay needs
   * it. The parent's cversion and pzxid are raised in both cases.
   * @returns undefined if it exists already, or if its parent doesn't exist
   */
  create({ path, data, acl, owner, parentCversion, zxid, time }: NewZnode): Znode | undefined {
    const fields = { path: ZnodePath.of(path), data: ByteRange.of(data), acl, parentCversion };
    return this.createAt(fields, owner, Stamp.of(zxid, time));
  }

  createAt({ path, data, acl, parentCversion }: CreateFields, owner: bigint, stamp: Stamp): Znode | undefined {
    const parent = this.#findParent(path);
    if (parent === undefined) return undefined;
    this.#raiseCversion(parent, parentCversion);
    this.#raisePzxid(parent, stamp);
    const existing = this.#slots.get(path);
    if (existing !== undefined) {
      this.#beforeChange(existing);
      this.#replaceAcl(existing, acl);
      return undefined;
    }
    const node = this.#add(path, data, acl, owner, stamp);
    this.#columns.link(node, parent);
    return node;
  }

  /**
   * Deletes a znode. Raises the parent's pzxid even if the znode is missing. The znode has children only when a replay
   * deletes an earlier incarnation. They are deleted too, and the rest of the log or multi creates them again.
   * @returns false if it doesn't exist
   */
  delete(path: string, zxid: Zxid): boolean {
    return this.deleteAt(ZnodePath.of(path), Stamp.of(zxid));
  }

  deleteAt(path: ZnodePath, stamp: Stamp): boolean {
    const node = this.#slots.get(path);
    assert(node !== ROOT, 'TREE-1: the root is deleted');
    const parent = node === undefined ? this.#findParent(path) : this.#columns.parentOf(node);
    if (parent !== undefined) this.#raisePzxid(parent, stamp);
    if (node === undefined) return false;
    this.#removeSubtree(node, stamp);
    return true;
  }

  /**
   * Replaces the data, which is copied.
   * @param version the version afterwards
   */
  setData(node: Znode, data: Uint8Array | null, version: number, zxid: Zxid, time: number): void {
    this.setDataAt(node, ByteRange.of(data), version, Stamp.of(zxid, time));
  }

  setDataAt(node: Znode, data: ByteRange, version: number, stamp: Stamp): void {
    this.#replaceData(node, data);
    const columns = this.#columns;
    columns.setInt(node, StatField.version, version);
    columns.setZxid(node, StatField.mzxid, stamp);
    columns.setTime(node, StatField.mtime, stamp.time);
  }

  /**
   * Copies in new data without changing versions or zxids. Quota usage is updated this way, outside any transaction.
   */
  overwriteData(node: Znode, data: Uint8Array | string): void {
    this.#replaceData(node, ByteRange.of(data));
  }

  #replaceData(node: Znode, data: ByteRange): void {
    this.#beforeChange(node);
    this.#approximateBytes += data.length - this.dataLength(node);
    this.#columns.setData(node, data);
  }

  /** @param version the aversion afterwards */
  setAcl(node: Znode, acl: readonly Acl[] | null, version: number): void {
    this.#beforeChange(node);
    this.#replaceAcl(node, acl);
    this.#columns.setInt(node, StatField.aversion, version);
  }

  /** Paths of the znodes that a session owns, oldest first. */
  ephemeralsOf(session: SessionId): readonly string[] {
    const nodes = this.#ephemerals.get(session);
    if (nodes !== undefined) return Array.from(nodes, (node) => this.pathOf(node));
    if (ttlOf(session) === undefined) return [];
    // Apache ZooKeeper with server id 255 and under five hours of machine uptime creates session ids that look like TTL
    // owners.
    return [...this.#ttlZnodes].filter((node) => this.owner(node) === session).map((node) => this.pathOf(node));
  }

  ephemeralCountOf(session: SessionId): number {
    return this.#ephemerals.get(session)?.size ?? 0;
  }

  sessionsWithEphemerals(): IterableIterator<SessionId> {
    return this.#ephemerals.keys();
  }

  containers(): IterableIterator<Znode> {
    return this.#containers.values();
  }

  ttlZnodes(): IterableIterator<Znode> {
    return this.#ttlZnodes.values();
  }

  /** @internal */
  get containerCount(): number {
    return this.#containers.size;
  }

  /** @internal The number of containers and TTL znodes. */
  get expiringCount(): number {
    return this.#containers.size + this.#ttlZnodes.size;
  }

  /** How many znodes are below a path; 0 for a missing one. */
  allChildrenNumber(path: string): number {
    return Math.max(0, this.usageOf(path).count - 1);
  }

  /** Znodes at and below a path, and the bytes of their data; zeros for a missing one. */
  usageOf(path: string): { readonly count: number; readonly bytes: number } {
    const top = this.find(path);
    if (top === undefined) return { count: 0, bytes: 0 };
    return { count: this.#columns.subtreeCount(top), bytes: this.#columns.subtreeBytes(top) };
  }

  // Snapshots.

  /** All znodes, parents before their children. The tree must stay as it is until the end. */
  *znodes(): Generator<Znode> {
    let node = ROOT;
    do {
      yield node;
      node = this.#nextInSubtree(node, ROOT);
    } while (node !== ROOT);
  }

  /** Begins the image of a snapshot: all znodes as they are now. {@link endImage} must end it. */
  startImage(): TreeImage {
    const image = new TreeImage(this.#columns);
    this.#images.push(image);
    return image;
  }

  /** The image needs no more znodes, or is given up. */
  endImage(image: TreeImage): void {
    this.#images = this.#images.filter((other) => other !== image);
  }

  /** The ACL table: id and list. A znode with {@link aclId} -1 has the open ACL, which is not in it. */
  acls(): Iterable<readonly [id: number, acl: readonly Acl[]]> {
    return this.#acls;
  }

  aclId(node: Znode): number {
    return this.#columns.aclIdOf(node);
  }

  /**
   * Inserts a znode from a snapshot, replacing any existing one. The root is `/`, whatever the file calls it.
   * @returns false if its parent didn't come before: then the snapshot is broken
   */
  restore({ path, data, aclId, stat }: RestoredZnode): boolean {
    return this.restoreAt(ZnodePath.of(path), ByteRange.of(data), aclId, encodeStat(stat));
  }

  restoreAt(path: ZnodePath, data: ByteRange, aclId: number, stat: ByteRange): boolean {
    const parent = path.isAbsolute ? this.#findParent(path) : undefined;
    if (parent === undefined) return false;
    const keptAclId = this.#acls.acquireRestored(aclId);
    const existing = this.#slots.get(path);
    if (existing !== undefined) this.#forgetContents(existing);
    const node = existing ?? this.#allocate(path);
    this.#columns.setPersistedStat(node, stat);
    this.#fill(node, data, keptAclId, this.owner(node));
    if (node === ROOT) return true;
    if (existing === undefined) this.#columns.link(node, parent);
    const previous = this.#columns.previousSiblingOf(node);
    if (existing !== undefined || (previous !== node && this.#byAge(previous, node) > 0)) this.#unsorted.add(parent);
    return true;
  }

  /**
   * Ends a restore: drops ACLs that nothing uses, adds reserved znodes that an old snapshot doesn't have, and sorts
   * children.
   */
  finishRestore(): void {
    this.#acls.purgeUnused();
    this.#addReserved();
    for (const parent of this.#unsorted) this.#sortChildren(parent);
    this.#unsorted.clear();
  }

  #sortChildren(parent: Znode): void {
    const children: Znode[] = [];
    for (let child = this.#columns.firstChildOf(parent); child !== ROOT; child = this.#columns.nextSiblingOf(child)) {
      children.push(child);
    }
    for (const child of children.sort((a, b) => this.#byAge(a, b))) {
      this.#columns.unlink(child);
      this.#columns.link(child, parent);
    }
  }

  /**
   * Negative if `a` is older. Znodes of one transaction are ordered by name, because a snapshot does not record their
   * order.
   */
  #byAge(a: Znode, b: Znode): number {
    const czxidOfA = this.#columns.readZxid(a, StatField.czxid, this.#stamp);
    const czxidOfB = this.#columns.readZxid(b, StatField.czxid, this.#otherStamp);
    return czxidOfA.compare(czxidOfB) || (this.pathOf(a) < this.pathOf(b) ? -1 : 1);
  }

  /**
   * Checks the four invariants of the class comment. For tests, the simulator and samples: it walks the whole tree.
   * @throws InvariantError
   */
  assertConsistent(): void {
    assertConsistent(this, { columns: this.#columns, acls: this.#acls, ephemerals: this.#ephemerals });
  }

  #findParent(path: ZnodePath): Znode | undefined {
    const { view, start, length } = this.#columns.pathBytes(this.#lastParent);
    const isSibling = length === path.lastSlash && equalBytes(view, start, length, path.range.view, path.range.start);
    if (isSibling) return this.#lastParent;
    const parent = this.#slots.get(path.parent(this.#path));
    this.#lastParent = parent ?? ROOT;
    return parent;
  }

  #cversionSeenByClients(node: Znode): number {
    // Clients see creates plus deletes, and the deletes are the creates minus the remaining children.
    return (2 * this.cversion(node) - this.numChildren(node)) | 0;
  }

  /** TREE-3. The counter wraps, so "larger" means ahead by less than half of its range. */
  #raiseCversion(node: Znode, cversion: number): void {
    const current = this.cversion(node);
    const raised = cversion === INCREMENT ? (current + 1) | 0 : cversion;
    if (((raised - current) | 0) <= 0) return;
    this.#beforeChange(node);
    this.#columns.setInt(node, StatField.cversion, raised);
  }

  #raisePzxid(node: Znode, stamp: Stamp): void {
    if (stamp.compare(this.#columns.readZxid(node, StatField.pzxid, this.#stamp)) <= 0) return;
    this.#beforeChange(node);
    this.#columns.setZxid(node, StatField.pzxid, stamp);
  }

  /** Call this before changing any field that the digest or an image covers. */
  #beforeChange(node: Znode): void {
    if (this.#images.length > 0) this.#notifyImages(node);
    this.#digest.changed(node);
  }

  #notifyImages(node: Znode): void {
    for (const image of this.#images) image.beforeChange(node);
  }

  #replaceAcl(node: Znode, acl: readonly Acl[] | null): void {
    const former = this.#columns.aclIdOf(node);
    // Acquire before releasing, so that an ACL used only by this znode keeps its id when it is set again.
    this.#columns.setAclId(node, this.#acls.acquire(acl));
    this.#acls.release(former);
  }

  /**
   * Shows the members of the ensemble in `/zookeeper/config`. Each server does this locally, outside transactions and
   * the digest.
   */
  setConfig(text: Uint8Array, time: number, version: Zxid = ZERO_ZXID): void {
    const node = this.find(CONFIG_PATH);
    assert(node !== undefined, 'TREE-1: a reserved znode is missing');
    // After a reconfiguration, its transaction has set the text already.
    if (version === ZERO_ZXID || this.stat(node).mzxid !== version) this.setData(node, text, -1, version, time);
  }

  #addReserved(): void {
    for (const path of ['/zookeeper', '/zookeeper/quota', CONFIG_PATH]) {
      if (this.find(path) !== undefined) continue;
      const parent = this.find(parentOf(path));
      assert(parent !== undefined, 'TREE-1: a reserved znode has no parent', { path });
      const node = this.#add(ZnodePath.of(path), NO_BYTES, null, NO_OWNER, new Stamp());
      this.#columns.link(node, parent);
      // Apache ZooKeeper sets this ACL with the version "any", and stores that.
      if (path === CONFIG_PATH) this.setAcl(node, READ_ACL, -1);
    }
  }

  /** Adds a znode without linking it to a parent. */
  #add(path: ZnodePath, data: ByteRange, acl: readonly Acl[] | null, owner: bigint, stamp: Stamp): Znode {
    const node = this.#allocate(path);
    this.#columns.setNewStat(node, stamp);
    if (owner !== NO_OWNER) this.#columns.setLong(node, StatField.owner, owner);
    this.#fill(node, data, this.#acls.acquire(acl), owner);
    return node;
  }

  #allocate(path: ZnodePath): Znode {
    const node = this.#columns.allocate(path.range);
    this.#slots.add(path, node);
    this.#approximateBytes += path.units;
    return node;
  }

  #fill(node: Znode, data: ByteRange, aclId: number, owner: bigint): void {
    this.#digest.changed(node);
    this.#columns.setAclId(node, aclId);
    this.#columns.setData(node, data);
    this.#approximateBytes += data.length;
    if (owner !== NO_OWNER) this.#rememberOwner(node, owner);
  }

  #rememberOwner(node: Znode, owner: bigint): void {
    if (owner === CONTAINER_OWNER) this.#containers.add(node);
    else if (ttlOf(owner) !== undefined) this.#ttlZnodes.add(node);
    else if (isEphemeralOwner(owner)) {
      const session = toSessionId(owner);
      const nodes = this.#ephemerals.get(session);
      if (nodes === undefined) this.#ephemerals.set(session, new Set([node]));
      else nodes.add(node);
      this.#ephemeralCount++;
    }
  }

  /** Undoes the effects of `#fill` outside the columns. */
  #forgetContents(node: Znode): void {
    this.#approximateBytes -= this.#columns.int(node, StatField.dataLength);
    this.#acls.release(this.#columns.aclIdOf(node));
    const owner = this.owner(node);
    if (owner === NO_OWNER) return;
    this.#containers.delete(node);
    this.#ttlZnodes.delete(node);
    if (!isEphemeralOwner(owner)) return;
    const session = toSessionId(owner);
    const nodes = this.#ephemerals.get(session);
    assert(nodes?.delete(node) === true, 'TREE-2: an ephemeral that its session lacks');
    if (nodes.size === 0) this.#ephemerals.delete(session);
    this.#ephemeralCount--;
  }

  /** Deepest first, and without recursion: a path may have as many components as a request has bytes. */
  #removeSubtree(top: Znode, stamp: Stamp): void {
    let node = top;
    for (;;) {
      const child = this.#columns.firstChildOf(node);
      if (child !== ROOT) {
        assert(this.czxid(child) >= stamp.zxid, 'TREE-1: a znode with children of its own life is deleted');
        node = child;
        continue;
      }
      const parent = this.#columns.parentOf(node);
      this.#remove(node);
      if (node === top) return;
      node = parent;
    }
  }

  #remove(node: Znode): void {
    this.#columns.pathBytes(node, this.#path.range);
    const path = this.#path.scan();
    if (this.#images.length > 0) this.#notifyImages(node);
    this.#digest.removed(node);
    this.#forgetContents(node);
    this.#approximateBytes -= path.units;
    this.#slots.delete(path, node);
    if (this.#walks.size > 0) for (const walk of this.#walks) walk.passOver(node);
    this.#columns.unlink(node);
    this.#columns.release(node);
    if (node === this.#lastParent) this.#lastParent = ROOT;
  }

  /** The znode after `node` in a walk through the subtree of `top`, parents first; `top` at the end. */
  #nextInSubtree(node: Znode, top: Znode): Znode {
    const child = this.#columns.firstChildOf(node);
    if (child !== ROOT) return child;
    let last = node;
    while (last !== top) {
      const sibling = this.#columns.nextSiblingOf(last);
      if (sibling !== ROOT) return sibling;
      last = this.#columns.parentOf(last);
    }
    return top;
  }
}

/** The parentCversion of old logs: increment the parent's current value. */
const INCREMENT = -1;

/** Shared by all znodes with empty data. */
const NO_BYTES = ByteRange.of(new Uint8Array(0));

/** What a znode takes in memory beside its name, data and ACL. */
export const ZNODE_BYTES = 200;
