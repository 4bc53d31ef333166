import { type Brand, type JuteWriter, STAT_BYTES } from 'zookeeper-protocol-ts';
import { ByteRange, copyBytes, viewOf } from '../byte-range.ts';
import { assert } from '../invariant.ts';
import { Arena } from './arena.ts';
import { crc32 } from './crc32.ts';
import { DataSlabs } from './data-slabs.ts';
import type { Stamp } from './stamp.ts';
import type { ZnodePath } from './znode-path.ts';

/**
 * The table of znodes. A znode is a slot of {@link SLOT_BYTES} in a page of memory, so a million znodes are only a
 * handful of objects for the garbage collector. A tree grows by adding a page, because copying a million znodes would
 * stall the server. Only the first page starts small and doubles, because most trees are small.
 *
 * A slot starts with the 68 bytes of a Stat, as on the wire. The {@link Column}s follow.
 * Two fields differ from what clients see: `cversion` is the stored one, which counts creates only, and
 * `ephemeralOwner` is the raw owner (`owner.ts`).
 *
 * Paths and data are kept in slabs (`data-slabs.ts`), and their places in columns.
 *
 * The children of a znode are a doubly linked list through four int columns, oldest first. Slot 0 is the root, which is
 * never a child or a sibling, so 0 ends a list. The first child's previous link points to the last child, for
 * appending.
 */

/** The slot number of a live znode. Slots are reused after a delete, so do not keep one across transactions. */
export type Znode = Brand<number, 'Znode'>;

export const ROOT = 0 as Znode;

/** Where a field starts in a slot. The versions and the two counts have 4 bytes, the others 8. */
export const StatField = {
  czxid: 0,
  mzxid: 8,
  ctime: 16,
  mtime: 24,
  version: 32,
  cversion: 36,
  aversion: 40,
  owner: 44,
  dataLength: 52,
  numChildren: 56,
  pzxid: 60,
} as const;
export type StatField = (typeof StatField)[keyof typeof StatField];

/** The page size is a power of two, so that a slot number splits into page and index. */
const PAGE_BITS = 13;
const PAGE_SLOTS = 1 << PAGE_BITS;
const PLACE_MASK = PAGE_SLOTS - 1;
/** The initial size of the first page. */
const FIRST_SLOTS = 256;

/** Where the other fields start in a slot. They are little-endian, and all but the last are 32-bit integers. */
const Column = {
  pathPlace: 68,
  /** 0 in a free slot. */
  pathLength: 72,
  /** {@link NO_DATA} for null. The length is in the Stat. */
  dataPlace: 76,
  aclId: 80,
  /** The znode's contribution to `TreeDigest`, which maintains this column. 0 in a free slot. */
  digest: 84,
  /** 1 if the digest is out of date; 0 in a free slot. */
  stale: 88,
  parent: 92,
  firstChild: 96,
  nextSibling: 100,
  previousSibling: 104,
  /** How many znodes are below this one, and the bytes of their data as a double; 0 in a free slot. */
  descendants: 108,
  descendantBytes: 112,
} as const;
type Column = (typeof Column)[keyof typeof Column];

const SLOT_BYTES = 120;

/** `StatPersisted`, as snapshots have it: a Stat without dataLength and numChildren. */
export const PERSISTED_STAT_BYTES = 60;

/** The place that represents null data. */
const NO_DATA = -0x8000_0000;

/** The parent of the root, and of a znode that is in no list of children. */
const NO_PARENT = -1;

/** From this size on, a znode's data is not checksummed again when only its stat changes. */
const LARGE_DATA_BYTES = 4096;

/** The columns, and which slots are free. Knows nothing of paths' meaning; `DataTree` does. */
export class ZnodeColumns {
  readonly #arena = new Arena();
  readonly #pages = [viewOf(Buffer.alloc(FIRST_SLOTS * SLOT_BYTES))];
  #capacity = FIRST_SLOTS;
  #slotCount = 0;
  readonly #data = new DataSlabs(this.#arena);
  readonly #paths = new DataSlabs(this.#arena);
  readonly #range = new ByteRange();
  readonly #free: Znode[] = [];
  /** The CRC-32 of path and data, for znodes with large data. */
  readonly #contentCrcs = new Map<Znode, number>();

  /** Allocates an unlinked slot without children. Its other fields hold arbitrary values until they are set. */
  allocate(path: ByteRange): Znode {
    const slot = this.#free.pop() ?? this.#newSlot();
    const page = this.#page(slot);
    const at = startOf(slot);
    page.setInt32(at + Column.pathPlace, this.#paths.store(path), true);
    page.setInt32(at + Column.pathLength, path.length, true);
    page.setInt32(at + Column.dataPlace, NO_DATA, true);
    page.setInt32(at + Column.parent, NO_PARENT, true);
    return slot;
  }

  /** Frees a slot. It must have been unlinked and have no children. */
  release(node: Znode): void {
    assert(this.#get(node, Column.firstChild) === 0, 'TREE-1: a znode with children is released');
    this.#paths.release(this.#get(node, Column.pathPlace), this.#get(node, Column.pathLength));
    this.#set(node, Column.pathLength, 0);
    this.#releaseData(node);
    this.#free.push(node);
  }

  /** Slots that are in use or free. */
  get slotCount(): number {
    return this.#slotCount;
  }

  freeSlots(): readonly Znode[] {
    return this.#free;
  }

  /** @param range Default: a shared one, which the next call of any method may move */
  pathBytes(node: Znode, range = this.#range): ByteRange {
    const length = this.#get(node, Column.pathLength);
    assert(length > 0, 'TREE-1: a znode is used after it was deleted');
    return this.#paths.locate(this.#get(node, Column.pathPlace), length, range);
  }

  pathOf(node: Znode): string {
    return this.pathBytes(node).toString();
  }

  hasPath(node: Znode, path: ZnodePath): boolean {
    return this.pathBytes(node).equals(path.range);
  }

  /** The next call of any method may move the range. */
  dataBytes(node: Znode): ByteRange {
    const place = this.#get(node, Column.dataPlace);
    if (place === NO_DATA) return this.#range.setNull();
    return this.#data.locate(place, this.int(node, StatField.dataLength), this.#range);
  }

  /** Copies the bytes. */
  setData(node: Znode, data: ByteRange): void {
    this.#addToAncestors(node, 0, data.length - this.int(node, StatField.dataLength));
    this.#releaseData(node);
    if (!data.isNull) this.#set(node, Column.dataPlace, this.#data.store(data));
    this.setInt(node, StatField.dataLength, data.length);
  }

  #releaseData(node: Znode): void {
    const place = this.#get(node, Column.dataPlace);
    if (place === NO_DATA) return;
    const length = this.int(node, StatField.dataLength);
    if (length >= LARGE_DATA_BYTES) this.#contentCrcs.delete(node);
    this.#data.release(place, length);
    this.#set(node, Column.dataPlace, NO_DATA);
  }

  aclIdOf(node: Znode): number {
    return this.#get(node, Column.aclId);
  }

  setAclId(node: Znode, id: number): void {
    this.#set(node, Column.aclId, id);
  }

  digestOf(node: Znode): number {
    return this.#get(node, Column.digest) >>> 0;
  }

  setDigest(node: Znode, digest: number): void {
    this.#set(node, Column.digest, digest);
  }

  isStale(node: Znode): boolean {
    return this.#get(node, Column.stale) === 1;
  }

  setStale(node: Znode, stale: boolean): void {
    this.#set(node, Column.stale, stale ? 1 : 0);
  }

  /** The CRC-32, unsigned, of path, data and the 60 persisted bytes of the stat, in the order of `DigestCalculator`. */
  crcOf(node: Znode): number {
    let crc = this.#contentCrcOf(node);
    const page = this.#page(node);
    const stat = startOf(node);
    crc = crc32(page, stat + StatField.czxid, 16, crc);
    crc = crc32(page, stat + StatField.pzxid, 8, crc);
    return crc32(page, stat + StatField.ctime, StatField.dataLength - StatField.ctime, crc) >>> 0;
  }

  #contentCrcOf(node: Znode): number {
    const isLarge = this.int(node, StatField.dataLength) >= LARGE_DATA_BYTES;
    const known = isLarge ? this.#contentCrcs.get(node) : undefined;
    if (known !== undefined) return known;
    const path = this.pathBytes(node);
    // The root counts with an empty path.
    const ofPath = node === ROOT ? 0 : crc32(path.view, path.start, path.length);
    const data = this.dataBytes(node);
    const crc = crc32(data.view, data.start, data.length, ofPath);
    if (isLarge) this.#contentCrcs.set(node, crc);
    return crc;
  }

  int(node: Znode, field: StatField): number {
    return this.#page(node).getInt32(startOf(node) + field);
  }

  setInt(node: Znode, field: StatField, value: number): void {
    this.#page(node).setInt32(startOf(node) + field, value);
  }

  /** Zero, the owner of most znodes, allocates no BigInt. */
  long(node: Znode, field: StatField): bigint {
    const page = this.#page(node);
    const at = startOf(node) + field;
    return (page.getInt32(at) | page.getInt32(at + 4)) === 0 ? 0n : page.getBigInt64(at);
  }

  setLong(node: Znode, field: StatField, value: bigint): void {
    this.#page(node).setBigInt64(startOf(node) + field, value);
  }

  readZxid(node: Znode, field: StatField, into: Stamp): Stamp {
    return into.readZxid(this.#page(node), startOf(node) + field);
  }

  setZxid(node: Znode, field: StatField, stamp: Stamp): void {
    stamp.writeZxid(this.#page(node), startOf(node) + field);
  }

  /** A 64-bit field that is a time, exact up to 2^53. */
  time(node: Znode, field: StatField): number {
    const page = this.#page(node);
    const at = startOf(node) + field;
    return page.getInt32(at) * 0x1_0000_0000 + page.getUint32(at + 4);
  }

  setTime(node: Znode, field: StatField, ms: number): void {
    const page = this.#page(node);
    const at = startOf(node) + field;
    page.setInt32(at, Math.floor(ms / 0x1_0000_0000));
    page.setUint32(at + 4, ms >>> 0);
  }

  /** Sets the stat of a new znode without an owner. */
  setNewStat(node: Znode, stamp: Stamp): void {
    const page = this.#page(node);
    const stat = startOf(node);
    stamp.writeZxid(page, stat + StatField.czxid);
    stamp.writeZxid(page, stat + StatField.mzxid);
    stamp.writeZxid(page, stat + StatField.pzxid);
    this.setTime(node, StatField.ctime, stamp.time);
    copyLong(page, stat + StatField.ctime, page, stat + StatField.mtime);
    for (let at: number = StatField.version; at < StatField.dataLength; at += 4) page.setInt32(stat + at, 0);
  }

  /** Sets the stat from its {@link PERSISTED_STAT_BYTES}. */
  setPersistedStat(node: Znode, { view, start }: ByteRange): void {
    const page = this.#page(node);
    copyBytes(view, start, StatField.dataLength, page, startOf(node));
    copyLong(view, start + StatField.dataLength, page, startOf(node) + StatField.pzxid);
  }

  /** Writes the stored Stat. @returns where it starts in the writer's view */
  writeStat(node: Znode, writer: JuteWriter): number {
    const at = writer.reserve(STAT_BYTES);
    copyBytes(this.#page(node), startOf(node), STAT_BYTES, writer.view, at);
    return at;
  }

  /** Writes a znode for a snapshot: `path string, data buffer, acl long, StatPersisted`. The root's path is empty. */
  writePersisted(node: Znode, writer: JuteWriter): void {
    const page = this.#page(node);
    const slot = startOf(node);
    const pathLength = node === ROOT ? 0 : page.getInt32(slot + Column.pathLength, true);
    const dataLength = page.getInt32(slot + StatField.dataLength);
    const dataPlace = page.getInt32(slot + Column.dataPlace, true);
    const aclId = page.getInt32(slot + Column.aclId, true);
    let at = writer.reserve(4 + pathLength + 4 + dataLength + 8 + PERSISTED_STAT_BYTES);
    const { view } = writer;
    view.setInt32(at, pathLength);
    this.#paths.copy(page.getInt32(slot + Column.pathPlace, true), pathLength, view, at + 4);
    at += 4 + pathLength;
    view.setInt32(at, dataPlace === NO_DATA ? -1 : dataLength);
    if (dataLength > 0) this.#data.copy(dataPlace, dataLength, view, at + 4);
    at += 4 + dataLength;
    view.setInt32(at, aclId >> 31);
    view.setInt32(at + 4, aclId);
    at += 8;
    copyBytes(page, slot, StatField.dataLength, view, at);
    copyLong(page, slot + StatField.pzxid, view, at + StatField.dataLength);
  }

  /** The root is its own parent. */
  parentOf(node: Znode): Znode {
    return node === ROOT ? ROOT : (this.#get(node, Column.parent) as Znode);
  }

  /** How many znodes are at and below this one. */
  subtreeCount(node: Znode): number {
    return 1 + this.#get(node, Column.descendants);
  }

  /** Bytes of data at and below this znode. */
  subtreeBytes(node: Znode): number {
    return (
      this.int(node, StatField.dataLength) + this.#page(node).getFloat64(startOf(node) + Column.descendantBytes, true)
    );
  }

  #addToAncestors(node: Znode, count: number, bytes: number): void {
    if (count === 0 && bytes === 0) return;
    for (let above = this.#get(node, Column.parent) as Znode; above !== NO_PARENT;) {
      const page = this.#page(above);
      const at = startOf(above);
      page.setInt32(at + Column.descendants, page.getInt32(at + Column.descendants, true) + count, true);
      page.setFloat64(at + Column.descendantBytes, page.getFloat64(at + Column.descendantBytes, true) + bytes, true);
      above = page.getInt32(at + Column.parent, true) as Znode;
    }
  }

  /** 0 if there is none. */
  firstChildOf(node: Znode): Znode {
    return this.#get(node, Column.firstChild) as Znode;
  }

  /** 0 for the last child. */
  nextSiblingOf(node: Znode): Znode {
    return this.#get(node, Column.nextSibling) as Znode;
  }

  /** The previous sibling. For the first child, the last one. */
  previousSiblingOf(node: Znode): Znode {
    return this.#get(node, Column.previousSibling) as Znode;
  }

  /** Appends a znode to its parent's children. */
  link(node: Znode, parent: Znode): void {
    const first = this.firstChildOf(parent);
    this.#set(node, Column.parent, parent);
    this.#set(node, Column.nextSibling, 0);
    if (first === ROOT) {
      this.#set(parent, Column.firstChild, node);
      this.#set(node, Column.previousSibling, node);
    } else {
      const last = this.previousSiblingOf(first);
      this.#set(last, Column.nextSibling, node);
      this.#set(node, Column.previousSibling, last);
      this.#set(first, Column.previousSibling, node);
    }
    this.setInt(parent, StatField.numChildren, this.int(parent, StatField.numChildren) + 1);
    this.#addToAncestors(node, this.subtreeCount(node), this.subtreeBytes(node));
  }

  /** Takes a znode out of its parent's children. */
  unlink(node: Znode): void {
    const parent = this.parentOf(node);
    const first = this.firstChildOf(parent);
    const next = this.nextSiblingOf(node);
    const previous = this.previousSiblingOf(node);
    if (node === first) this.#set(parent, Column.firstChild, next);
    else this.#set(previous, Column.nextSibling, next);
    if (next !== ROOT) this.#set(next, Column.previousSibling, previous);
    else if (node !== first) this.#set(first, Column.previousSibling, previous);
    this.setInt(parent, StatField.numChildren, this.int(parent, StatField.numChildren) - 1);
    this.#addToAncestors(node, -this.subtreeCount(node), -this.subtreeBytes(node));
    this.#set(node, Column.parent, NO_PARENT);
  }

  #newSlot(): Znode {
    if (this.#slotCount === this.#capacity) this.#grow();
    return this.#slotCount++ as Znode;
  }

  #grow(): void {
    if (this.#capacity >= PAGE_SLOTS) this.#pages.push(viewOf(this.#arena.allocate(PAGE_SLOTS * SLOT_BYTES)));
    else {
      const first = this.#page(ROOT);
      this.#pages[0] = viewOf(Buffer.alloc(first.byteLength * 2));
      copyBytes(first, 0, first.byteLength, this.#page(ROOT), 0);
    }
    this.#capacity += Math.min(this.#capacity, PAGE_SLOTS);
  }

  #get(node: Znode, column: Column): number {
    return this.#page(node).getInt32(startOf(node) + column, true);
  }

  #set(node: Znode, column: Column, value: number): void {
    this.#page(node).setInt32(startOf(node) + column, value, true);
  }

  #page(node: Znode): DataView {
    return this.#pages[node >> PAGE_BITS] as DataView; // Only `allocate` makes slot numbers, and pages are never removed.
  }
}

/** Where a slot starts in its page. */
const startOf = (node: Znode): number => (node & PLACE_MASK) * SLOT_BYTES;

function copyLong(from: DataView, start: number, to: DataView, at: number): void {
  to.setInt32(at, from.getInt32(start, true), true);
  to.setInt32(at + 4, from.getInt32(start + 4, true), true);
}
