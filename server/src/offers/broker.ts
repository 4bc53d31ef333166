import { EventType, type SessionId } from 'zookeeper-protocol-ts';
import { type Notice, refusalOf, type Wish } from 'zookeeper-protocol-ts/internal';
import type { Change } from '../apply-report.ts';
import type { Millis } from '../ports.ts';
import type { Home } from '../request/request.ts';
import type { DataTree } from '../tree/data-tree.ts';
import { mayRead } from '../tree/read-access.ts';
import { Asker, type Wisher } from './asker.ts';
import { keyOf } from './keys.ts';
import { Pool, type PoolOwner } from './pool.ts';

export interface BrokerOptions extends Pick<PoolOwner, 'tree' | 'isLeaving'> {
  readonly bytesMax: number;
  readonly tell: (home: Home, notice: Notice) => void;
  /** The askers of this znode were refused, because it took the most memory. */
  readonly onFull: (path: string) => void;
}

/**
 * The leader's side of offers: one {@link Pool} for each znode that has askers. Like a watch, all of it is soft state. It is
 * not logged, gives no right, and ends with the role.
 */
export class Broker implements PoolOwner {
  readonly tree: DataTree;
  readonly isLeaving: (path: string) => boolean;
  /** {@link turn} must run by then. */
  dueAt: Millis = Number.POSITIVE_INFINITY;
  /** About what all pools took at the end of the last turn. */
  bytes = 0;
  readonly #options: BrokerOptions;
  readonly #pools = new Map<string, { readonly pool: Pool; countedBytes: number }>();
  /** By their server, and its number for them. */
  readonly #askers = new Map<string, { readonly asker: Asker; readonly pool: Pool }>();
  readonly #changed = new Set<Pool>();
  /** In the order of their turns. */
  readonly #walking = new Set<Pool>();
  readonly #untold = new Set<Asker>();

  constructor(options: BrokerOptions) {
    this.#options = options;
    this.tree = options.tree;
    this.isLeaving = options.isLeaving;
  }

  get askerCount(): number {
    return this.#askers.size;
  }

  get wantsTurn(): boolean {
    return this.#changed.size + this.#walking.size > 0;
  }

  /** @param wisher its identities count only in an asker's first wish */
  onWish(wisher: Wisher, wish: Wish): void {
    const found = this.#askers.get(idOf(wisher.home, wish.asker)) ?? this.#open(wisher, wish);
    if (found === undefined) return;
    if (wish.upTo < 0) return this.#remove(found.asker);
    found.pool.onWish(found.asker, wish);
    this.#changed.add(found.pool);
  }

  onChange({ type, path }: Pick<Change, 'type' | 'path'>, by: SessionId): void {
    if (type === EventType.NodeDataChanged) return;
    const end = path.lastIndexOf('/', path.lastIndexOf('/') - 1);
    const pool = this.#pools.get(path.slice(0, end))?.pool;
    if (pool === undefined) return;
    if (type === EventType.NodeCreated) pool.names.add(keyOf(path, end + 1));
    else pool.onDeleted(keyOf(path, end + 1), by);
    this.#changed.add(pool);
  }

  /** Ends the askers of the servers that have left. */
  keepHomes(isPresent: (home: Home) => boolean): void {
    for (const { asker } of this.#askers.values()) if (!isPresent(asker.wisher.home)) this.#remove(asker);
  }

  /** Does one slice of a walk, makes the offers that are due, and sends the notices. */
  turn(now: Millis): void {
    if (now >= this.dueAt) this.#findDue(now);
    for (const pool of this.#changed) if (pool.names.needsWalk) this.#walking.add(pool);
    const [walking] = this.#walking;
    if (walking !== undefined) {
      this.#walking.delete(walking);
      walking.names.walk();
      this.#changed.add(walking);
    }
    for (const pool of this.#changed) {
      this.#changed.delete(pool);
      pool.serve(now);
      this.#afterServing(pool);
    }
    for (const asker of this.#untold)
      for (const notice of asker.takeNotices()) this.#options.tell(asker.wisher.home, notice);
    this.#untold.clear();
  }

  onNews(asker: Asker): void {
    this.#untold.add(asker);
  }

  refuse(asker: Asker): void {
    this.#remove(asker);
    this.#options.tell(asker.wisher.home, refusalOf(asker.number));
  }

  /** A later wish without an asker has crossed its refusal. */
  #open(wisher: Wisher, { asker: number, path }: Wish): { asker: Asker; pool: Pool } | undefined {
    if (path === undefined) return undefined;
    // The server changes some of its own znodes without telling.
    const top = /^\/($|zookeeper($|\/))/.test(path) || path === '' ? undefined : this.tree.find(path);
    if (top === undefined || !mayRead(this.tree, top, wisher.principal))
      return void this.#options.tell(wisher.home, refusalOf(number));
    const pool = this.#pools.get(path)?.pool ?? new Pool(this, path);
    if (pool.askers.size === 0) this.#pools.set(path, { pool, countedBytes: 0 });
    const opened = { asker: new Asker(number, wisher), pool };
    pool.add(opened.asker);
    this.#askers.set(idOf(wisher.home, number), opened);
    return opened;
  }

  #remove(asker: Asker): void {
    const id = idOf(asker.wisher.home, asker.number);
    const pool = this.#askers.get(id)?.pool as Pool;
    this.#askers.delete(id);
    this.#untold.delete(asker);
    pool.remove(asker);
    if (pool.askers.size > 0) return void this.#changed.add(pool);
    this.bytes -= this.#pools.get(pool.path)?.countedBytes ?? 0;
    this.#pools.delete(pool.path);
    this.#changed.delete(pool);
    this.#walking.delete(pool);
    pool.names.close();
  }

  #findDue(now: Millis): void {
    this.dueAt = Number.POSITIVE_INFINITY;
    for (const { pool } of this.#pools.values()) {
      if (pool.dueAt <= now) this.#changed.add(pool);
      else this.dueAt = Math.min(this.dueAt, pool.dueAt);
    }
  }

  #afterServing(pool: Pool): void {
    const entry = this.#pools.get(pool.path);
    if (entry === undefined) return;
    if (pool.names.needsWalk) this.#walking.add(pool);
    this.dueAt = Math.min(this.dueAt, pool.dueAt);
    this.bytes += pool.bytes - entry.countedBytes;
    entry.countedBytes = pool.bytes;
    while (this.bytes > this.#options.bytesMax) this.#dropLargest();
  }

  #dropLargest(): void {
    const { pool } = [...this.#pools.values()].reduce((a, b) => (a.countedBytes > b.countedBytes ? a : b));
    this.#options.onFull(pool.path);
    for (const asker of pool.askers) this.refuse(asker);
  }
}

const idOf = (home: Home, number: number): string => `${home} ${number}`;
