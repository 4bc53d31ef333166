/** Calls a program's function for one job, and ends the attempt by its outcome. */

import { callHandler } from 'zookeeper-client-ts/internal';
import { type ObservableOf, runWork } from '../../call/run-work.ts';
import { isInterruption } from '../../ownership/ownership.ts';
import { isStopped } from '../../work/draining.ts';
import type { Handled } from '../../work/message-loop.ts';
import type { Job } from './job.ts';
import type { RunningJob } from './running-job.ts';

/**
 * Does a job. What it returns is the job's result. If it throws, the attempt has failed.
 * If it has read `job.signal`, and returns after that has fired, the job is not done, and runs again.
 * It may return an Observable. Its last value is then the job's result, and its error fails the attempt.
 * `job.signal` unsubscribes, and the job is then not done.
 * @inline
 */
export type JobHandler<T, Result, Data> = (
  job: Job<T, Data>,
) => Result | ObservableOf<Result> | PromiseLike<Result | ObservableOf<Result>>;

/** What the calls of one worker share. */
export interface HandlerScope {
  /** The queue's. */
  readonly path: string;
  readonly report: (error: unknown, id?: string, attempt?: number) => void;
  /** The program's signal, which closes the worker. */
  readonly signal: AbortSignal | undefined;
}

/** Resolves when the call is over, or when its job was taken away. Never rejects. */
export function workOn<T, Result>(
  scope: HandlerScope,
  running: RunningJob<T, Result>,
  handler: (job: Job<T>) => unknown,
): Promise<Handled | undefined> {
  const { job, span } = running;
  return new Promise((resolve) => {
    running.onTakenAway = () => resolve(undefined);
    // By the type of `work`, both its result and the values of its Observable are a `Result`.
    const work = () => runWork(() => handler(job), running) as Promise<Result>;
    const call = () => callHandler(running.client.clock, work, () => running);
    (span === undefined ? call() : span.run(call)).then(
      (result) => resolve(running.isOpen ? { settling: completeAttempt(scope, running, result) } : undefined),
      (error: unknown) => resolve({ settling: failAttempt(scope, running, error) }),
    );
  });
}

/** A completion that the server refuses fails the attempt. Never rejects. */
export function completeAttempt<T, Result>(
  scope: HandlerScope,
  running: RunningJob<T, Result>,
  result: Result,
): Promise<void> {
  if (running.isInterrupted) return running.release();
  return running.complete(result).catch((error: unknown) => failAttempt(scope, running, error));
}

/** Never rejects. */
export function failAttempt<T, Result>(
  scope: HandlerScope,
  running: RunningJob<T, Result>,
  error: unknown,
): Promise<void> {
  const { job, held } = running;
  const report = (error: unknown) => scope.report(error, job.id, job.attempt);
  if (isStopped(running.client, scope.signal, error)) return running.release();
  if (!running.expects(error) && (held.isHeld() || !isInterruption(job.signal, error))) report(error);
  return running.isOpen ? running.fail(error).catch(report) : Promise.resolve();
}
