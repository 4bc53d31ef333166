/** Queues, jobs and stored schedules, as text and as JSON. */
import { isUtf8 } from 'node:buffer';
import { describeFailure, readFailure } from 'zookeeper-client-ts/internal';
import {
  burstNote,
  counted,
  JOB_STATES,
  type QueueFacts,
  span,
  troublesOfQueue,
  unwrapTrace,
} from 'zookeeper-console-ts/internal';
import type { JobInfo, JobLimits, ScheduleInfo } from 'zookeeper-recipes-ts';
import type { Answer } from '../commands/command.ts';
import { fields, paragraphs, spanText, table, timeText, timingText, troubleLines } from './text.ts';

export function statusAnswer(path: string, facts: QueueFacts, limits: JobLimits): Answer {
  const { counts, isPaused, workers } = facts;
  const troubles = troublesOfQueue(facts, Date.now());
  const summary = fields({
    ...Object.fromEntries(JOB_STATES.map((state) => [state, counts[state]])),
    paused: isPaused ? 'yes' : 'no',
    workers: workers.length,
    limits: limitsText(limits),
  });
  const rows = workers.map(({ name, id, startedAt, running }) => [name || id, timeText(startedAt), running]);
  return {
    out: paragraphs(troubleLines(troubles), summary, table(['WORKER', 'STARTED', 'RUNNING'], rows)),
    json: { path, troubles, counts, isPaused, workers, limits },
  };
}

function limitsText({ concurrency, rate, perKey }: JobLimits): string {
  const parts = [
    concurrency && `${concurrency} at once`,
    rate && `${rate.max} in ${span(rate.perMs)}${burstNote(rate)}`,
    perKey?.concurrency && `${perKey.concurrency} at once for each key`,
    perKey?.rate && `${perKey.rate.max} in ${span(perKey.rate.perMs)} for each key${burstNote(perKey.rate)}`,
    perKey?.fair && 'keys take turns',
    perKey?.ordered === false && 'no order within a key',
  ];
  return parts.filter(Boolean).join(', ') || 'none';
}

export function listAnswer(path: string, found: readonly JobInfo<Uint8Array>[]): Answer {
  const jobs = found.map(toJson);
  const rows = jobs.map((job) => [
    job.id,
    timeText(job.addedAt),
    job.state === 'delayed' ? timeText(job.dueAt) : undefined,
    timeText(job.expiresAt),
    timeText(job.startedAt),
    spanText(job.durationMs),
    job.attempts,
    job.worker,
    jsonText(job.progress),
    inputsText(path, job.waitsFor),
    job.error && describeFailure(job.error),
  ]);
  const head = [
    'ID',
    'ADDED',
    'DUE',
    'EXPIRES',
    'STARTED',
    'DURATION',
    'ATTEMPTS',
    'WORKER',
    'PROGRESS',
    'WAITS FOR',
    'ERROR',
  ];
  return { out: table(head, rows), json: { path, jobs } };
}

type Inputs = JobInfo<unknown>['waitsFor'];

/** The first input, and the number of the others. */
function inputsText(path: string, inputs: Inputs = []): string | undefined {
  const [first] = inputs;
  if (first === undefined) return undefined;
  const name = first.queue === path ? first.id : `${first.id} in ${first.queue}`;
  return inputs.length > 1 ? `${name} and ${(inputs.length - 1).toLocaleString('en')} more` : name;
}

/** A job can have 10,000. */
const INPUTS_SHOWN_MAX = 100;

function inputLines(inputs: Inputs = []): string[] {
  const rows = inputs.slice(0, INPUTS_SHOWN_MAX).map(({ id, queue }) => [id, queue]);
  const rest = inputs.length - rows.length;
  const note = rest > 0 ? [`and ${rest.toLocaleString('en')} more. For all, pass --json`] : [];
  return [...table(['WAITS FOR', 'QUEUE'], rows), ...note];
}

const DATA_SHOWN_MAX = 80;

/** Jobs of any state, with the fields that a search looks at. */
export function foundAnswer(path: string, found: readonly JobInfo<Uint8Array>[], limit: number): Answer {
  const jobs = found.map(toJson);
  const rows = jobs.map(({ id, state, key, addedAt, data, error }) => [
    ...[id, state, key, timeText(addedAt)],
    data !== undefined && data.length > DATA_SHOWN_MAX ? `${data.slice(0, DATA_SHOWN_MAX)}…` : data,
    error && describeFailure(error),
  ]);
  const matches = counted(jobs.length, 'match', 'matches');
  const summary = jobs.length < limit ? `Found ${matches}` : `Stopped after ${matches}. For more, raise -limit`;
  return {
    out: paragraphs(table(['ID', 'STATE', 'KEY', 'ADDED', 'DATA', 'ERROR'], rows), [summary]),
    json: { path, jobs },
  };
}

export function jobAnswer(path: string, found: JobInfo<Uint8Array>): Answer {
  const job = toJson(found);
  const { id, state, priority, key, attempts, crashes, worker, error } = job;
  const summary = fields({
    ...{ id, state, priority, key },
    schedule: job.schedule?.name,
    added: timeText(job.addedAt),
    due: timeText(job.dueAt),
    expires: timeText(job.expiresAt),
    started: timeText(job.startedAt),
    finished: timeText(job.finishedAt),
    duration: spanText(job.durationMs),
    ...{ attempts, crashes, worker },
    progress: jsonText(job.progress),
    data: job.data,
    'data (base64)': job.dataBase64,
    result: jsonText(job.result),
  });
  // The indent keeps a line of the error from passing for a field.
  const stack = error
    ? [
        'error',
        ...describeFailure(error, { stack: true })
          .split('\n')
          .map((line) => `  ${line}`),
      ]
    : [];
  const value = found.data === undefined ? new Uint8Array() : unwrapTrace(found.data).payload;
  return { out: paragraphs([...summary, ...stack], inputLines(job.waitsFor)), value, json: { path, job } };
}

export function schedulesAnswer(path: string, found: readonly ScheduleInfo<Uint8Array>[]): Answer {
  const schedules = found.map(({ data, tick, ...rest }) => ({ ...rest, tick: tick.getTime(), ...dataOf(data) }));
  const rows = schedules.map(({ name, timing, tick, jobId }) => [name, timingText(timing), timeText(tick), jobId]);
  return { out: table(['NAME', 'TIMING', 'NEXT', 'JOB'], rows), json: { path, schedules } };
}

const toJson = ({
  data,
  addedAt,
  dueAt,
  expiresAt,
  startedAt,
  finishedAt,
  schedule,
  error,
  ...rest
}: JobInfo<Uint8Array>) => ({
  ...rest,
  ...dataOf(data),
  addedAt: addedAt.getTime(),
  dueAt: dueAt.getTime(),
  expiresAt: expiresAt?.getTime(),
  startedAt: startedAt?.getTime(),
  finishedAt: finishedAt?.getTime(),
  schedule: schedule && { name: schedule.name, tick: schedule.tick.getTime() },
  // Any client may have written the record.
  error: error && readFailure(error),
});

/** As `get` has the data of a znode. It stays text, because parsing it would round large numbers. */
function dataOf(stored: Uint8Array | undefined): { data?: string; dataBase64?: string } {
  if (stored === undefined) return {};
  const payload = Buffer.from(unwrapTrace(stored).payload);
  return isUtf8(payload) ? { data: payload.toString() } : { dataBase64: payload.toString('base64') };
}

const jsonText = (value: unknown): string | undefined => (value === undefined ? undefined : JSON.stringify(value));
