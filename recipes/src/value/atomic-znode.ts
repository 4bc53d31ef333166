/**
 * The base class of atomic values and numbers (Curator's `DistributedAtomicValue` and `PromotedToLock`). A change reads
 * the znode, computes the new value, and writes it if the znode is unchanged. It retries after a conflict, so no update
 * is lost.
 *
 * What must always hold:
 * - A change with `succeeded: true` was applied exactly once; one with `succeeded: false` was not applied. If the
 *   outcome is unknown, the call rejects with `ConnectionLossError`, and the change was applied at most once
 *   (`conditional-write.ts`).
 * - One client's changes to one znode run in order, even through different objects, so only different clients conflict. A
 *   change never waits for a lock while later ones wait for it: the lock's holder may be among those.
 */

import {
  BadVersionError,
  type CuratorFramework,
  hasCode,
  RetryNTimes,
  type RetryPolicy,
  type Stat,
} from 'zookeeper-client-ts';
import { checkOptions, internalsOf, optionNames, withJson, workloadOf } from 'zookeeper-client-ts/internal';
import { type AcquireTimeoutError, checkTimeout } from '../call/acquire-timeout.ts';
import { type CallLimit, LimitedCalls, READ, type RequestTerms } from '../call/limited-call.ts';
import { checkRecipe } from '../call/recipe-arguments.ts';
import { InterProcessMutex } from '../lock/mutex.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { deserialize, type Serializer, serialize, withoutChecks } from '../serializer/serializer.ts';
import { ConflictBackoff } from '../waiting/conflict-backoff.ts';
import { pauseWhileOpen } from '../waiting/pause.ts';
import { runInOrder } from '../waiting/run-in-order.ts';
import { assertConditional, writeIfUnchanged } from './conditional-write.ts';
import { Comparisons, Contest } from './contest.ts';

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
   * The retry policy for conflicts: by default 100 attempts, with pauses that grow to a second. A change then rejects with
   * `BadVersionError`, but with your own policy or a lock it resolves with `succeeded: false`. The client's own policy
   * handles lost connections.
   */
  readonly retry?: RetryPolicy | undefined;
  /** The lock to use when `retry` gives up. */
  readonly promotedToLock?: PromotedToLock | undefined;
}

const OPTIONS = optionNames<keyof AtomicOptions>({ retry: true, promotedToLock: true });

const CHANGE = 'a change of an atomic value';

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

export interface AtomicCallOptions extends CallLimit {}

interface AtomicParts<T, Missing> {
  readonly serializer: Serializer<T>;
  /** The value of a missing znode. */
  readonly missing: Missing;
  readonly options: AtomicOptions;
}

/** Computes the new value from the current one. Returns undefined to leave it unchanged. */
type Change<T, Missing> = (found: T | Missing, isThere: boolean) => NewValue<T> | undefined;

interface NewValue<T> {
  readonly value: T;
  /** Present if the caller has given the value: it may change its object while the call waits. */
  readonly data?: Uint8Array;
}

type Trial<T, Missing> =
  | { readonly kind: 'written'; readonly found: T | Missing; readonly written: T }
  /** There was nothing to write. */
  | { readonly kind: 'left'; readonly found: T | Missing }
  /** Another client wrote first. */
  | { readonly kind: 'overtaken'; readonly found: T | Missing };

/**
 * A change with `succeeded: true` was applied exactly once; one with `succeeded: false` was not applied. If the outcome
 * is unknown, the call rejects with `ConnectionLossError`, and the change was applied at most once. Calls of one client
 * run in order, even through different objects. There is nothing to close.
 *
 * After three conflicts, a change waits for the right of way, and other clients stand back. So does a loop around
 * `compareAndSet`, but only during its calls. Curator's clients don't stand back.
 *
 * A change briefly creates a child, so writers need CREATE and DELETE on the znode. A znode that is created anew
 * between a change's read and its write is a conflict. From version 100 on, a change saves a write and compares only
 * the version. The version −1 causes `IllegalTrySetVersionError`, which `forceSet` resolves.
 * @typeParam Missing the value of a missing znode
 */
export class AtomicZnode<T, Missing> {
  readonly path: string;
  readonly #client: CuratorFramework;
  readonly #parts: AtomicParts<T, Missing>;
  /** @internal The cached numbers limit their calls with it too. */
  readonly calls: LimitedCalls;
  /** Outlives a change, so that the next one need not find out again how many writers there are. */
  readonly #backoff: ConflictBackoff;
  readonly #comparisons: Comparisons;
  /** What the last `compareAndSet` found. */
  #compared: Buffer | undefined;

  constructor(client: CuratorFramework, path: string, parts: AtomicParts<T, Missing>) {
    checkRecipe(client, path);
    checkOptions('the options of an atomic value', parts.options, OPTIONS);
    checkTimeout(parts.options.promotedToLock?.timeoutMs, 'promotedToLock.timeoutMs');
    this.#client = client;
    this.path = path;
    this.#parts = parts;
    this.calls = new LimitedCalls(client, path);
    this.#backoff = new ConflictBackoff(client);
    this.#comparisons = new Comparisons(client, path);
  }

  /** The present value, as both `preValue` and `postValue`. It always succeeds, or rejects. */
  async get(options: AtomicCallOptions = {}): Promise<AtomicResult<T | Missing> & { readonly succeeded: true }> {
    const { value } = await this.calls.request(
      'get(options)',
      options,
      (signal) => this.#comparisons.read(signal, () => this.#read(signal)),
      READ,
    );
    return withJson({ succeeded: true, preValue: value, postValue: value, stats: noStats() });
  }

  /** Overwrites the value. Creates the znode if it is missing. */
  async forceSet(value: T, options: AtomicCallOptions = {}): Promise<void> {
    // An attempt fails only when another client's write succeeds.
    const retry = growingRetry(this.#backoff, Number.POSITIVE_INFINITY);
    const given = this.#toGiven(value);
    const force = (signal: AbortSignal) =>
      this.#tryUnder(retry, { change: () => given, signal, contest: this.#newContest(), isForced: true });
    await this.calls.request('forceSet(value, options)', options, force, { dataBytes: given.data.length });
  }

  /**
   * Writes `value` if the present value is `expected`. Values are equal if the serializer makes the same bytes of them.
   * Never succeeds where there is no znode: {@link initialize} makes it.
   */
  async compareAndSet(expected: T, value: T, options: AtomicCallOptions = {}): Promise<AtomicResult<T | Missing>> {
    const serializer = withoutChecks(this.#parts.serializer);
    const wanted = Buffer.from(serialize(serializer, this.path, expected));
    const given = this.#toGiven(value);
    let hasMoved = false;
    const change: Change<T, Missing> = (found, isThere) => {
      if (!isThere) return undefined;
      // The value of an existing znode is a T.
      const bytes = Buffer.from(serializer.serialize(found as T));
      hasMoved ||= this.#compared?.equals(bytes) !== true;
      this.#compared = bytes;
      return wanted.equals(bytes) ? given : undefined;
    };
    // Wrong guesses at a value that stands still are no lost races.
    const isLost = ({ succeeded }: AtomicResult<T | Missing>) => !succeeded && hasMoved;
    const compare = (signal: AbortSignal) =>
      this.#comparisons.run({ expected: wanted.toString('latin1'), signal, isLost }, (contest) =>
        this.#change({ change, signal, contest }),
      );
    return await this.calls.request(CHANGE, options, compare, this.termsOfChange(wanted.length + given.data.length));
  }

  /** Replaces the value, and returns the old one as `preValue`. Creates the znode if it is missing. */
  async trySet(value: T, options: AtomicCallOptions = {}): Promise<AtomicResult<T | Missing>> {
    const given = this.#toGiven(value);
    return await this.change(() => given, options, given.data.length);
  }

  /** Creates the znode. Resolves to false if it exists. */
  async initialize(value: T, options: AtomicCallOptions = {}): Promise<boolean> {
    const given = this.#toGiven(value);
    const { succeeded } = await this.change(
      (_found, isThere) => (isThere ? undefined : given),
      options,
      given.data.length,
    );
    return succeeded;
  }

  /** Computes the new value from the current one and writes it. Retries after conflicts. */
  protected change(
    change: Change<T, Missing>,
    options: AtomicCallOptions = {},
    dataBytes = 0,
  ): Promise<AtomicResult<T | Missing>> {
    const work = (signal: AbortSignal) => this.#change({ change, signal, contest: this.#newContest() });
    return this.calls.request(CHANGE, options, work, this.termsOfChange(dataBytes));
  }

  /** @internal A change under a lock waits for other processes. */
  termsOfChange(dataBytes: number): RequestTerms {
    return { dataBytes, mayTakeLong: this.#parts.options.promotedToLock !== undefined };
  }

  #toGiven(value: T): Required<NewValue<T>> {
    return { value, data: serialize(this.#parts.serializer, this.path, value) };
  }

  #newContest(): Contest {
    return new Contest(this.#client, [this.path]);
  }

  async #change(request: ChangeRequest<T, Missing>): Promise<AtomicResult<T | Missing>> {
    const { retry, promotedToLock } = this.#parts.options;
    const stats = noStats();
    const optimistic = await this.#tryUnder(retry ?? growingRetry(this.#backoff, DEFAULT_TRIES), request);
    stats.optimisticTries = optimistic.tries;
    stats.optimisticTimeMs = optimistic.timeMs;
    if (optimistic.trial.kind !== 'overtaken') return toResult(optimistic.trial, stats);
    if (promotedToLock === undefined) {
      if (retry !== undefined) return toResult(optimistic.trial, stats);
      const why = `other writers were faster ${DEFAULT_TRIES} times, so nothing was changed: try again`;
      throw new BadVersionError(`${CHANGE} at ${this.path}: ${why}`, { path: this.path });
    }
    const startedAt = this.#client.clock.now();
    // The lock does not stop writers that have not come so far.
    request.contest.insist();
    const promoted = await this.#tryLocked(promotedToLock, request);
    stats.promotedLockTries = promoted?.tries ?? 0;
    stats.promotedTimeMs = this.#client.clock.now() - startedAt;
    return toResult(promoted?.trial ?? optimistic.trial, stats);
  }

  /** Returns undefined if the wait for the lock times out. */
  async #tryLocked(
    { path, timeoutMs, retry = new RetryNTimes(0, 0) }: PromotedToLock,
    request: ChangeRequest<T, Missing>,
  ) {
    // The caller may hold this lock, and has no way to pass its handle. A second holder only causes conflicts.
    const mutex = new InterProcessMutex(this.#client, path, { reentrant: true });
    // A drain waits for the change, so it must grant the lock.
    const work = { kind: 'write', describe: () => `a change of ${this.path}` } as const;
    let held: Ownership;
    try {
      held = await workloadOf(this.#client).call(work, () => mutex.acquire({ timeoutMs, signal: request.signal }));
    } catch (error) {
      if (hasCode<AcquireTimeoutError>(error, 'ACQUIRE_TIMEOUT') && !request.signal.aborted) return undefined;
      throw error;
    }
    try {
      // Losing the lock is harmless: it only reduces conflicts. The version check protects the value.
      return await this.#tryUnder(retry, request);
    } finally {
      await held.release().catch((error: unknown) => internalsOf(this.#client).reportError(error, { path: this.path }));
    }
  }

  #tryUnder(retry: RetryPolicy, request: ChangeRequest<T, Missing>) {
    return runInOrder(this.#client, this.path, () => this.#tryWithRetries(retry, request), request.signal);
  }

  async #tryWithRetries(retry: RetryPolicy, request: ChangeRequest<T, Missing>) {
    const { clock } = this.#client;
    const { random } = internalsOf(this.#client);
    const startedAt = clock.now();
    const { contest, signal } = request;
    for (let tries = 1; ; tries++) {
      const trial = await contest.attempt((hasRightOfWay) => this.#tryOnce(request, hasRightOfWay), signal);
      const elapsedMs = clock.now() - startedAt;
      if (trial.kind === 'written') this.#backoff.onSuccess();
      if (trial.kind !== 'overtaken') return { trial, tries, timeMs: elapsedMs };
      contest.onLost();
      const error = new BadVersionError(`somebody else has written: ${this.path}`, { path: this.path });
      const delayMs = retry.nextDelayMs({ retryCount: tries - 1, elapsedMs, error, random });
      if (delayMs === undefined) return { trial, tries, timeMs: elapsedMs };
      await pauseWhileOpen(this.#client, delayMs, signal);
      signal.throwIfAborted();
    }
  }

  async #tryOnce(request: ChangeRequest<T, Missing>, hasRightOfWay: boolean): Promise<Trial<T, Missing>> {
    const { change, signal, isForced = false } = request;
    const { value: found, stat } = await this.#read(signal, { isForced });
    const version = stat?.version;
    const changed = change(found, stat !== undefined);
    if (changed === undefined) return { kind: 'left', found };
    if (!isForced) assertConditional(this.path, version);
    const data = changed.data ?? serialize(this.#parts.serializer, this.path, changed.value);
    const zxid = !isForced && isYoung(stat) ? stat?.mzxid : undefined;
    return (await writeIfUnchanged(this.#client, this.path, {
      data,
      version,
      zxid,
      stat,
      signal,
      givesWay: !hasRightOfWay,
    }))
      ? { kind: 'written', found, written: changed.value }
      : { kind: 'overtaken', found };
  }

  /** @param isForced skips deserialization, so that damaged data can be overwritten */
  async #read(
    signal: AbortSignal,
    { isForced = false } = {},
  ): Promise<{ readonly value: T | Missing; readonly stat: Stat | undefined }> {
    const { serializer, missing } = this.#parts;
    try {
      const { data, stat } = await this.#client.getData(this.path, { signal });
      const value = isForced ? missing : deserialize(serializer, this.path, data, stat);
      return { value, stat };
    } catch (error) {
      if (hasCode(error, 'NO_NODE')) return { value: missing, stat: undefined };
      throw error;
    }
  }
}

interface ChangeRequest<T, Missing> {
  readonly change: Change<T, Missing>;
  readonly signal: AbortSignal;
  readonly contest: Contest;
  /** Overwrites whatever is there. */
  readonly isForced?: boolean;
}

/**
 * Whether a znode that is made anew between our read and our write could reach this version. Comparing the zxid doubles
 * the time of a change, so a busy counter does without.
 */
const isYoung = (stat: Stat | undefined): boolean => stat !== undefined && stat.version >= 0 && stat.version < 100;

/** When ten clients increment continuously, nine of ten attempts may conflict. */
const DEFAULT_TRIES = 100;

/**
 * The retry policy for one change. Its pauses grow with the time that a try takes, and so with the number of writers.
 */
function growingRetry(backoff: ConflictBackoff, triesMax: number): RetryPolicy {
  let triedAfterMs = 0;
  return {
    nextDelayMs({ retryCount, elapsedMs }) {
      if (retryCount + 1 >= triesMax) return undefined;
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
