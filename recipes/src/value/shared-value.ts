/**
 * A value that all share: kept here as it is on the servers, so that reading it costs nothing and never waits (Curator's `SharedValue`,
 * compatible with it on the same path).
 *
 * What must always hold:
 * - What is known is replaced by what is newer alone, by the zxid of the write: versions begin again with another znode, and wrap
 *   (CURATOR-329, 688). Zxids are compared within one session: in the next one the servers may have lost their data, or have others.
 * - After every outage the znode is read again (CURATOR-311). Listeners are told of what has changed, once each time, and of nothing
 *   else. While there is no connection the value is the last one that is known (CURATOR-344); so also if the znode is deleted.
 * - A znode without data has no value, unless that is one (text, bytes): it was made as somebody's parent, and the seed belongs there.
 */
import {
  type CuratorFramework,
  checkOptions,
  checkSignalOption,
  type EventSource,
  hasCode,
  isOtherData,
  isRetryable,
  optionNames,
  type SessionId,
  type Stat,
  shareClasses,
  toZxid,
  withJson,
  type Zxid,
} from 'zookeeper-client-ts';
import type { ChildData } from '../cache/curator-cache.ts';
import { NodeCache } from '../cache/node-cache.ts';
import { doneUnlessSlow } from '../closing.ts';
import { Backoff } from '../conflict-backoff.ts';
import { type ErrorEvents, eventsOf, mayBeIgnored, tellError } from '../error-events.ts';
import { warnUnlessStarted } from '../forgotten-start.ts';
import { type RecipeState, RecipeStateError } from '../recipe-state.ts';
import { bytes, deserialize, type OptionsFor, type Serializer } from '../serializer.ts';
import { pause } from '../wake-up.ts';
import { takeTurn } from './atomic-znode.ts';
import { assertConditional, writeIfUnchanged } from './conditional-write.ts';

export interface SharedValueOptions<T = Uint8Array> {
  /** What the data of the znode mean. The bytes themselves by default. */
  readonly serializer?: Serializer<T> | undefined;
}

const OPTIONS = optionNames<keyof SharedValueOptions>({ serializer: true });

/** A value as it was at some moment. */
export interface VersionedValue<T> {
  readonly value: T;
  /** Of the znode's data; −1 for the seed. A signed 32-bit counter that wraps. */
  readonly version: number;
  /** Of the write that made it so, its mzxid; 0 for the seed. Later values have a higher one. */
  readonly zxid: Zxid;
}

/** Event name → the arguments of its listeners. */
export interface SharedValueEvents<T> extends ErrorEvents {
  readonly change: readonly [value: VersionedValue<T>];
}

export interface SharedValueCallOptions {
  /** Aborting rejects with its reason. What was sent may be applied. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * ```ts
 * await using rates = await new SharedValue(client, '/settings/rates', { perSecond: 10 }, { serializer: json<Rates>() }).start();
 * rates.on('change', ({ value }) => apply(value));
 * const known = rates.getVersionedValue();
 * await rates.trySetValue(known, { perSecond: known.value.perSecond * 2 });
 * ```
 */
export class SharedValue<T = Uint8Array> implements AsyncDisposable {
  readonly path: string;
  readonly #client: CuratorFramework;
  readonly #serializer: Serializer<T>;
  readonly #cache: NodeCache;
  readonly #events: EventSource<SharedValueEvents<T>>;
  #current: VersionedValue<T>;
  /** Of the znode, when it was adopted, and in which session that was. */
  #adopted: { readonly stat: Stat; readonly sessionId: SessionId } | undefined;
  /** The first value is what one begins with, not a change. */
  #isStarted = false;

  /** @param seed what is written if nobody has stored a value yet */
  constructor(
    client: CuratorFramework,
    path: string,
    seed: T,
    ...[options = {}]: OptionsFor<T, SharedValueOptions<T>>
  ) {
    checkOptions('new SharedValue(client, path, seed, options)', options, OPTIONS);
    const { serializer } = options;
    this.#events = eventsOf(client, ['change']);
    this.#client = client;
    this.path = path;
    // Without a serializer T is what it is by default.
    this.#serializer = storedBy(serializer ?? (bytes as Serializer<unknown> as Serializer<T>));
    this.#current = withJson({ value: seed, version: -1, zxid: toZxid(0n) });
    this.#cache = new NodeCache(client, path);
    this.#cache.on('nodeChanged', this.#onNode);
    this.#cache.on('error', this.#report);
  }

  get state(): RecipeState {
    return this.#cache.state;
  }

  /** The value as it is known here; the seed before `start` has resolved. Not to be modified. */
  getValue(): T {
    warnUnlessStarted(this, 'SharedValue');
    return this.#current.value;
  }

  /** The value with what {@link trySetValue} compares. */
  getVersionedValue(): VersionedValue<T> {
    warnUnlessStarted(this, 'SharedValue');
    return this.#current;
  }

  /**
   * `change`: there is a new value, written here or elsewhere. `error`: the data of the znode can't be read, and the value stays what it
   * was; or the servers refuse to let it be read, and that is tried again every 5 seconds. Returns what removes the listener.
   */
  on<Name extends keyof SharedValueEvents<T>>(
    name: Name,
    listener: (...args: SharedValueEvents<T>[Name]) => void,
  ): () => void {
    return this.#events.on(name, listener);
  }

  /**
   * Resolves when the value is known; the seed is written if there is none. Waits until the client is started and connected.
   * Rejects, and closes it, with what the servers refuse, with a `DeserializationError`, with `signal.reason`, and when the client or this
   * is closed; with {@link RecipeStateError} when it was started or closed before.
   */
  start(options: SharedValueCallOptions = {}): Promise<this> {
    return mayBeIgnored(this.#start({ signal: options?.signal }));
  }

  /**
   * Writes the value, whatever there was. After a lost answer it is written again, and may then replace what somebody else wrote meanwhile.
   * @throws NoNodeError if somebody has deleted the znode
   */
  async setValue(value: T, options: SharedValueCallOptions = {}): Promise<void> {
    const signal = checkSignalOption('setValue(value, options)', options);
    this.#assertStarted();
    this.#adopt(value, await this.#client.setData(this.path, this.#serializer.serialize(value), { signal }));
  }

  /**
   * Writes the value if nobody has written since `previous`; false, with nothing written, if somebody has. Then what they wrote is known
   * here. If there is no value to go on from, it throws: trying again would be in vain, and {@link setValue} or `create` helps.
   * @param previous from {@link getVersionedValue}
   * @throws NoNodeError if somebody has deleted the znode; DeserializationError if what they wrote can't be read; ConnectionLossError if it
   *   is unknown; IllegalTrySetVersionError if the version has wrapped to −1
   */
  async trySetValue(previous: VersionedValue<T>, value: T, options: SharedValueCallOptions = {}): Promise<boolean> {
    const signal = checkSignalOption('trySetValue(previous, value, options)', options);
    this.#assertStarted();
    const { version, zxid } = previous;
    if (zxid !== this.#current.zxid) return false;
    assertConditional(this.path, version);
    const data = this.#serializer.serialize(value);
    const isWritten = await writeIfUnchanged(this.#client, this.path, { data, version, signal });
    try {
      await this.#read(signal);
    } catch (error) {
      if (!isWritten && !isRetryable(error)) throw error;
      // What became of it is known; if the value can't be read now, the watch brings it.
      this.#report(error);
    }
    return isWritten;
  }

  /**
   * Writes what `change` makes of the value. If somebody else was quicker, `change` is called again, with theirs. Resolves to what was written.
   * Calls of one client take turns.
   * @throws what {@link trySetValue} throws, and what `change` does: then nothing was written
   */
  async update(change: (value: T) => T, options: SharedValueCallOptions = {}): Promise<T> {
    this.#assertStarted();
    const signal = checkSignalOption('update(change, options)', options);
    const { clock } = this.#client;
    const backoff = new Backoff(this.#client);
    return takeTurn(
      this.#client,
      this.path,
      async () => {
        for (;;) {
          signal?.throwIfAborted();
          const triedAt = clock.now();
          const previous = this.#current;
          const value = change(previous.value);
          if (await this.trySetValue(previous, value, { signal })) return value;
          backoff.onCollision(triedAt);
          await pause(clock, backoff.remainingMs(), signal ?? new AbortController().signal);
        }
      },
      signal,
    );
  }

  /** Ends it. The value stays what it was. Resolves when its watch is gone; without a connection at once. May be called again. */
  close(): Promise<void> {
    return this.#cache.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #start({ signal }: SharedValueCallOptions): Promise<this> {
    await this.#cache.start({ signal });
    try {
      if (this.#adopted === undefined) await this.#seed(signal);
      if (this.state === 'CLOSED')
        throw new RecipeStateError(`the value of ${this.path} is closed`, { path: this.path });
      this.#isStarted = true;
      return this;
    } catch (error) {
      await doneUnlessSlow(this.#client, this.close());
      throw error;
    }
  }

  /** There was no znode, or none with data, or its data can't be read, which the last read tells. */
  async #seed(signal: AbortSignal | undefined): Promise<void> {
    const data = this.#serializer.serialize(this.#current.value);
    for (;;) {
      const isCreated = await this.#create(data, signal);
      try {
        if (!isCreated) await this.#fill(data, signal);
        return await this.#read(signal);
      } catch (error) {
        // Somebody has deleted it meanwhile, as the server does with an empty container.
        if (!hasCode(error, 'NO_NODE')) throw error;
      }
    }
  }

  /** False if the znode exists. */
  async #create(data: Uint8Array, signal: AbortSignal | undefined): Promise<boolean> {
    try {
      await this.#client.create(this.path, { data, containers: true, signal });
      return true;
    } catch (error) {
      if (hasCode(error, 'NODE_EXISTS')) return false;
      throw error;
    }
  }

  /** Whoever else fills it at the same time has the same right to. */
  async #fill(seed: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    const { data, stat } = await this.#client.getData(this.path, { signal });
    if (isValue(this.#serializer, data)) return;
    try {
      await this.#client.setData(this.path, seed, { version: stat.version, signal });
    } catch (error) {
      if (!hasCode(error, 'BAD_VERSION')) throw error;
    }
  }

  async #read(signal: AbortSignal | undefined): Promise<void> {
    const { data, stat } = await this.#client.getData(this.path, { signal });
    this.#adopt(deserialize(this.#serializer, this.path, data, stat), stat);
  }

  readonly #onNode = (node: ChildData | undefined): void => {
    if (node === undefined) return;
    const { data, stat } = node;
    try {
      this.#adopt(deserialize(this.#serializer, this.path, data, stat), stat);
    } catch (error) {
      if (data.length > 0) this.#report(error);
    }
  };

  #adopt(value: T, stat: Stat): void {
    const { sessionId } = this.#client;
    const known = this.#adopted;
    const isNewer =
      known?.sessionId === sessionId
        ? stat.mzxid > known.stat.mzxid
        : known === undefined || isOtherData(known.stat, stat);
    if (this.state === 'CLOSED') return;
    if (isNewer || known?.sessionId !== sessionId) this.#adopted = { stat, sessionId };
    if (!isNewer) return;
    this.#current = withJson({ value, version: stat.version, zxid: stat.mzxid });
    if (this.#isStarted) this.#events.emit('change', this.#current);
  }

  readonly #report = (error: unknown): void => tellError(this.#events, this.#client, error);

  #assertStarted(): void {
    if (this.#isStarted && this.state === 'STARTED') return;
    throw new RecipeStateError(`the value of ${this.path} is not started, or closed`, { path: this.path });
  }
}

shareClasses({ SharedValue });

/** Empty data are a value only of a serializer that writes such. */
function isValue(serializer: Serializer<unknown>, data: Uint8Array): boolean {
  if (data.length > 0) return true;
  try {
    return serializer.serialize(serializer.deserialize(data)).length === 0;
  } catch {
    return false;
  }
}

const storedBy = <T>(serializer: Serializer<T>): Serializer<T> => ({
  serialize: (value) => serializer.serialize(value),
  deserialize(data) {
    if (!isValue(serializer, data)) throw new RangeError('nobody has stored a value there');
    return serializer.deserialize(data);
  },
});
