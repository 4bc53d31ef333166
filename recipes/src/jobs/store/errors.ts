/** The errors of a job queue. */
import { ZooKeeperError } from 'zookeeper-client-ts';
import { shareClasses } from 'zookeeper-client-ts/internal';
import type { JobFailure } from '../../work/stored-failure.ts';
import { timeOf } from './ticket.ts';

/** The job has failed for good, or its result could not be stored. */
export class JobFailedError extends ZooKeeperError {
  override readonly name = 'JobFailedError';
  override readonly code = 'JOB_FAILED';
  readonly id: string;
  readonly failure: JobFailure;

  constructor(path: string, id: string, failure: JobFailure) {
    super(`the job ${id} of ${path} has no result: ${failure.name}: ${failure.message}`, { path });
    this.id = id;
    this.failure = failure;
  }
}

/** The reason of a cancelled job's signal. The job has failed, and its stored error has this name. */
export class JobCancelledError extends ZooKeeperError {
  override readonly name = 'JobCancelledError';
  override readonly code = 'JOB_CANCELLED';
  readonly id: string;

  constructor(path: string, id: string) {
    super(`the job ${id} of ${path} was cancelled`, { path });
    this.id = id;
  }
}

/** @param expiry as in the job's record */
export const toExpiredFailure = (path: string, id: string, expiry: string): JobFailure => ({
  name: 'JobExpiredError',
  message: `the job ${id} of ${path} had not started at ${new Date(timeOf(expiry)).toISOString()} (expiresAt)`,
  code: 'JOB_EXPIRED',
});

/** The queue has no job of this id. */
export class JobNotFoundError extends ZooKeeperError {
  override readonly name = 'JobNotFoundError';
  override readonly code = 'JOB_NOT_FOUND';
  readonly id: string;

  constructor(path: string, id: string) {
    const why = 'it was never added, was removed, or is no longer kept (see keepDone and keepFailed)';
    super(`${path} has no job ${id}: ${why}`, { path });
    this.id = id;
  }
}

const FULL = {
  maxBacklog: 'unfinished jobs: start more workers, add fewer jobs or add them later',
  maxBacklogBytes: 'bytes of unfinished jobs: start more workers, add fewer jobs or add them later',
  maxFailedBytes:
    "bytes of failed or cancelled jobs: call removeAll('failed'), or retryAll('failed') for those that have failed",
};

/** The queue holds as much as `maxBacklog`, `maxBacklogBytes` or `maxFailedBytes` allows. Nothing was added. */
export class JobQueueFullError extends ZooKeeperError {
  override readonly name = 'JobQueueFullError';
  override readonly code = 'JOB_QUEUE_FULL';

  /** @param option the limit that was reached; `max` is its value */
  constructor(path: string, max: number, option: 'maxBacklog' | 'maxBacklogBytes' | 'maxFailedBytes' = 'maxBacklog') {
    super(`${path} would have more than ${max} ${FULL[option]}, or raise ${option}`, { path });
  }
}

shareClasses({ JobCancelledError, JobFailedError, JobNotFoundError, JobQueueFullError });
