/**
 * A local copy of a znode and its descendants (Curator's `CuratorCache`). The cache applies each change from the
 * client's tree stream and emits an event for it. The stream re-reads after outages, and supports servers without
 * persistent watches (Curator's `CuratorCacheBridge`).
 *
 * What must always hold:
 * - Replaying the events in order reproduces the cache. Each event is emitted after the cache shows its change. Parents
 *   are created before their children and deleted after them.
 * - Znodes are compared by czxid and mzxid, because versions restart. A recreated znode is reported as deleted, with
 *   its descendants, and then as created.
 * - `synced` comes when everything has been read: in the beginning, and again after every outage (CURATOR-296).
 * - Unreadable data causes an `error` event, unless it is empty, and never stops the cache (CURATOR-574, 609). The last
 *   readable value stays. After `close()` there are no events and no watches (CURATOR-332, 491).
 */

import {
  type CuratorFramework,
  parentOf,
  type Stat,
  type TreeChange,
  type TreeSelector,
  type Znode,
} from 'zookeeper-client-ts';
import {
  checkOptions,
  type EventName,
  internalsOf,
  isOtherData,
  isSameZnode,
  Listenable,
  type ListenerOf,
  optionNames,
  removable,
  shareClasses,
  unlessAborted,
} from 'zookeeper-client-ts/internal';
import { LimitedCalls, startWith } from '../call/limited-call.ts';
import { checkRecipe } from '../call/recipe-arguments.ts';
import { type ErrorEvents, RecipeEvents } from '../lifecycle/error-events.ts';
import { checkStarted } from '../lifecycle/forgotten-start.ts';
import { type RecipeState, RecipeStateError } from '../lifecycle/recipe-state.ts';
import { deserialize, type ReadOptionsFor, type Serializer, toSerializer } from '../serializer/serializer.ts';
import { AGAIN, LONG_PAUSE, type Next, RecipeLoop, SLEEP } from '../waiting/recipe-loop.ts';
import { Waiters } from '../waiting/waiters.ts';
import type { CacheCallOptions } from './cache-view.ts';

/** A cached znode (Curator's `ChildData`). It is immutable: each change creates a new object. */
export interface ChildData<T = Uint8Array> {
  readonly path: string;
  readonly stat: Stat;
  /**
   * The znode's data, decompressed where that applies and succeeds. Empty if the znode has none, or the cache doesn't
   * keep data.
   */
  readonly data: Buffer;
  /**
   * The deserialized data. If the data is unreadable, the znode's last readable value. Undefined if there was none, or
   * if the cache keeps no data.
   */
  readonly value: T | undefined;
}

/** How to cache. */
export interface CuratorCacheOptions<T = Uint8Array> {
  /** Converts the data to values. By default the values are bytes. */
  readonly serializer?: Serializer<T> | undefined;
  /** Caches only the znode, without its descendants. False by default. */
  readonly singleNode?: boolean | undefined;
  /** Whether the data is compressed. Default: the client's setting. */
  readonly compressedData?: boolean | undefined;
  /**
   * Whether the cache keeps data and values. True by default. Otherwise it keeps only paths and stats; in events, only
   * the new node has data.
   */
  readonly cacheData?: boolean | undefined;
  /**
   * Your promise that the values have at most a few KB each. The cache then loads several times faster from Apache's
   * servers. False by default, because many clients that read large values this way can exhaust such a server's heap.
   */
  readonly smallValues?: boolean | undefined;
  /** Keeps the cache readable after `close()`. False by default. */
  readonly keepOnClose?: boolean | undefined;
  /**
   * Chooses the descendants to cache. An excluded znode and its subtree are neither read nor reported. Default: all.
   */
  readonly selector?: TreeSelector | undefined;
  /**
   * Creates the path and its missing parents as containers on start. False by default: the cache watches for the path.
   */
  readonly createPath?: boolean | undefined;
}

const OPTIONS = optionNames<keyof CuratorCacheOptions>({
  serializer: true,
  singleNode: 'flag',
  compressedData: 'flag',
  cacheData: 'flag',
  smallValues: 'flag',
  keepOnClose: 'flag',
  selector: true,
  createPath: 'flag',
});

/** Event name → the arguments of its listeners. */
export interface CuratorCacheEvents<T> extends ErrorEvents {
  readonly created: readonly [oldNode: undefined, node: ChildData<T>];
  readonly changed: readonly [oldNode: ChildData<T>, node: ChildData<T>];
  readonly deleted: readonly [oldNode: ChildData<T>, node: undefined];
  readonly synced: readonly [];
}

interface CachedZnode<T> {
  node: ChildData<T>;
  /** Paths. Undefined until the first child, because most znodes have none. */
  children: Set<string> | undefined;
}

const NO_DATA = Buffer.alloc(0);

/**
 * A local copy of a znode and its descendants. It may lag, but it keeps the order of changes. Replaying the events in
 * order reproduces the cache, and every step is a valid tree. A recreated znode is reported as deleted, with its
 * descendants, and then as created.
 *
 * During an outage it keeps its content. Afterwards it reads everything again, and emits the changes and `synced`.
 * Closing it or its client empties it, unless it has `keepOnClose`. It also works on servers without persistent
 * watches.
 *
 * ```ts
 * await using cache = await new CuratorCache(client, '/services', { serializer: json<Service>() }).start();
 * cache.on('created', (_oldNode, node) => connectTo(node.value));
 * for (const node of cache) connectTo(node.value);
 * ```
 */
export class CuratorCache<T = Uint8Array>
  extends Listenable<CuratorCacheEvents<T>>
  implements AsyncDisposable, Iterable<ChildData<T>>
{
  readonly path: string;
  readonly #client: CuratorFramework;
  readonly #serializer: Serializer<T>;
  readonly #options: CuratorCacheOptions<T>;
  readonly #events: RecipeEvents<CuratorCacheEvents<T>>;
  /** By path. Every znode except the cache's root has its parent here. */
  readonly #znodes = new Map<string, CachedZnode<T>>();
  /** Znodes that the stream reported before their recreated parents. Empty whenever the cache is synced. */
  readonly #orphans = new Map<string, ChildData<T>>();
  readonly #calls: LimitedCalls;
  readonly #loop: RecipeLoop;
  readonly #closing = new AbortController();
  #state: RecipeState = 'LATENT';
  #stream: AsyncIterator<TreeChange> | undefined;
  /** How many streams have begun. Each begins by reading everything. */
  #streams = 0;
  /** The number of the last stream that has read everything; 0 until the start has succeeded. */
  #syncedStream = 0;
  /** Calls of `start` and `rebuild`, each with the number of the stream that it needs. */
  readonly #waiters = new Waiters<number>();
  #running: Promise<void> | undefined;
  #closed: Promise<void> | undefined;

  constructor(client: CuratorFramework, path: string, ...[options = {}]: ReadOptionsFor<T, CuratorCacheOptions<T>>) {
    super();
    checkRecipe(client, path);
    checkOptions('new CuratorCache(client, path, options)', options, OPTIONS);
    this.#events = new RecipeEvents(client, { recipe: 'CuratorCache', path }, [
      'created',
      'changed',
      'deleted',
      'synced',
    ]);
    this.#client = client;
    this.path = path;
    this.#options = options;
    this.#serializer = toSerializer(options.serializer);
    this.#calls = new LimitedCalls(client, path);
    this.#loop = new RecipeLoop(client, path);
  }

  get state(): RecipeState {
    return this.#state;
  }

  /** How many znodes there are, the one at `path` included. */
  get size(): number {
    checkStarted(this, 'cache');
    return this.#znodes.size;
  }

  /** The znode of that path, if there is one. */
  get(path: string): ChildData<T> | undefined {
    checkStarted(this, 'cache');
    return this.#znodes.get(path)?.node;
  }

  /** The children of a znode, in no certain order; none if there is no such znode. */
  *childrenOf(path: string): Generator<ChildData<T>, undefined> {
    checkStarted(this, 'cache');
    for (const child of this.#znodes.get(path)?.children ?? []) {
      const node = this.get(child);
      if (node !== undefined) yield node;
    }
  }

  /** Yields all znodes, parents before children. */
  [Symbol.iterator](): Generator<ChildData<T>, undefined> {
    checkStarted(this, 'cache');
    return this.#from(this.path);
  }

  /**
   * - `created`, `changed` (its data was written), `deleted`: each with the old and the new node. A listener added
   *   before `start` receives the initial znodes as `created`. A listener added after `start` resolves receives only
   *   later changes.
   * - `synced`: the cache has read the whole tree, at the start or after an outage. Also emitted when a znode was
   *   created and deleted before the cache could read it.
   * - `error`: a znode's data is unreadable (`DeserializationError` or `DataInconsistencyError`, with the path). Or the
   *   server refuses a request, which the cache retries every 5 seconds. A descendant without read permission is
   *   skipped and reported as an `error` event of the client.
   *
   * Returns a function that removes the listener.
   */
  on<Name extends PropertyKey>(
    name: EventName<CuratorCacheEvents<T>, Name>,
    listener: ListenerOf<CuratorCacheEvents<T>, Name>,
  ): () => void {
    return removable(this, name, listener, this.#events.on(name, listener));
  }

  /**
   * Starts reading as soon as the client is connected. Resolves to the cache when it is synced, even if the znode is
   * missing. A server error (`NoAuthError`), its limit or a closed client rejects the call and closes the cache. Rejects
   * with {@link RecipeStateError} if the cache was already started, or is closed. A server error is also an `error`
   * event, so you need not await the call.
   */
  start(options: CacheCallOptions = {}): Promise<this> {
    return startWith(options, (limit) => this.#start(limit));
  }

  /**
   * Reads everything again. Resolves when the cache shows every write, of any client, that was finished before the
   * call. The differences are events, followed by `synced`. The cache stays readable meanwhile, and simultaneous calls
   * share their reads.
   * @throws RecipeStateError if the cache is not started, or closed; server errors; `signal.reason`;
   *   OperationTimeoutError
   */
  rebuild(options: CacheCallOptions = {}): Promise<void> {
    return this.#calls.run('rebuild(options)', options, async (signal) => {
      this.#assertStarted();
      await unlessAborted(this.#client.sync(this.path, { signal }), this.#closing.signal);
      this.#assertStarted();
      const rebuilt = this.#waiters.wait(this.#streams + 1, signal);
      // A stream that is still reading may finish: otherwise frequent calls would starve each other.
      if (this.#syncedStream === this.#streams) this.#endStream();
      if (this.#stream === undefined) this.#loop.wake();
      await rebuilt;
    });
  }

  /** Stops the cache and removes its watches. Waits for that only while connected. May be called again. */
  close(options?: CacheCallOptions): Promise<void> {
    this.#closed ??= this.#close();
    return this.#calls.close(options, this.#closed);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #start(options: CacheCallOptions): Promise<this> {
    if (this.#state !== 'LATENT') throw new RecipeStateError(`the cache of ${this.path} can't be started again`);
    this.#state = 'STARTED';
    try {
      await this.#calls.run('start(options)', options, (signal) => {
        this.#running = this.#run();
        return this.#waiters.wait(1, signal);
      });
      return this;
    } catch (error) {
      // A caller that has given up does not wait for a server that may be silent.
      const hasGivenUp = !this.#isClosed;
      const closed = this.close();
      if (!hasGivenUp) await closed;
      throw error;
    }
  }

  async #close(): Promise<void> {
    this.#end(new RecipeStateError(`the cache of ${this.path} is closed`));
    await this.#running;
  }

  #end(reason: unknown): void {
    if (this.#isClosed) return;
    this.#state = 'CLOSED';
    if (!this.#options.keepOnClose) this.#znodes.clear();
    this.#waiters.reject(reason);
    this.#closing.abort(reason);
    this.#endStream();
  }

  get #isClosed(): boolean {
    return this.#state === 'CLOSED';
  }

  #assertStarted(): void {
    if (this.#state === 'STARTED') return;
    throw new RecipeStateError(`the cache of ${this.path} is ${this.#isClosed ? 'closed' : 'not started'}`, {
      path: this.path,
    });
  }

  // Following the tree.

  /** Never rejects. */
  async #run(): Promise<void> {
    const unsubscribe = this.#client.on('state', this.#onState);
    const { signal } = this.#closing;
    // A stream sits out outages by itself.
    const options = { signal, needs: 'nothing', onRefusal: this.#onRefusal, afterRefusal: LONG_PAUSE } as const;
    await this.#loop.run(() => this.#step(), options).catch((reason: unknown) => this.#end(reason));
    unsubscribe();
  }

  async #step(): Promise<Next<never>> {
    if (this.#client.lifecycle === 'LATENT') return SLEEP;
    if (this.#options.createPath && this.#streams === 0) {
      await this.#client.createContainers(this.path, { signal: this.#closing.signal });
    }
    if (!this.#isClosed) await this.#follow();
    return AGAIN;
  }

  readonly #onRefusal = (error: unknown): void => {
    this.#report(error);
    // After a successful start, an error no longer closes the cache.
    if (this.#syncedStream === 0) this.#end(error);
    else this.#waiters.reject(error);
  };

  /** Applies the changes of one stream until it ends. */
  async #follow(): Promise<void> {
    const { singleNode = false, selector, smallValues } = this.#options;
    // The cache stores the data, so the stream need not.
    const options = { recursive: !singleNode, selector, smallValues, keepData: false, decompressed: false };
    const stream = this.#client.watch(this.path, options)[Symbol.asyncIterator]();
    this.#stream = stream;
    this.#streams++;
    // Znodes from an earlier stream. Those that this stream does not report before its first `synced` are gone.
    const left = new Set(this.#znodes.keys());
    this.#orphans.clear();
    try {
      for (;;) {
        const { done = false, value: change } = await stream.next();
        if (done || this.#isClosed) return;
        if (change.kind !== 'synced') {
          left.delete(change.path);
          if (change.node === undefined) this.#remove(change.path);
          else if (this.#differsFrom(change.node)) this.#put(await this.#toChildData(change.node));
        }
        if (change.kind === 'synced' || (change.kind === 'current' && singleNode)) {
          for (const path of left) this.#remove(path);
          left.clear();
          this.#onSynced();
        }
      }
    } finally {
      this.#stream = undefined;
      // Resolves when its watches are gone.
      await stream.return?.();
    }
  }

  /** A tree stream reports `synced` after each outage. A single-znode stream reports it only once, so restart it. */
  readonly #onState = (): void => {
    const { singleNode = false } = this.#options;
    if (singleNode && this.#client.connected && this.#syncedStream > 0) this.#endStream();
  };

  #endStream(): void {
    // Never rejects, and `#follow` waits for it.
    void this.#stream?.return?.();
  }

  #onSynced(): void {
    if (this.#isClosed) return;
    this.#syncedStream = this.#streams;
    this.#waiters.resolve((stream) => stream <= this.#syncedStream);
    if (this.#waiters.size > 0) this.#endStream();
    this.#events.emit('synced');
  }

  // The znodes.

  #differsFrom({ path, stat }: Znode): boolean {
    const known = this.#znodes.get(path)?.node.stat;
    return known === undefined || isOtherData(known, stat);
  }

  async #toChildData({ path, stat, data: stored }: Znode): Promise<ChildData<T>> {
    let data = stored;
    try {
      data = await internalsOf(this.#client).decompress(path, stored, { decompressed: this.#options.compressedData });
      return { path, stat, data, value: deserialize(this.#serializer, path, data, stat) };
    } catch (error) {
      const known = this.get(path);
      const value = known !== undefined && isSameZnode(known.stat, stat) ? known.value : undefined;
      if (data.length > 0 || value !== undefined) this.#report(error);
      return { path, stat, data, value };
    }
  }

  #put(node: ChildData<T>): void {
    if (this.#isClosed) return;
    const known = this.#znodes.get(node.path);
    if (known === undefined) {
      this.#add(node);
    } else if (isSameZnode(known.node.stat, node.stat)) {
      const old = known.node;
      known.node = this.#toKept(node);
      this.#events.emit('changed', old, node);
    } else {
      this.#replace(node);
    }
  }

  #add(node: ChildData<T>): void {
    const { path } = node;
    if (path !== this.path) {
      const parent = this.#znodes.get(parentOf(path));
      if (parent === undefined) return void this.#orphans.set(path, node);
      parent.children = (parent.children ?? new Set()).add(path);
    }
    this.#znodes.set(path, { node: this.#toKept(node), children: undefined });
    this.#events.emit('created', undefined, node);
    if (this.#orphans.size === 0) return;
    for (const orphan of [...this.#orphans.values()]) {
      if (parentOf(orphan.path) === path && this.#orphans.delete(orphan.path)) this.#put(orphan);
    }
  }

  /**
   * Replaces a znode that was deleted and recreated. The stream may already have reported some of its new descendants,
   * and those stay. If the servers lost their data, an old descendant may look new; the stream then reports its
   * deletion.
   */
  #replace(node: ChildData<T>): void {
    const [, ...below] = [...this.#from(node.path)];
    this.#remove(node.path);
    this.#put(node);
    for (const each of below) if (each.stat.czxid > node.stat.czxid) this.#put(each);
  }

  #remove(path: string): void {
    this.#orphans.delete(path);
    const known = this.#znodes.get(path);
    if (known === undefined) return;
    for (const child of [...(known.children ?? [])]) this.#remove(child);
    if (this.#isClosed) return;
    this.#znodes.delete(path);
    if (path !== this.path) this.#znodes.get(parentOf(path))?.children?.delete(path);
    this.#events.emit('deleted', known.node, undefined);
  }

  /** Yields a cached znode and its descendants. */
  *#from(path: string): Generator<ChildData<T>, undefined> {
    const known = this.#znodes.get(path);
    if (known === undefined) return;
    yield known.node;
    for (const child of known.children ?? []) yield* this.#from(child);
  }

  #toKept(node: ChildData<T>): ChildData<T> {
    const { cacheData = true } = this.#options;
    return cacheData ? node : { ...node, data: NO_DATA, value: undefined };
  }

  readonly #report = (error: unknown): void => {
    if (!this.#isClosed) this.#events.report(error);
  };
}

shareClasses({ CuratorCache });
