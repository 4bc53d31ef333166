/**
 * A znode that exists while this object is open, and that the servers delete some time afterwards (Curator's
 * `PersistentTtlNode`). Unlike an ephemeral znode, it survives a lost session.
 *
 * `<path>` and its child `touch` both have a time to live. The recipe writes to the child at intervals, so watchers of
 * `<path>` get no events. When the writes stop, the child expires, and then the znode. The servers need
 * `extendedTypesEnabled`.
 *
 * What must always hold: the znode has a time to live from the beginning, and gets its child at once, so that nothing
 * stays behind if the process ends between the two (CURATOR-545, 1258).
 */
import { CreateMode, type CuratorFramework, hasCode, InvalidArgumentError, joinPath } from 'zookeeper-client-ts';
import {
  checkOptions,
  type EventName,
  inBackground,
  Listenable,
  type ListenerOf,
  optionNames,
  REPEATABLE,
  removable,
  shareClasses,
} from 'zookeeper-client-ts/internal';
import type { CallLimit } from '../call/limited-call.ts';
import { checkRecipe, checkWhole } from '../call/recipe-arguments.ts';
import { mayBeIgnored } from '../lifecycle/error-events.ts';
import type { RecipeState } from '../lifecycle/recipe-state.ts';
import type { NeededOptionsFor } from '../serializer/serializer.ts';
import { type Next, RecipeLoop, SLEEP, sleepFor } from '../waiting/recipe-loop.ts';
import { OWN_CHILD, PersistentNode, type PersistentNodeEvents, type PersistentNodeOptions } from './persistent-node.ts';

/** Options of a {@link PersistentTtlNode}. */
export interface PersistentTtlNodeOptions<T = Uint8Array>
  extends Pick<PersistentNodeOptions<T>, 'data' | 'serializer' | 'parents'> {
  /** The time to live after the last write, in ms. By default the servers check once a minute. */
  readonly ttlMs: number;
  /** The number of writes per `ttlMs`. 2 by default. */
  readonly touchFactor?: number | undefined;
  /** The name of the child. `touch` by default, as in Curator. */
  readonly childNodeName?: string | undefined;
}

const OPTIONS = optionNames<keyof PersistentTtlNodeOptions>({
  data: true,
  serializer: true,
  parents: 'flag',
  ttlMs: true,
  touchFactor: true,
  childNodeName: true,
});

/** 40 bits on disk. */
const TTL_MS_MAX = 0xff_ffff_ffff;

/**
 * Keeps a znode that outlives the session. The servers delete it when the node has stopped writing and its time to live
 * has passed. If it expires during an outage, the node creates it again. Every server needs
 * `extendedTypesEnabled=true`: otherwise `waitForInitialCreate()` rejects with `UnimplementedError`.
 *
 * It takes over the znode of an earlier run, which it knows by the child. Another znode with other data stays as it is, as
 * for `PersistentNode`.
 *
 * ```ts
 * await using node = new PersistentTtlNode(client, '/jobs/j1', { ttlMs: 60_000, data: 'mine', serializer: string }).start();
 * await node.waitForInitialCreate();
 * ```
 */
export class PersistentTtlNode<T = Uint8Array> extends Listenable<PersistentNodeEvents> implements AsyncDisposable {
  readonly path: string;
  readonly #client: CuratorFramework;
  readonly #node: PersistentNode<T>;
  readonly #ttlMs: number;
  readonly #interval: Next<never>;
  readonly #childPath: string;
  readonly #loop: RecipeLoop;
  readonly #closing = new AbortController();

  constructor(client: CuratorFramework, path: string, ...[options]: NeededOptionsFor<T, PersistentTtlNodeOptions<T>>) {
    super();
    checkRecipe(client, path);
    checkOptions('new PersistentTtlNode(client, path, options)', options, OPTIONS);
    const { ttlMs, touchFactor = 2, childNodeName = 'touch', ...nodeOptions } = options;
    checkWhole('ttlMs', ttlMs, { min: 1, max: TTL_MS_MAX });
    if (typeof touchFactor !== 'number' || !(touchFactor > 1)) {
      throw new InvalidArgumentError('touchFactor', `${String(touchFactor)} is not a number above 1`);
    }
    this.path = path;
    this.#client = client;
    this.#ttlMs = ttlMs;
    this.#interval = sleepFor(ttlMs / touchFactor);
    this.#childPath = joinPath(path, childNodeName);
    this.#loop = new RecipeLoop(client, path);
    const mode = CreateMode.PERSISTENT_WITH_TTL;
    this.#node = new PersistentNode(client, path, {
      ...nodeOptions,
      mode,
      ttlMs,
      keepOnClose: true,
      [OWN_CHILD]: this.#childPath,
    });
    this.#node.on('nodeCreated', this.#loop.wake);
  }

  get state(): RecipeState {
    return this.#node.state;
  }

  /** As {@link PersistentNode.getData}. */
  getData(): T | undefined {
    return this.#node.getData();
  }

  /** Like {@link PersistentNode.on}. Server errors about the child are `error` events too. */
  on<Name extends PropertyKey>(
    name: EventName<PersistentNodeEvents, Name>,
    listener: ListenerOf<PersistentNodeEvents, Name>,
  ): () => void {
    return removable(this, name, listener, this.#node.on(name, listener));
  }

  /** As {@link PersistentNode.start}. */
  start(): this {
    this.#node.start();
    const onRefusal = (error: unknown): void => {
      // A missing parent is being recreated.
      if (!hasCode(error, 'NO_NODE')) this.#node.report(error);
    };
    const options = { signal: this.#closing.signal, onRefusal, afterRefusal: this.#interval };
    // It rejects when this object or the client is closed.
    mayBeIgnored(inBackground(() => this.#loop.run(() => this.#touch(), options)));
    return this;
  }

  /** As {@link PersistentNode.waitForInitialCreate}. */
  async waitForInitialCreate(options: CallLimit = {}): Promise<void> {
    await this.#node.waitForInitialCreate(options);
  }

  /** As {@link PersistentNode.setData}. */
  setData(value: T, options: CallLimit = {}): Promise<void> {
    return this.#node.setData(value, options);
  }

  /** Stops the writes. The znode stays until it expires. May be called again. */
  close(options?: CallLimit): Promise<void> {
    this.#closing.abort();
    return this.#node.close(options);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #touch(): Promise<Next<never>> {
    if (!this.#node.hasZnode) return SLEEP;
    const { signal } = this.#closing;
    try {
      await this.#client.setData(this.#childPath, this.#client.defaultData, { signal, ...REPEATABLE });
    } catch (error) {
      if (!hasCode(error, 'NO_NODE')) throw error;
      const create = this.#client.create().withMode(CreateMode.PERSISTENT_WITH_TTL).withTtl(this.#ttlMs);
      await create.orSetData().withSignal(signal).forPath(this.#childPath);
    }
    return this.#interval;
  }
}

shareClasses({ PersistentTtlNode });
