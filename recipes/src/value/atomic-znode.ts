/**
 * A value in one znode that many change at once without losing a change (Curator's `DistributedAtomicValue`, with its `TrialResult`s and
 * `PromotedToLock`): read it, compute, write it if nobody else has meanwhile; if somebody has, again. What the atomic values and
 * numbers have in common.
 *
 * What must always hold:
 * - A change that is told as succeeded was applied exactly once; one that is told as not succeeded was not applied. If that can't be
 *   known, the call rejects (`ConnectionLossError`), and then it was applied once at most: `conditional-write.ts`.
 * - The changes of one client to one znode take turns, whichever objects they are made with, so that they don't get in each other's way.
 *   Those of other clients do. Nobody waits for a lock while it has the turn: whoever holds that lock may be waiting for the turn.
 */
import {
  BadVersionError,
  type CuratorFramework,
  checkOptions,
  checkSignalOption,
  hasCode,
  onAbort,
  optionNames,
  RetryNTimes,
  type RetryPolicy,
  withJson,
} from 'zookeeper-client-ts';
import { type AcquireTimeoutError, checkTimeout } from '../acquire-timeout.ts';
import { Backoff } from '../conflict-backoff.ts';
import { InterProcessMutex } from '../lock/mutex.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { checkRecipe } from '../recipe-arguments.ts';
import { deserialize, type Serializer } from '../serializer.ts';
import { WakeUp } from '../wake-up.ts';
import { assertConditional, writeIfUnchanged } from './conditional-write.ts';

/** What to do when too many others write: try under a lock. It keeps out those alone who take the same lock. */
export interface PromotedToLock {
  /** Of an `InterProcessMutex`; not that of the value. */
  readonly path: string;
  /** How long to wait for the lock. Without it, as long as it takes. */
  readonly timeoutMs?: number | undefined;
  /** How often to try while holding it. Once by default. */
  readonly retry?: RetryPolicy | undefined;
}

export interface AtomicOptions {
  /**
   * How often to try when others were quicker. By default 100 times, with pauses that grow to a second. The client's policy for lost
   * connections is another one.
   */
  readonly retry?: RetryPolicy | undefined;
  /** What to do after that. By default nothing: the result says that it has not succeeded. */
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

/** What became of a change. Look at `succeeded` before anything else. */
export type AtomicResult<T> =
  | { readonly succeeded: true; readonly preValue: T; readonly postValue: T; readonly stats: AtomicStats }
  /** It was not applied. `preValue` is what was found last. */
  | { readonly succeeded: false; readonly preValue: T; readonly postValue: undefined; readonly stats: AtomicStats };

export interface AtomicCallOptions {
  /** Aborting rejects with its reason. A change that was sent may be applied. */
  readonly signal?: AbortSignal | undefined;
}

interface AtomicParts<T, Missing> {
  readonly serializer: Serializer<T>;
  /** What is told when there is no znode. */
  readonly missing: Missing;
  readonly options: AtomicOptions;
}

/** The new value for what was found; undefined to leave it. */
type Change<T, Missing> = (found: T | Missing, isThere: boolean) => { readonly value: T } | undefined;

type Trial<T, Missing> =
  | { readonly kind: 'written'; readonly found: T | Missing; readonly written: T }
  /** There was nothing to write. */
  | { readonly kind: 'left'; readonly found: T | Missing }
  /** Somebody else was quicker. */
  | { readonly kind: 'overtaken'; readonly found: T | Missing };

/** @typeParam Missing what a znode that isn't there is told as */
export class AtomicZnode<T, Missing> {
  readonly path: string;
  readonly #client: CuratorFramework;
  readonly #parts: AtomicParts<T, Missing>;

  constructor(client: CuratorFramework, path: string, parts: AtomicParts<T, Missing>) {
    checkRecipe(client, path);
    checkOptions('the options of an atomic value', parts.options, OPTIONS);
    checkTimeout(parts.options.promotedToLock?.timeoutMs, 'promotedToLock.timeoutMs');
    this.#client = client;
    this.path = path;
    this.#parts = parts;
  }

  /** The present value, as both `preValue` and `postValue`. It always succeeds, or rejects. */
  async get(options: AtomicCallOptions = {}): Promise<AtomicResult<T | Missing> & { readonly succeeded: true }> {
    const signal = checkSignalOption('get(options)', options);
    const { value } = await this.#read(signal);
    return withJson({ succeeded: true, preValue: value, postValue: value, stats: noStats() });
  }

  /** Writes the value, whatever there was, and makes the znode if there is none. */
  async forceSet(value: T, options: AtomicCallOptions = {}): Promise<void> {
    const signal = checkSignalOption('forceSet(value, options)', options);
    await this.#inTurn(signal, async () => {
      const { random } = this.#client;
      // Each time that it doesn't work, somebody else's write did.
      for (let tries = 1; ; tries++) {
        const { kind } = await this.#tryOnce(() => ({ value }), { signal, isForced: true });
        if (kind === 'written') return;
        await this.#pause(Math.min(FORCED_PAUSE_MS_MAX, 2 ** tries * random()), signal);
      }
    });
  }

  /**
   * Writes `value` if the present value is `expected`. Values are equal if the serializer makes the same bytes of them. Never succeeds
   * where there is no znode: {@link initialize} makes it.
   */
  compareAndSet(expected: T, value: T, options: AtomicCallOptions = {}): Promise<AtomicResult<T | Missing>> {
    const { serializer } = this.#parts;
    const wanted = Buffer.from(serializer.serialize(expected));
    return this.change((found, isThere) => {
      // What is there is a T.
      const isExpected = isThere && wanted.equals(serializer.serialize(found as T));
      return isExpected ? { value } : undefined;
    }, options);
  }

  /** Writes the value over what is read just before, and so tells what it has replaced. Makes the znode if there is none. */
  trySet(value: T, options: AtomicCallOptions = {}): Promise<AtomicResult<T | Missing>> {
    return this.change(() => ({ value }), options);
  }

  /** Makes the znode. False if there is one. */
  async initialize(value: T, options: AtomicCallOptions = {}): Promise<boolean> {
    const { succeeded } = await this.change((_found, isThere) => (isThere ? undefined : { value }), options);
    return succeeded;
  }

  /** For the numbers: computes the new value from the present one, and writes it unless somebody else was quicker, again and again. */
  protected async change(
    change: Change<T, Missing>,
    options: AtomicCallOptions = {},
  ): Promise<AtomicResult<T | Missing>> {
    const signal = checkSignalOption('a change of an atomic value', options);
    const { retry = defaultRetry(this.#client), promotedToLock } = this.#parts.options;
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

  /** Undefined if the lock could not be had in time. */
  async #tryLocked({ path, timeoutMs, retry = new RetryNTimes(0, 0) }: PromotedToLock, wish: Wish<T, Missing>) {
    const mutex = new InterProcessMutex(this.#client, path);
    let held: Ownership;
    try {
      held = await mutex.acquire({ timeoutMs, signal: wish.signal });
    } catch (error) {
      if (hasCode<AcquireTimeoutError>(error, 'ACQUIRE_TIMEOUT')) return undefined;
      throw error;
    }
    try {
      // Should it be lost meanwhile: it keeps others from trying, and it is the version that keeps the value.
      return await this.#tryUnder(retry, wish);
    } finally {
      await held.release().catch((error: unknown) => this.#client.reportError(error));
    }
  }

  #tryUnder(retry: RetryPolicy, wish: Wish<T, Missing>) {
    return this.#inTurn(wish.signal, () => this.#tryAgainAndAgain(retry, wish));
  }

  async #tryAgainAndAgain(retry: RetryPolicy, { change, signal }: Wish<T, Missing>) {
    const { clock, random } = this.#client;
    const startedAt = clock.now();
    for (let tries = 1; ; tries++) {
      const trial = await this.#tryOnce(change, { signal });
      const elapsedMs = clock.now() - startedAt;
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

  /** @param isForced what is there doesn't matter, and may be damaged */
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
    const wakeUp = new WakeUp(this.#client.clock);
    const stop = signal && onAbort(signal, wakeUp.call);
    await wakeUp.sleep({ timeoutMs });
    stop?.();
    signal?.throwIfAborted();
  }
}

/** By connection, which all views of a client share, and by path on the server: settled, and never rejected, when the last turn is over. */
const lastTurns = new WeakMap<object, Map<string, Promise<void>>>();

/** Programs make an object for each call: what takes turns is what is done to the znode. */
export async function takeTurn<Result>(
  client: CuratorFramework,
  path: string,
  work: () => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  signal?.throwIfAborted();
  // Clients that tests make up have none.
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

interface Wish<T, Missing> extends AtomicCallOptions {
  readonly change: Change<T, Missing>;
}

const FORCED_PAUSE_MS_MAX = 100;

/** With ten clients that all count without a pause, nine of ten tries may be in vain. */
const DEFAULT_TRIES = 100;

/** For one change. Its pauses grow with the time that a try takes, and so with the number of writers. */
function defaultRetry(client: CuratorFramework): RetryPolicy {
  const backoff = new Backoff(client);
  let triedAt: number | undefined;
  return {
    nextDelayMs({ retryCount, elapsedMs }) {
      if (retryCount + 1 >= DEFAULT_TRIES) return undefined;
      const now = client.clock.now();
      backoff.onCollision(triedAt ?? now - elapsedMs);
      const delayMs = backoff.remainingMs();
      triedAt = now + delayMs;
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
