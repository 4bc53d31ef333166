/** The options of a job queue's single calls. `options.ts` has those of the queue and its workers. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { optionNames } from 'zookeeper-client-ts/internal';
import type { CallLimit } from '../call/limited-call.ts';
import type { JobState } from './inspect/job-info.ts';
import { TICK_OPTIONS, type TickOptions } from './produce/schedules.ts';
import { JOB_OPTIONS, type JobOptions } from './store/new-job.ts';

/**
 * Which page of jobs to read.
 * @inline
 */
export interface GetJobsOptions extends CallLimit {
  /** 0 by default, 100,000 at most. */
  readonly offset?: number | undefined;
  /** 100 by default, 10,000 at most. */
  readonly limit?: number | undefined;
}

/**
 * Which page of schedules to read.
 * @inline
 */
export interface GetSchedulesOptions extends CallLimit {
  readonly offset?: number | undefined;
  /** All by default. */
  readonly limit?: number | undefined;
}

/** @inline */
export interface BulkOptions extends CallLimit {
  /** Only jobs that have ended so long ago, or for unfinished ones, that were added so long ago. 0 by default. */
  readonly olderThanMs?: number | undefined;
}

type Names = ReadonlySet<string>;

const CALL_LIMIT = { signal: true, timeoutMs: true } as const;
export const SCHEDULE_OPTIONS: Names = optionNames<keyof (TickOptions & CallLimit)>({ ...TICK_OPTIONS, ...CALL_LIMIT });
export const EDIT_ALL_OPTIONS: Names = optionNames<keyof BulkOptions>({ olderThanMs: true, ...CALL_LIMIT });
export const WATCH_OPTIONS: Names = optionNames<'signal'>({ signal: true });
export const ADD_OPTIONS: Names = optionNames<keyof (JobOptions & CallLimit)>({ ...JOB_OPTIONS, ...CALL_LIMIT });
export const BULK_OPTIONS: Names = optionNames<keyof JobOptions | 'data'>({ ...JOB_OPTIONS, data: true });
export const PAGE_OPTIONS: Names = optionNames<keyof GetJobsOptions>({ offset: true, limit: true, ...CALL_LIMIT });

/** @throws InvalidArgumentError */
export function checkState(state: JobState, states: readonly JobState[]): void {
  if (!states.includes(state))
    throw new InvalidArgumentError('state', `${String(state)} is not one of ${states.join(', ')}`);
}
