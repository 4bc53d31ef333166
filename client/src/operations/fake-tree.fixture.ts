/**
 * Znodes in memory, for the unit tests of the client and the recipes. A znode needs no parent here, so that a recipe's
 * test sees only the znodes that matter. `FakeServer` adds the rules about parents.
 */
import {
  EventType,
  NO_SESSION,
  nameOf,
  parentOf,
  type SessionId,
  type Stat,
  toZxid,
  type Zxid,
} from 'zookeeper-protocol-ts';
import type { Clock } from '../session/ports.ts';

/** Each change replaces the object, so a reply that a test delays keeps its old content. */
export interface FakeZnode {
  readonly data: Buffer;
  readonly stat: Stat;
}

interface FakeTreeOptions {
  readonly clock: Clock;
  /** Receives the watch events of each change, after it is applied. */
  readonly notify: (type: EventType, path: string) => void;
  /** Creates the error that a refused operation throws. */
  readonly toError: (code: 'NO_NODE' | 'NODE_EXISTS' | 'BAD_VERSION', path: string) => Error;
}

const ANY_VERSION = -1;

export class FakeTree {
  /** All znodes except the root, oldest first. */
  readonly znodes = new Map<string, FakeZnode>();
  readonly #options: FakeTreeOptions;
  #root: FakeZnode;
  #zxid = 0n;

  constructor(options: FakeTreeOptions) {
    this.#options = options;
    this.#root = this.#newZnode('/', Buffer.alloc(0), NO_SESSION);
  }

  get lastZxid(): Zxid {
    return toZxid(this.#zxid);
  }

  find(path: string): FakeZnode | undefined {
    return path === '/' ? this.#root : this.znodes.get(path);
  }

  /** Throws if the znode is missing or has another version. */
  read(path: string, version = ANY_VERSION): FakeZnode {
    const znode = this.find(path);
    if (znode === undefined) throw this.#options.toError('NO_NODE', path);
    if (version !== ANY_VERSION && version !== znode.stat.version) throw this.#options.toError('BAD_VERSION', path);
    return znode;
  }

  childrenOf(path: string): string[] {
    return [...this.znodes.keys()].filter((child) => parentOf(child) === path).map(nameOf);
  }

  create(path: string, data: string | Uint8Array, owner = NO_SESSION): { path: string; stat: Stat } {
    if (this.find(path) !== undefined) throw this.#options.toError('NODE_EXISTS', path);
    this.#zxid++;
    const znode = this.#newZnode(path, Buffer.from(data), owner);
    this.znodes.set(path, znode);
    this.#onChildChanged(EventType.NodeCreated, path);
    return { path, stat: znode.stat };
  }

  setData(path: string, value: string | Uint8Array, version = ANY_VERSION): Stat {
    const before = this.read(path, version).stat;
    this.#zxid++;
    const data = Buffer.from(value);
    const mtime = this.#options.clock.wallTime();
    const stat = { ...before, mzxid: this.lastZxid, mtime, version: before.version + 1, dataLength: data.length };
    this.#replace(path, { data, stat });
    this.#options.notify(EventType.NodeDataChanged, path);
    return stat;
  }

  delete(path: string, version = ANY_VERSION): void {
    this.read(path, version);
    this.#zxid++;
    this.znodes.delete(path);
    this.#onChildChanged(EventType.NodeDeleted, path);
  }

  /** For a transaction that changes nothing. */
  skipZxid(): void {
    this.#zxid++;
  }

  deleteEphemerals(sessionId: SessionId): void {
    for (const [path, { stat }] of [...this.znodes]) if (stat.ephemeralOwner === sessionId) this.delete(path);
  }

  #onChildChanged(type: EventType, child: string): void {
    const path = parentOf(child);
    const parent = this.find(path);
    if (parent !== undefined) {
      const numChildren = parent.stat.numChildren + (type === EventType.NodeCreated ? 1 : -1);
      const stat = { ...parent.stat, numChildren, cversion: parent.stat.cversion + 1, pzxid: this.lastZxid };
      this.#replace(path, { ...parent, stat });
    }
    this.#options.notify(type, child);
    this.#options.notify(EventType.NodeChildrenChanged, path);
  }

  #replace(path: string, znode: FakeZnode): void {
    if (path === '/') this.#root = znode;
    else this.znodes.set(path, znode);
  }

  #newZnode(path: string, data: Buffer, ephemeralOwner: SessionId): FakeZnode {
    const [zxid, now] = [this.lastZxid, this.#options.clock.wallTime()];
    const stat = {
      czxid: zxid,
      mzxid: zxid,
      ctime: now,
      mtime: now,
      version: 0,
      cversion: 0,
      aversion: 0,
      ephemeralOwner,
      dataLength: data.length,
      numChildren: this.childrenOf(path).length,
      pzxid: zxid,
    };
    return { data, stat };
  }
}
