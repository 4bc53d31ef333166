/** What a `JobQueue` tells its listeners about the jobs that it has ended. */
import type { Jsonified } from '../json/jsonified.ts';
import type { RecipeEvents } from '../lifecycle/error-events.ts';
import type { Serializer } from '../serializer/serializer.ts';
import type { QueueEvents } from '../work/queue-lifecycle.ts';
import { type JobInfo, toInfo } from './inspect/job-info.ts';
import { JobCancelledError } from './store/errors.ts';
import type { JobRecord } from './store/record.ts';

/**
 * Event name → the arguments of its listeners. The events about jobs fire in the one `JobQueue` that has stored the
 * outcome, after the commit. A process that dies in between fires none. Neither does a run whose job was replaced.
 */
export interface JobQueueEvents<T, Result = unknown, Data = Jsonified<T>> extends QueueEvents {
  readonly done: readonly [job: JobInfo<T, Result, Data>, result: Jsonified<Result>];
  /** An attempt has failed, and another follows at `job.dueAt`. */
  readonly retrying: readonly [job: JobInfo<T, Result, Data>, error: unknown];
  /** For good: after its last attempt, by crashes, by unreadable data, or because it was cancelled. */
  readonly failed: readonly [job: JobInfo<T, Result, Data>, error: unknown];
}

export const JOB_EVENTS = ['done', 'retrying', 'failed'] as const;

/** The `JobQueue` objects that have ever had a worker. The others have no events but those of their own `cancel`. */
export const queuesWithWorkers = new WeakSet<object>();

export function emitOutcome<T, Result, Data>(
  events: RecipeEvents<JobQueueEvents<T, Result, Data>>,
  serializer: Serializer<T>,
  record: JobRecord,
  thrown: unknown,
): void {
  const { end, ticket, isCancelled } = record;
  const name = end?.state ?? 'retrying';
  if (!events.has(name)) return;
  const job = toInfo<T, Result, Data>(serializer, record, end?.state ?? (ticket.isDelayed ? 'delayed' : 'waiting'));
  if (name === 'done') events.emit(name, job, job.result as Jsonified<Result>);
  else events.emit(name, job, isCancelled ? new JobCancelledError(events.name.path, ticket.id) : thrown);
}
