/** A job as a program reads it. */
import type { Jsonified } from '../../json/jsonified.ts';
import { deserialize, type Serializer } from '../../serializer/serializer.ts';
import type { JobFailure } from '../../work/stored-failure.ts';
import type { JobCounts } from '../store/listing.ts';
import { dueAtOf, type JobRecord, keyOfRecord, toTick } from '../store/record.ts';
import { timeOf } from '../store/ticket.ts';
import { toResult } from './job-result.ts';

export type JobState = keyof JobCounts;

export const JOB_STATES: readonly JobState[] = ['waiting', 'delayed', 'dependent', 'running', 'failed', 'done'];

/** A job as the queue has stored it. All times are by the servers' clock. `Data` is as for a `Job`. */
export interface JobInfo<T, Result = unknown, Data = Jsonified<T>> {
  readonly id: string;
  readonly state: JobState;
  /**
   * Undefined if the serializer can't read it, or if the job is done and had more than 16 KiB. A list also shows jobs
   * that this client may not read: they have no data, result or error, and `addedAt` is their `dueAt`.
   */
  readonly data: Data | undefined;
  readonly priority: number;
  readonly key: string | undefined;
  readonly addedAt: Date;
  /** When the job was or is first allowed to run, or to run again after a failed attempt. */
  readonly dueAt: Date;
  /** When it fails unless it has started. */
  readonly expiresAt?: Date | undefined;
  /** For a job with `after` that has not become due: its inputs that are not done, each with the path of its queue. */
  readonly waitsFor?: readonly { readonly queue: string; readonly id: string }[] | undefined;
  /** When the running attempt began, or the last one that has ended. */
  readonly startedAt?: Date | undefined;
  readonly finishedAt: Date | undefined;
  /** How long the last attempt of a finished job took. */
  readonly durationMs?: number | undefined;
  /** What that attempt has last passed to `job.progress`. */
  readonly progress?: unknown;
  /** For a job of a stored schedule. */
  readonly schedule?: { readonly name: string; readonly tick: Date } | undefined;
  /** The attempts that have ended. A running job is in the one after these. */
  readonly attempts: number;
  /** How often a worker has died, or lost its session, while it ran the job. */
  readonly crashes: number;
  /** The `host:pid` of the process that runs the job, or made its last attempt. */
  readonly worker: string | undefined;
  /** Why the last attempt failed. For a job that is done: why its result could not be stored. */
  readonly error: JobFailure | undefined;
  readonly result: Jsonified<Result> | undefined;
}

/** What the znodes of a worker say about the attempt that it runs. */
export type AttemptInfo = Pick<JobRecord, 'worker' | 'startedAt' | 'progress'>;

export function toInfo<T, Result, Data = Jsonified<T>>(
  serializer: Serializer<T>,
  record: JobRecord,
  state: JobState,
  { worker, startedAt, progress }: AttemptInfo = record,
): JobInfo<T, Result, Data> {
  const { id, priority, attempts, crashes } = record.ticket;
  const { end } = record;
  return {
    id,
    state,
    // The queue's type says what its serializer reads.
    data: toData(serializer, record.data) as Data | undefined,
    priority,
    key: keyOfRecord(record),
    addedAt: new Date(record.addedAt),
    dueAt: new Date(dueAtOf(record)),
    expiresAt: record.expiry === undefined ? undefined : new Date(timeOf(record.expiry)),
    startedAt: startedAt === undefined ? undefined : new Date(startedAt),
    finishedAt: end && new Date(end.at),
    durationMs: end && startedAt !== undefined ? Math.max(end.at - startedAt, 0) : undefined,
    progress,
    schedule: toTick(record),
    attempts,
    crashes,
    worker,
    error: record.error,
    result: toResult<Jsonified<Result>>(record),
  };
}

export function toData<T>(serializer: Serializer<T>, data: Uint8Array | undefined): T | undefined {
  try {
    return data && deserialize(serializer, '', data);
  } catch {
    // A list must show such a job too, so that it can be removed. A worker that takes it stores the reason.
    return undefined;
  }
}
