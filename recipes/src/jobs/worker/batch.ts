/**
 * Calls a program's function for several jobs, and ends each attempt by the outcome.
 *
 * What must always hold:
 * - A job uses no attempt because the signal of another one has interrupted the call.
 * - No job is done while work in a returned Map or list goes on, or if a failure in it may be its own.
 * - A job gets only a result that was given for it. A place in a list names no job: the handler may have sorted a copy.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { callHandler, isError, onAbort, publishCaught } from 'zookeeper-client-ts/internal';
import { type Returned, runWork } from '../../call/run-work.ts';
import type { Jsonified } from '../../json/jsonified.ts';
import { RecipeStateError } from '../../lifecycle/recipe-state.ts';
import { askFirst, isInterruption } from '../../ownership/ownership.ts';
import type { Handled } from '../../work/message-loop.ts';
import type { Job } from './job.ts';
import type { RunningJob } from './running-job.ts';
import { completeAttempt, failAttempt, type HandlerScope } from './work-on.ts';

/** A job in a batch. */
export interface BatchJob<T, Data = Jsonified<T>> extends Job<T, Data> {
  /**
   * Makes this job's attempt fail when the handler has ended. The other jobs are not affected. Returns an `Error`, which
   * can stand for the job's result.
   */
  fail(error: unknown): Error;
}

/**
 * Does a batch of jobs. It returns nothing, or a `Map` from each job to its result. A list gives no job a result.
 * Promises in that Map are awaited. An `Error` or a rejection fails its job.
 * If the handler throws, the attempts of all jobs have failed. Of an Observable, the last value counts.
 *
 * `batch.signal` fires with the first of the jobs' signals. If the handler has read it, and ends after it has fired, no job
 * is done. Those whose time was not up run again, and use no attempt.
 * @inline
 */
export type BatchHandler<T, Result, Data> = (
  jobs: BatchJob<T, Data>[],
  batch: { readonly signal: AbortSignal },
) =>
  | Returned<ReadonlyMap<{ readonly id: string }, Returned<Result | Error | PromiseSettledResult<Result | Error>>>>
  // biome-ignore lint/suspicious/noConfusingVoidType: a handler may return nothing only if a result may be nothing
  | Returned<Result & void>
  | AnyIfUnknown<Result>;

/**
 * A queue that names no type of results takes whatever a handler returns. With `unknown extends Result`, no queue would
 * be assignable to a plain `JobQueue`.
 * @inline
 */
// biome-ignore lint/suspicious/noConfusingVoidType: with `undefined`, the union would also take `unknown`
type AnyIfUnknown<Result> = Result extends NonNullable<unknown> | null | void ? never : unknown;

/** What the handler's Map says about a job. */
type Entry = PromiseSettledResult<unknown>;

/** By job. Undefined if the handler has returned no Map, and no list with a result. */
type Results = ReadonlyMap<unknown, Entry> | undefined;

const NO_RESULT =
  'the batch has given this job no result: return nothing, or a Map with each job as a key, as in new Map(jobs.map((job) => [job, result])), and no list';

type Ending =
  { readonly kind: 'returned'; readonly value: Results } | { readonly kind: 'threw'; readonly error: unknown };

export class Batch<T, Result> {
  readonly #scope: HandlerScope;
  readonly #jobs: readonly RunningJob<T, Result>[];
  /** What the handler has passed to `fail`. */
  readonly #failures = new Map<RunningJob<T, Result>, unknown>();
  /** What `fail` has returned. */
  readonly #placed = new Set<unknown>();
  /** What `snooze` has returned → its pause. */
  readonly #snoozes = new Map<unknown, number>();
  #controller: AbortController | undefined;
  /** The job whose signal has fired that of the batch. */
  #cause: RunningJob<T, Result> | undefined;
  #hasEnded = false;

  constructor(scope: HandlerScope, jobs: readonly RunningJob<T, Result>[]) {
    this.#scope = scope;
    this.#jobs = jobs;
  }

  /** Made when it is first read, as are those of the jobs. */
  get signal(): AbortSignal {
    if (this.#controller !== undefined) return this.#controller.signal;
    const controller = new AbortController();
    this.#controller = controller;
    for (const running of this.#jobs) {
      const fire = () => {
        this.#cause ??= running;
        controller.abort(running.signal.reason);
      };
      if (running.signal.aborted) fire();
      else onAbort(running.signal, fire);
    }
    return askFirst(controller.signal, () => this.#jobs.every(({ held }) => held.isHeld()));
  }

  /** Resolves when the call is over, or when all its jobs were taken away. It needs a job. Never rejects. */
  run(handler: BatchHandler<T, unknown, Jsonified<T>>): Promise<Handled | undefined> {
    const jobs = this.#jobs;
    const first = jobs[0] as RunningJob<T, Result>;
    const signalOf = () => this.signal;
    const batch = {
      get signal() {
        return signalOf();
      },
    };
    const given = jobs.map((running) => this.#toBatchJob(running));
    const work = async () => this.#toResults(await runWork(() => handler(given, batch), this));
    const timed = {
      describe: () => `the batch of ${first.describe()}`,
      isOver: () => jobs.every((job) => job.isOver()),
    };
    const call = () => callHandler(first.client.clock, work, () => timed);
    return new Promise((resolve) => {
      let left = jobs.length;
      for (const running of jobs) {
        running.onTakenAway = () => (--left === 0 ? resolve(undefined) : undefined);
        running.onHandOut();
      }
      // The work of several jobs belongs to none of their traces.
      (jobs.length === 1 && first.span ? first.span.run(call) : call()).then(
        (value) => resolve({ settling: this.#settle({ kind: 'returned', value }) }),
        (error: unknown) => resolve({ settling: this.#settle({ kind: 'threw', error }) }),
      );
    });
  }

  #toBatchJob(running: RunningJob<T, Result>): BatchJob<T> {
    const { path } = this.#scope;
    const fail = (error: unknown): Error => {
      const { id } = running.job;
      if (this.#hasEnded)
        throw new RecipeStateError(`fail comes too late: the batch with the job ${id} of ${path} has ended`, { path });
      publishCaught(error);
      this.#failures.set(running, error);
      // Never `error` itself, which may be the failure of other jobs too.
      const returned = new Error(`the job ${id} of ${path} has failed`, { cause: error });
      this.#placed.add(returned);
      return returned;
    };
    const snooze = (pauseMs: number): Error => {
      const thrown = running.snooze(pauseMs);
      this.#snoozes.set(thrown, pauseMs);
      return thrown;
    };
    return Object.assign(running.job, { fail, snooze });
  }

  /**
   * Waits for the work in a returned Map or list. Handlers often return what their last call has returned, so what names
   * no job fails the jobs only if it is a failure that `fail` has not placed.
   */
  async #toResults(returned: unknown): Promise<Results> {
    if (!Array.isArray(returned) && !(returned instanceof Map)) return undefined;
    const given: [unknown, unknown][] = [...returned.entries()];
    const awaited = await Promise.allSettled(given.map(([, value]) => runWork(() => value, this)));
    const isSettled = awaited.every((entry) => entry.status === 'fulfilled' && isSettledResult(entry.value));
    const results = new Map(given.map(([key], index) => [key, toEntry(awaited[index] as Entry, isSettled)]));
    const jobs = new Set<unknown>(this.#jobs.map(({ job }) => job));
    let hasResults = returned instanceof Map;
    for (const [key, entry] of results) {
      if (entry.status === 'fulfilled') hasResults ||= entry.value !== undefined;
      else if (!jobs.has(key) && !this.#placed.has(entry.reason)) throw entry.reason;
    }
    return hasResults ? results : undefined;
  }

  /** Never rejects. */
  #settle(ending: Ending): Promise<unknown> {
    this.#hasEnded = true;
    const cause = this.#causeOf(ending);
    const settle = (running: RunningJob<T, Result>): Promise<void> | undefined => {
      if (!running.isOpen) return undefined;
      if (cause !== undefined) return this.#giveBack(running, cause);
      if (this.#failures.has(running)) return failAttempt(this.#scope, running, this.#failures.get(running));
      return ending.kind === 'threw' ? this.#fail(running, ending.error) : this.#complete(running, ending.value);
    };
    if (cause !== undefined && ending.kind === 'threw' && !isInterruption(cause.signal, ending.error))
      this.#scope.report(ending.error, cause.job.id, cause.job.attempt);
    return Promise.all(this.#jobs.map(settle));
  }

  /** The job whose signal has interrupted the call, if any has. */
  #causeOf(ending: Ending): RunningJob<T, Result> | undefined {
    if (this.#cause !== undefined || ending.kind === 'returned') return this.#cause;
    return this.#jobs.find((running) => !running.held.isHeld() && isInterruption(running.signal, ending.error));
  }

  #giveBack(running: RunningJob<T, Result>, cause: RunningJob<T, Result>): Promise<void> {
    const hasTimedOut = Object(cause.signal.reason).code === 'OPERATION_TIMEOUT';
    // The timers have started together, so this job's is due too.
    return hasTimedOut && running.policy.timeoutMs <= cause.policy.timeoutMs ? running.ended : running.release();
  }

  /** `throw job.snooze(ms)` holds for all jobs, as any throw does. */
  #fail(running: RunningJob<T, Result>, error: unknown): Promise<void> {
    const pauseMs = this.#snoozes.get(error);
    return failAttempt(this.#scope, running, pauseMs === undefined ? error : running.snooze(pauseMs));
  }

  #complete(running: RunningJob<T, Result>, results: Results): Promise<void> {
    const entry = results?.get(running.job);
    if (results !== undefined && entry === undefined) running.loseResult(new InvalidArgumentError('result', NO_RESULT));
    // By the type of the handler, all else is a `Result`.
    return entry?.status === 'rejected'
      ? failAttempt(this.#scope, running, entry.reason)
      : completeAttempt(this.#scope, running, entry?.value as Result);
  }
}

/** @param isSettled whether all entries have the form of `Promise.allSettled` */
function toEntry(awaited: Entry, isSettled: boolean): Entry {
  const inner = isSettled && awaited.status === 'fulfilled' ? (awaited.value as Entry) : undefined;
  // A program's own verdict may have this form too, but its reason is a text.
  const entry = inner !== undefined && (inner.status === 'fulfilled' || isRealError(inner.reason)) ? inner : awaited;
  return entry.status === 'fulfilled' && isRealError(entry.value) ? { status: 'rejected', reason: entry.value } : entry;
}

/** Whether it has just the form that `Promise.allSettled` gives. */
function isSettledResult(value: unknown): value is Entry {
  if (typeof value !== 'object' || value === null || !('status' in value) || Object.keys(value).length !== 2)
    return false;
  return value.status === 'fulfilled' ? 'value' in value : value.status === 'rejected' && 'reason' in value;
}

/** Data with a name and a message is a result. Only an error hides its stack. */
const isRealError = (value: unknown): value is Error =>
  isError(value) && 'stack' in value && !Object.keys(value).includes('stack');
