/** The errors of a job queue. */
import { ZooKeeperError } from 'zookeeper-client-ts';
import { shareClasses } from 'zookeeper-client-ts/internal';

/** What is stored of the error that ended an attempt. Long texts are cut. */
export interface JobFailure {
  readonly name: string;
  readonly message: string;
  readonly stack?: string | undefined;
}

/** Throw it from a job that can't succeed. The job fails at once, whatever attempts it has left. */
export class UnrecoverableError extends Error {
  override readonly name = 'UnrecoverableError';
}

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

/** The queue has as many unfinished jobs as `maxBacklog` allows. The job was not added. */
export class JobQueueFullError extends ZooKeeperError {
  override readonly name = 'JobQueueFullError';
  override readonly code = 'JOB_QUEUE_FULL';

  constructor(path: string, maxBacklog: number) {
    const remedy = 'start more workers, add the job later, or raise maxBacklog';
    super(`${path} would have more than ${maxBacklog} unfinished jobs: ${remedy}`, { path });
  }
}

shareClasses({ UnrecoverableError, JobFailedError, JobNotFoundError, JobQueueFullError });

/** In UTF-16 units. JSON needs at most six bytes for one, and a record must still fit into a request. */
const TEXT_MAX = { name: 100, message: 1_000, stack: 3_000 };

/** A job may throw anything, even an object whose getters throw. */
export function toFailure(error: unknown): JobFailure {
  try {
    const { name, message, stack } = Object(error) as Partial<Record<keyof JobFailure, unknown>>;
    return {
      name: typeof name === 'string' ? name.slice(0, TEXT_MAX.name) : 'Error',
      message: (typeof message === 'string' ? message : textOfThrown(error)).slice(0, TEXT_MAX.message),
      stack: typeof stack === 'string' ? stack.slice(0, TEXT_MAX.stack) : undefined,
    };
  } catch {
    return { name: 'Error', message: `a thrown ${typeof error} that has no text` };
  }
}

const textOfThrown = (error: unknown): string => (typeof error === 'object' ? JSON.stringify(error) : String(error));
