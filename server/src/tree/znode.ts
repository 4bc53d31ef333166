import { type Brand, type JuteWriter, STAT_BYTES } from 'zookeeper-protocol-ts';
import { assert } from '../invariant.ts';
import { crc32, crc32OfText } from './crc32.ts';
import { DataSlabs } from './data-slabs.ts';

/**
 * Columnar storage of znodes. A znode is a slot index into a few arrays, so a million znodes are only a handful of
 * objects for the garbage collector. The arrays are split into pages of {@link PAGE_SLOTS} slots. A tree grows by
 * adding a page, because copying a million znodes would stall the server. Only the first page starts small and doubles,
 * because most trees are small.
 *
 * Stat fields are stored in one byte slab, 68 bytes per slot, in the order and the byte order of a Stat on the wire.
 * Two fields differ from what clients see: `cversion` is the stored one, which counts creates only, and
 * `ephemeralOwner` is the raw owner (`owner.ts`).
 *
 * Data is kept in slabs (`data-slabs.ts`), and its place in a column.
 *
 * The children of a znode are a doubly linked list through four int columns, oldest first. Slot 0 is the root, which is
 * never a child or a sibling, so 0 ends a list. The first child's previous link points to the last child, for
 * appending.
 */

/** The slot number of a live znode. Slots are reused after a delete, so do not keep one across transactions. */
export type Znode = Brand<number, 'Znode'>;

export const ROOT = 0 as Znode;

/** Where a field starts in the 68 bytes of a slot. The versions and the two counts have 4 bytes, the others 8. */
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
  end: STAT_BYTES,
} as const;
export type StatField = (typeof StatField)[keyof typeof StatField];

/**
 * The page size is a power of two, so that a slot number splits into page and index. Only written memory is committed,
 * so pages may be large. With pages of 2^12 slots, random changes of 200,000 znodes took a third longer.
 */
const PAGE_BITS = 16;
const PAGE_SLOTS = 1 << PAGE_BITS;
const PLACE_MASK = PAGE_SLOTS - 1;
/** The initial size of the first page. */
const FIRST_SLOTS = 256;

/** The columns of a range of slots. */
class Page {
  readonly slots: number;
  /** Undefined in a free slot. */
  readonly paths: (string | undefined)[];
  /** 68 bytes a slot. */
  readonly statBytes: Uint8Array;
  /** The same memory. */
  readonly stats: DataView;
  /** Where the data is; {@link NO_DATA} for null. Its length is in the Stat. */
  readonly dataPlaces: Int32Array;
  /** Each znode's contribution to `TreeDigest`, which maintains this column. 0 in a free slot. */
  readonly digests: Uint32Array;
  /** 1 if the digest is out of date; 0 in a free slot. */
  readonly stale: Uint8Array;
  readonly aclIds: Int32Array;
  readonly parents: Int32Array;
  readonly firstChildren: Int32Array;
  readonly nextSiblings: Int32Array;
  readonly previousSiblings: Int32Array;
  /** How many znodes are below each one, and the bytes of their data; 0 in a free slot. */
  readonly descendants: Int32Array;
  readonly descendantBytes: Float64Array;

  /** @param smaller a page whose contents move into this one; it must not be used afterwards */
  constructor(slots: number, smaller?: Page) {
    this.slots = slots;
    this.paths = smaller?.paths ?? [];
    this.statBytes = new Uint8Array(slots * STAT_BYTES);
    this.stats = new DataView(this.statBytes.buffer);
    this.dataPlaces = new Int32Array(slots);
    this.digests = new Uint32Array(slots);
    this.stale = new Uint8Array(slots);
    this.aclIds = new Int32Array(slots);
    this.parents = new Int32Array(slots);
    this.firstChildren = new Int32Array(slots);
    this.nextSiblings = new Int32Array(slots);
    this.previousSiblings = new Int32Array(slots);
    this.descendants = new Int32Array(slots);
    this.descendantBytes = new Float64Array(slots);
    if (smaller === undefined) return;
    this.descendants.set(smaller.descendants);
    this.descendantBytes.set(smaller.descendantBytes);
    this.statBytes.set(smaller.statBytes);
    this.dataPlaces.set(smaller.dataPlaces);
    this.digests.set(smaller.digests);
    this.stale.set(smaller.stale);
    this.aclIds.set(smaller.aclIds);
    this.parents.set(smaller.parents);
    this.firstChildren.set(smaller.firstChildren);
    this.nextSiblings.set(smaller.nextSiblings);
    this.previousSiblings.set(smaller.previousSiblings);
  }
}

/** The place that represents null data. */
const NO_DATA = -0x8000_0000;

/** The parent of the root, and of a znode that is in no list of children. */
const NO_PARENT = -1;

/** From this size on, a znode's data is not checksummed again when only its stat changes. */
const LARGE_DATA_BYTES = 4096;

/** The columns, and which slots are free. Knows nothing of paths' meaning; `DataTree` does. */
export class ZnodeColumns {
  readonly #pages: Page[] = [];
  #slotCount = 0;
  readonly #data = new DataSlabs();
  readonly #free: Znode[] = [];
  /** The CRC-32 of path and data, for znodes with large data. */
  readonly #contentCrcs = new Map<Znode, number>();

  /** Allocates an unlinked slot without children. Its other fields hold arbitrary values until they are set. */
  allocate(path: string): Znode {
    const slot = this.#free.pop() ?? this.#newSlot();
    this.#page(slot).paths[slot & PLACE_MASK] = path;
    this.#page(slot).dataPlaces[slot & PLACE_MASK] = NO_DATA;
    this.#page(slot).parents[slot & PLACE_MASK] = NO_PARENT;
    return slot;
  }

  /** Frees a slot. It must have been unlinked and have no children. */
  release(node: Znode): void {
    assert(this.#page(node).firstChildren[node & PLACE_MASK] === 0, 'TREE-1: a znode with children is released');
    this.#page(node).paths[node & PLACE_MASK] = undefined;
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

  pathOf(node: Znode): string {
    const path = this.#page(node).paths[node & PLACE_MASK];
    assert(path !== undefined, 'TREE-1: a znode is used after it was deleted');
    return path;
  }

  /** A view that is valid until the znode's data is set again, or the znode deleted. */
  dataOf(node: Znode): Uint8Array | null {
    const place = this.#page(node).dataPlaces[node & PLACE_MASK] ?? NO_DATA;
    return place === NO_DATA ? null : this.#data.view(place, this.int(node, StatField.dataLength));
  }

  /** Copies the bytes. */
  setData(node: Znode, data: Uint8Array | null): void {
    this.#addToAncestors(node, 0, (data?.length ?? 0) - this.int(node, StatField.dataLength));
    this.#releaseData(node);
    if (data !== null) this.#page(node).dataPlaces[node & PLACE_MASK] = this.#data.store(data);
    this.setInt(node, StatField.dataLength, data === null ? 0 : data.length);
  }

  #releaseData(node: Znode): void {
    const place = this.#page(node).dataPlaces[node & PLACE_MASK] ?? NO_DATA;
    if (place === NO_DATA) return;
    const length = this.int(node, StatField.dataLength);
    if (length >= LARGE_DATA_BYTES) this.#contentCrcs.delete(node);
    this.#data.release(place, length);
    this.#page(node).dataPlaces[node & PLACE_MASK] = NO_DATA;
  }

  aclIdOf(node: Znode): number {
    return this.#page(node).aclIds[node & PLACE_MASK] ?? 0;
  }

  setAclId(node: Znode, id: number): void {
    this.#page(node).aclIds[node & PLACE_MASK] = id;
  }

  digestOf(node: Znode): number {
    return this.#page(node).digests[node & PLACE_MASK] ?? 0;
  }

  setDigest(node: Znode, digest: number): void {
    this.#page(node).digests[node & PLACE_MASK] = digest;
  }

  isStale(node: Znode): boolean {
    return this.#page(node).stale[node & PLACE_MASK] === 1;
  }

  setStale(node: Znode, stale: boolean): void {
    this.#page(node).stale[node & PLACE_MASK] = stale ? 1 : 0;
  }

  /** The CRC-32, unsigned, of path, data and the 60 persisted bytes of the stat, in the order of `DigestCalculator`. */
  crcOf(node: Znode, path: string): number {
    let crc = this.#contentCrcOf(node, path);
    const { statBytes } = this.#page(node);
    const stat = statAt(node);
    crc = crc32(statBytes, crc, stat + StatField.czxid, stat + StatField.ctime);
    crc = crc32(statBytes, crc, stat + StatField.pzxid, stat + StatField.end);
    return crc32(statBytes, crc, stat + StatField.ctime, stat + StatField.dataLength) >>> 0;
  }

  #contentCrcOf(node: Znode, path: string): number {
    const data = this.dataOf(node);
    if (data === null) return crc32OfText(path);
    if (data.length < LARGE_DATA_BYTES) return crc32(data, crc32OfText(path));
    const crc = this.#contentCrcs.get(node) ?? crc32(data, crc32OfText(path));
    this.#contentCrcs.set(node, crc);
    return crc;
  }

  int(node: Znode, field: StatField): number {
    return this.#page(node).stats.getInt32(statAt(node) + field);
  }

  setInt(node: Znode, field: StatField, value: number): void {
    this.#page(node).stats.setInt32(statAt(node) + field, value);
  }

  long(node: Znode, field: StatField): bigint {
    return this.#page(node).stats.getBigInt64(statAt(node) + field);
  }

  setLong(node: Znode, field: StatField, value: bigint): void {
    this.#page(node).stats.setBigInt64(statAt(node) + field, value);
  }

  /** A 64-bit field that is a time, exact up to 2^53. */
  time(node: Znode, field: StatField): number {
    const { stats } = this.#page(node);
    const at = statAt(node) + field;
    return stats.getInt32(at) * 0x1_0000_0000 + stats.getUint32(at + 4);
  }

  setTime(node: Znode, field: StatField, ms: number): void {
    const { stats } = this.#page(node);
    const at = statAt(node) + field;
    stats.setInt32(at, Math.floor(ms / 0x1_0000_0000));
    stats.setUint32(at + 4, ms >>> 0);
  }

  /**
   * Writes the stat's bytes from one offset up to another, by ints: whole fields, without making a view or a bigint.
   */
  writeStatInts(node: Znode, writer: JuteWriter, from: number, to: number): void {
    const { stats } = this.#page(node);
    const end = statAt(node) + to;
    for (let at = statAt(node) + from; at < end; at += 4) writer.writeInt(stats.getInt32(at));
  }

  /** The root is its own parent. */
  parentOf(node: Znode): Znode {
    return node === ROOT ? ROOT : (this.#page(node).parents[node & PLACE_MASK] as Znode);
  }

  /** How many znodes are at and below this one. */
  subtreeCount(node: Znode): number {
    return 1 + (this.#page(node).descendants[node & PLACE_MASK] ?? 0);
  }

  /** Bytes of data at and below this znode. */
  subtreeBytes(node: Znode): number {
    return this.int(node, StatField.dataLength) + (this.#page(node).descendantBytes[node & PLACE_MASK] ?? 0);
  }

  #addToAncestors(node: Znode, count: number, bytes: number): void {
    if (count === 0 && bytes === 0) return;
    for (let at = this.#page(node).parents[node & PLACE_MASK] as Znode; at !== NO_PARENT; ) {
      const { descendants, descendantBytes, parents } = this.#page(at);
      const place = at & PLACE_MASK;
      descendants[place] = (descendants[place] ?? 0) + count;
      descendantBytes[place] = (descendantBytes[place] ?? 0) + bytes;
      at = parents[place] as Znode;
    }
  }

  /** 0 if there is none. */
  firstChildOf(node: Znode): Znode {
    return this.#page(node).firstChildren[node & PLACE_MASK] as Znode;
  }

  /** 0 for the last child. */
  nextSiblingOf(node: Znode): Znode {
    return this.#page(node).nextSiblings[node & PLACE_MASK] as Znode;
  }

  /** The previous sibling. For the first child, the last one. */
  previousSiblingOf(node: Znode): Znode {
    return this.#page(node).previousSiblings[node & PLACE_MASK] as Znode;
  }

  /** Appends a znode to its parent's children. */
  link(node: Znode, parent: Znode): void {
    const first = this.firstChildOf(parent);
    this.#page(node).parents[node & PLACE_MASK] = parent;
    this.#page(node).nextSiblings[node & PLACE_MASK] = 0;
    if (first === ROOT) {
      this.#page(parent).firstChildren[parent & PLACE_MASK] = node;
      this.#page(node).previousSiblings[node & PLACE_MASK] = node;
    } else {
      const last = this.previousSiblingOf(first);
      this.#page(last).nextSiblings[last & PLACE_MASK] = node;
      this.#page(node).previousSiblings[node & PLACE_MASK] = last;
      this.#page(first).previousSiblings[first & PLACE_MASK] = node;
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
    if (node === first) this.#page(parent).firstChildren[parent & PLACE_MASK] = next;
    else this.#page(previous).nextSiblings[previous & PLACE_MASK] = next;
    if (next !== ROOT) this.#page(next).previousSiblings[next & PLACE_MASK] = previous;
    else if (node !== first) this.#page(first).previousSiblings[first & PLACE_MASK] = previous;
    this.setInt(parent, StatField.numChildren, this.int(parent, StatField.numChildren) - 1);
    this.#addToAncestors(node, -this.subtreeCount(node), -this.subtreeBytes(node));
    this.#page(node).parents[node & PLACE_MASK] = NO_PARENT;
  }

  #newSlot(): Znode {
    const place = this.#slotCount & PLACE_MASK;
    const last = this.#pages.at(-1);
    if (last === undefined) this.#pages.push(new Page(FIRST_SLOTS));
    else if (place === 0) this.#pages.push(new Page(PAGE_SLOTS));
    else if (place === last.slots) this.#pages[this.#pages.length - 1] = new Page(last.slots * 2, last);
    return this.#slotCount++ as Znode;
  }

  #page(node: Znode): Page {
    const page = this.#pages[node >> PAGE_BITS];
    assert(page !== undefined, 'TREE-1: a znode is in a page');
    return page;
  }
}

/** Where the stat of a slot starts in its page. */
const statAt = (node: Znode): number => (node & PLACE_MASK) * STAT_BYTES;
