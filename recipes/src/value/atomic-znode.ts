/**
 * The base class of atomic values and numbers (Curator's `DistributedAtomicValue` and `PromotedToLock`). A change reads
 * the znode, computes the new value, and writes it if the znode is unchanged. It retries after a conflict, so no update
 * is lost.
 *
 * What must always hold:
 * - A change with `succeeded: true` was applied exactly once; one with `succeeded: false` was not applied. If the
 *   outcome is unknown, the call rejects with `ConnectionLossError`, and the change was applied at most once
 *   (`conditional-write.ts`).
 * - One client's changes to one znode take turns, even through different objects, so only different clients conflict. A
 *   change never waits for a lock during its turn: the lock's holder may be waiting for that turn.
 */
import { BadVersionError, type CuratorFramework, hasCode, RetryNTimes, type RetryPolicy } from 'zookeeper-client-ts';
import { checkOptions, checkSignalOption, onAbort, optionNames, withJson } from 'zookeeper-client-ts/internal';
import { type AcquireTimeoutError, checkTimeout } from '../acquire-timeout.ts';
import { InterProcessMutex } from '../lock/mutex.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { checkRecipe } from '../recipe-arguments.ts';
import { deserialize, type Serializer } from '../serializer.ts';
import { Backoff } from '../waiting/conflict-backoff.ts';
import { pause } from '../waiting/pause.ts';
import { assertConditional, writeIfUnchanged } from './conditional-write.ts';

/** After too many conflicts, retry under a lock. The lock excludes only writers that use the same lock. */
export interface PromotedToLock {
  /** The path of an `InterProcessMutex`. It must differ from the value's path. */
  readonly path: string;
  /** How long to wait for the lock. Without it, as long as it takes. */
  readonly timeoutMs?: number | undefined;
  /** How often to try while holding it. Once by default. */
  readonly retry?: RetryPolicy | undefined;
}

export interface AtomicOptions {
  /**
   * The retry policy for conflicts: by default 100 attempts, with pauses that grow to a second. The client's own policy
   * handles lost connections.
   */
  readonly retry?: RetryPolicy | undefined;
  /** The lock to use when `retry` gives up. Without it, the result has `succeeded: false`. */
  readonly promotedToLock?: PromotedToLock | undefined;
}

const OPTIONS = optionNames<keyof AtomicOptions>({ retry: true, promotedToLock: true });

/** What a change has cost. */
export interface AtomicStats {
  readonly optimisticTries: number;
  readonly optimisticTimeMs: number;
  readonly promotedLockTries: number;
  readonly promotedTimeMs: number;
}

/** The result of a change. Check `succeeded` first. */
export type AtomicResult<T> =
  | { readonly succeeded: true; readonly preValue: T; readonly postValue: T; readonly stats: AtomicStats }
  /** The change was not applied. `preValue` is the last value read. */
  | { readonly succeeded: false; readonly preValue: T; readonly postValue: undefined; readonly stats: AtomicStats };

export interface AtomicCallOptions {
  /** Aborting rejects with its reason. A change that was sent may be applied. */
  readonly signal?: AbortSignal | undefined;
}

interface AtomicParts<T, Missing> {
  readonly serializer: Serializer<T>;
  /** The value of a missing znode. */
  readonly missing: Missing;
  readonly options: AtomicOptions;
}

/** Computes the new value from the current one. Returns undefined to leave it unchanged. */
type Change<T, Missing> = (found: T | Missing, isThere: boolean) => { readonly value: T } | undefined;

type Trial<T, Missing> =
  | { readonly kind: 'written'; readonly found: T | Missing; readonly written: T }
  /** There was nothing to write. */
  | { readonly kind: 'left'; readonly found: T | Missing }
  /** Another client wrote first. */
  | { readonly kind: 'overtaken'; readonly found: T | Missing };

/** @typeParam Missing the value of a missing znode */
export class AtomicZnode<T, Missing> {
  readonly path: string;
  readonly #client: CuratorFramework;
  readonly #parts: AtomicParts<T, Missing>;
  /** Outlives a change, so that the next one need not find out again how many writers there are. */
  readonly #backoff: Backoff;

  constructor(client: CuratorFramework, path: string, parts: AtomicParts<T, Missing>) {
    checkRecipe(client, path);
    checkOptions('the options of an atomic value', parts.options, OPTIONS);
    checkTimeout(parts.options.promotedToLock?.timeoutMs, 'promotedToLock.timeoutMs');
    this.#client = client;
    this.path = path;
    this.#parts = parts;
    this.#backoff = new Backoff(client);
  }

  /** The present value, as both `preValue` and `postValue`. It always succeeds, or rejects. */
  async get(options: AtomicCallOptions = {}): Promise<AtomicResult<T | Missing> & { readonly succeeded: true }> {
    const signal = checkSignalOption('get(options)', options);
    const { value } = await this.#read(signal);
    return withJson({ succeeded: true, preValue: value, postValue: value, stats: noStats() });
  }

  /** Overwrites the value. Creates the znode if it is missing. */
  async forceSet(value: T, options: AtomicCallOptions = {}): Promise<void> {
    const signal = checkSignalOption('forceSet(value, options)', options);
    await this.#inTurn(signal, async () => {
      const { random } = this.#client;
      // An attempt fails only when another client's write succeeds.
      for (let tries = 1; ; tries++) {
        const { kind } = await this.#tryOnce(() => ({ value }), { signal, isForced: true });
        if (kind === 'written') return;
        await this.#pause(Math.min(FORCED_PAUSE_MS_MAX, 2 ** tries * random()), signal);
      }
    });
  }

  /**
   * Writes `value` if the present value is `expected`. Values are equal if the serializer makes the same bytes of them.
   * Never succeeds where there is no znode: {@link initialize} makes it.
   */
  compareAndSet(expected: T, value: T, options: AtomicCallOptions = {}): Promise<AtomicResult<T | Missing>> {
    const { serializer } = this.#parts;
    const wanted = Buffer.from(serializer.serialize(expected));
    return this.change((found, isThere) => {
      // The value of an existing znode is a T.
      const isExpected = isThere && wanted.equals(serializer.serialize(found as T));
      return isExpected ? { value } : undefined;
    }, options);
  }

  /** Replaces the value, and returns the old one as `preValue`. Creates the znode if it is missing. */
  trySet(value: T, options: AtomicCallOptions = {}): Promise<AtomicResult<T | Missing>> {
    return this.change(() => ({ value }), options);
  }

  /** Creates the znode. Resolves to false if it exists. */
  async initialize(value: T, options: AtomicCallOptions = {}): Promise<boolean> {
    const { succeeded } = await this.change((_found, isThere) => (isThere ? undefined : { value }), options);
    return succeeded;
  }

  /** Computes the new value from the current one and writes it. Retries after conflicts. */
  protected async change(
    change: Change<T, Missing>,
    options: AtomicCallOptions = {},
  ): Promise<AtomicResult<T | Missing>> {
    const signal = checkSignalOption('a change of an atomic value', options);
    const { retry = defaultRetry(this.#backoff), promotedToLock } = this.#parts.options;
    const stats = noStats();
    const optimistic = await this.#tryUnder(retry, { change, signal });
    stats.optimisticTries = optimistic.tries;
    stats.optimisticTimeMs = optimistic.timeMs;
    if (optimistic.trial.kind !== 'overtaken' || promotedToLock === undefined) return toResult(optimistic.trial, stats);
    const startedAt = this.#client.clock.now();
    const promoted = await this.#tryLocked(promotedToLock, { change, signal });
    stats.promotedLockTries = promoted?.tries ?? 0;
    stats.promotedTimeMs = this.#client.clock.now() - startedAt;
    return toResult(promoted?.trial ?? optimistic.trial, stats);
  }

  /** Returns undefined if the wait for the lock times out. */
  async #tryLocked(
    { path, timeoutMs, retry = new RetryNTimes(0, 0) }: PromotedToLock,
    request: ChangeRequest<T, Missing>,
  ) {
    const mutex = new InterProcessMutex(this.#client, path);
    let held: Ownership;
    try {
      held = await mutex.acquire({ timeoutMs, signal: request.signal });
    } catch (error) {
      if (hasCode<AcquireTimeoutError>(error, 'ACQUIRE_TIMEOUT')) return undefined;
      throw error;
    }
    try {
      // Losing the lock is harmless: it only reduces conflicts. The version check protects the value.
      return await this.#tryUnder(retry, request);
    } finally {
      await held.release().catch((error: unknown) => this.#client.reportError(error));
    }
  }

  #tryUnder(retry: RetryPolicy, request: ChangeRequest<T, Missing>) {
    return this.#inTurn(request.signal, () => this.#tryWithRetries(retry, request));
  }

  async #tryWithRetries(retry: RetryPolicy, { change, signal }: ChangeRequest<T, Missing>) {
    const { clock, random } = this.#client;
    const startedAt = clock.now();
    for (let tries = 1; ; tries++) {
      const trial = await this.#tryOnce(change, { signal });
      const elapsedMs = clock.now() - startedAt;
      if (trial.kind === 'written') this.#backoff.onSuccess();
      if (trial.kind !== 'overtaken') return { trial, tries, timeMs: elapsedMs };
      const error = new BadVersionError(`somebody else has written: ${this.path}`, { path: this.path });
      const delayMs = retry.nextDelayMs({ retryCount: tries - 1, elapsedMs, error, random });
      if (delayMs === undefined) return { trial, tries, timeMs: elapsedMs };
      await this.#pause(delayMs, signal);
    }
  }

  async #tryOnce(
    change: Change<T, Missing>,
    { signal, isForced = false }: AtomicCallOptions & { readonly isForced?: boolean },
  ): Promise<Trial<T, Missing>> {
    const { value: found, version } = await this.#read(signal, { isForced });
    const changed = change(found, version !== undefined);
    if (changed === undefined) return { kind: 'left', found };
    if (!isForced) assertConditional(this.path, version);
    const data = this.#parts.serializer.serialize(changed.value);
    return (await writeIfUnchanged(this.#client, this.path, { data, version, signal }))
      ? { kind: 'written', found, written: changed.value }
      : { kind: 'overtaken', found };
  }

  /** @param isForced skips deserialization, so that damaged data can be overwritten */
  async #read(
    signal: AbortSignal | undefined,
    { isForced = false } = {},
  ): Promise<{ readonly value: T | Missing; readonly version: number | undefined }> {
    const { serializer, missing } = this.#parts;
    try {
      const { data, stat } = await this.#client.getData(this.path, { signal });
      const value = isForced ? missing : deserialize(serializer, this.path, data, stat);
      return { value, version: stat.version };
    } catch (error) {
      if (hasCode(error, 'NO_NODE')) return { value: missing, version: undefined };
      throw error;
    }
  }

  #inTurn<Result>(signal: AbortSignal | undefined, work: () => Promise<Result>): Promise<Result> {
    return takeTurn(this.#client, this.path, work, signal);
  }

  async #pause(timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    await pause(this.#client.clock, timeoutMs, signal);
    signal?.throwIfAborted();
  }
}

/**
 * The end of the last queued turn, by connection and server path. All views of a client share the connection. These
 * promises never reject.
 */
const lastTurns = new WeakMap<object, Map<string, Promise<void>>>();

/**
 * Runs one client's work on one znode in sequence. Turns belong to the znode, because programs may create an object per
 * call.
 */
export async function takeTurn<Result>(
  client: CuratorFramework,
  path: string,
  work: () => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  signal?.throwIfAborted();
  // Test doubles of the client have no `watchScope`.
  const scope: CuratorFramework['watchScope'] | undefined = client.watchScope;
  const connection = scope?.connection ?? client;
  const turns = lastTurns.get(connection) ?? new Map<string, Promise<void>>();
  lastTurns.set(connection, turns);
  const serverPath = scope?.namespace.toServer(path) ?? path;
  const turn = (turns.get(serverPath) ?? Promise.resolve()).then(() => {
    signal?.throwIfAborted();
    return work();
  });
  const isOver = () => {
    if (turns.get(serverPath) === over) turns.delete(serverPath);
  };
  const over = turn.then(isOver, isOver);
  turns.set(serverPath, over);
  if (signal === undefined) return turn;
  return new Promise<Result>((resolve, reject) => {
    const stop = onAbort(signal, () => reject(signal.reason));
    turn.finally(stop).then(resolve, reject);
  });
}

interface ChangeRequest<T, Missing> extends AtomicCallOptions {
  readonly change: Change<T, Missing>;
}

const FORCED_PAUSE_MS_MAX = 100;

/** When ten clients increment continuously, nine of ten attempts may conflict. */
const DEFAULT_TRIES = 100;

/**
 * The retry policy for one change. Its pauses grow with the time that a try takes, and so with the number of writers.
 */
function defaultRetry(backoff: Backoff): RetryPolicy {
  let triedAfterMs = 0;
  return {
    nextDelayMs({ retryCount, elapsedMs }) {
      if (retryCount + 1 >= DEFAULT_TRIES) return undefined;
      backoff.onCollision(elapsedMs - triedAfterMs);
      const delayMs = backoff.drawPauseMs();
      triedAfterMs = elapsedMs + delayMs;
      return delayMs;
    },
  };
}

const noStats = () => ({ optimisticTries: 0, optimisticTimeMs: 0, promotedLockTries: 0, promotedTimeMs: 0 });

const toResult = <T, Missing>(trial: Trial<T, Missing>, stats: AtomicStats): AtomicResult<T | Missing> =>
  withJson(
    trial.kind === 'written'
      ? { succeeded: true, preValue: trial.found, postValue: trial.written, stats }
      : { succeeded: false, preValue: trial.found, postValue: undefined, stats },
  );
