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

/** Resolves when the call is over, or when its job was taken away. Never rejects. */
export function workOn<T, Result>(
  running: RunningJob<T, Result>,
  handler: (job: Job<T>) => unknown,
  report: (error: unknown, id: string, attempt: number) => void,
  workerSignal: AbortSignal | undefined,
): Promise<Handled | undefined> {
  const { job, span, held } = running;
  const reportOwn = (error: unknown) => report(error, job.id, job.attempt);
  const fail = (error: unknown): Promise<void> => {
    if (isStopped(running.client, workerSignal, error)) return running.release();
    if (!running.expects(error) && (held.isHeld() || !isInterruption(job.signal, error))) reportOwn(error);
    return running.isOpen ? running.fail(error).catch(reportOwn) : Promise.resolve();
  };
  // A completion that the server refuses fails the attempt.
  const complete = (result: Result): Promise<void> =>
    running.isInterrupted ? running.release() : running.complete(result).catch(fail);
  return new Promise((resolve) => {
    running.onTakenAway = () => resolve(undefined);
    // By the type of `work`, both its result and the values of its Observable are a `Result`.
    const work = () => runWork(() => handler(job), running) as Promise<Result>;
    const call = () => callHandler(running.client.clock, work, () => running);
    (span === undefined ? call() : span.run(call)).then(
      (result) => resolve(running.isOpen ? { settling: complete(result) } : undefined),
      (error: unknown) => resolve({ settling: fail(error) }),
    );
  });
}
