import { type Acl, OPEN_ACL } from 'zookeeper-protocol-ts';
import { ByteRange } from '../byte-range.ts';
import { assert } from '../invariant.ts';
import { crc32 } from './crc32.ts';

/**
 * Stores each distinct ACL once, under an id that znodes and snapshots refer to (Apache ZooKeeper's
 * `ReferenceCountedACLCache`). Ids start at 1 and are never reused, so a snapshot of a changing tree cannot confuse two
 * ACLs. -1 means the open ACL of znodes without one, and is never in the table.
 */
export class AclTable {
  readonly #entries = new Map<number, Entry>();
  readonly #ids = new Map<string, number>();
  #lastId = 0;
  #bytes = 0;
  /** The creates of one connection often share one list. */
  #last: { readonly acl: readonly Acl[]; readonly key: string } | undefined;
  /** True until {@link purgeUnused}. Unused ACLs are kept meanwhile, because later znodes may refer to them. */
  #isLoading: boolean;

  /** @param entries a snapshot's table; nothing refers to it yet, see {@link purgeUnused} */
  constructor(entries?: Iterable<readonly [id: number, acl: readonly Acl[]]>) {
    this.#isLoading = entries !== undefined;
    for (const [id, acl] of entries ?? []) {
      const key = keyOf(acl);
      // Checks recognize the open ACL by its identity.
      this.#entries.set(id, { acl: key === OPEN_ACL_KEY ? OPEN_ACL : acl, key, users: 0 });
      this.#ids.set(key, id);
      this.#bytes += aclBytesOf(acl);
      if (id > this.#lastId) this.#lastId = id;
    }
  }

  /** About the memory that all ACLs take. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Returns the id of an ACL and increments its reference count. */
  acquire(acl: readonly Acl[] | null): number {
    if (acl === null) return OPEN_ACL_ID;
    const key = acl === OPEN_ACL ? OPEN_ACL_KEY : this.#keyOf(acl);
    const known = this.#ids.get(key);
    const entry = known === undefined ? undefined : this.#entries.get(known);
    if (known !== undefined && entry !== undefined) {
      entry.users++;
      return known;
    }
    const id = ++this.#lastId;
    this.#entries.set(id, { acl, key, users: 1 });
    this.#ids.set(key, id);
    this.#bytes += aclBytesOf(acl);
    return id;
  }

  /**
   * Increments the reference count of an id from the snapshot being loaded. A fuzzy snapshot may use an id that its
   * table lacks. The znode then gets a deny-all ACL until log replay sets the right one.
   * @returns the id to keep
   */
  acquireRestored(id: number): number {
    if (id === OPEN_ACL_ID) return id;
    const entry = this.#entries.get(id);
    if (entry === undefined) return this.acquire(NOBODY_ACL);
    entry.users++;
    return id;
  }

  /** Decrements the reference count, and removes the ACL at zero. */
  release(id: number): void {
    if (id === OPEN_ACL_ID) return;
    const entry = this.#entryOf(id);
    assert(entry.users > 0, 'TREE-6: an ACL is released more often than it was acquired');
    if (--entry.users === 0 && !this.#isLoading) this.#remove(id, entry);
  }

  get(id: number): readonly Acl[] {
    return id === OPEN_ACL_ID ? OPEN_ACL : this.#entryOf(id).acl;
  }

  /** How many znodes have the ACL with this id. */
  usersOf(id: number): number {
    return this.#entries.get(id)?.users ?? 0;
  }

  *[Symbol.iterator](): IterableIterator<readonly [id: number, acl: readonly Acl[]]> {
    for (const [id, { acl }] of this.#entries) yield [id, acl];
  }

  /** Ends loading a snapshot: drops what no znode referred to. */
  purgeUnused(): void {
    this.#isLoading = false;
    for (const [id, entry] of this.#entries) if (entry.users === 0) this.#remove(id, entry);
  }

  #keyOf(acl: readonly Acl[]): string {
    if (this.#last?.acl !== acl) this.#last = { acl, key: keyOf(acl) };
    return this.#last.key;
  }

  #entryOf(id: number): Entry {
    const entry = this.#entries.get(id);
    assert(entry !== undefined, 'TREE-6: a znode has an ACL that the table lacks');
    return entry;
  }

  #remove(id: number, entry: Entry): void {
    this.#entries.delete(id);
    this.#bytes -= aclBytesOf(entry.acl);
    // Two ids of a foreign snapshot may have the same list; the later one owns the key.
    if (this.#ids.get(entry.key) === id) this.#ids.delete(entry.key);
  }
}

/** The id of {@link OPEN_ACL} when no list was given. */
export const OPEN_ACL_ID = -1;

/** About the memory that an ACL takes in the table: its objects, and its text twice. The usual open one counts as nothing. */
export function aclBytesOf(acl: readonly Acl[]): number {
  if (acl.length === 1 && acl[0]?.id.scheme === 'world') return 0;
  return acl.reduce((sum, { id }) => sum + 100 + 2 * (id.id?.length ?? 0), 0);
}

interface Entry {
  readonly acl: readonly Acl[];
  readonly key: string;
  users: number;
}

/** Not the empty list, which allows everything to everybody. */
const NOBODY_ACL: readonly Acl[] = [{ perms: 0, id: { scheme: 'world', id: 'anyone' } }];

/** A key that is unique for each list. Length prefixes avoid ambiguity when an id contains a separator. */
function keyOf(acl: readonly Acl[]): string {
  const key = acl.map(({ perms, id }) => `${perms}:${keyPart(id.scheme)}${keyPart(id.id)}`).join('');
  // A map compares long keys of equal length one by one. With a checksum in front, each comparison ends early.
  if (key.length <= HASHED_LENGTH_MAX) return key;
  const { view, start, length } = ByteRange.of(key);
  return `${crc32(view, start, length)}#${key}`;
}

/** V8 hashes longer strings by their length alone. */
const HASHED_LENGTH_MAX = 16_383;

const keyPart = (text: string | null): string => (text === null ? '-' : `${text.length}:${text}`);

/** The key of the ACL that nearly all creates use. */
const OPEN_ACL_KEY = keyOf(OPEN_ACL);
