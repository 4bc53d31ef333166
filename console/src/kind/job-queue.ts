/** Only `marksJobQueue` knows a znode of a `JobQueue`. All else goes through the queue's public methods. */

import { describeFailure, readFailure } from 'zookeeper-client-ts/internal';
import type { JobInfo, JobLimits, ScheduleInfo } from 'zookeeper-recipes-ts';
import {
  type Action,
  CONTENTS_PAGE_SIZE,
  type ContentsQuery,
  JOB_STATES,
  type JobState,
  NOTHING_WRITTEN,
  type Payload,
} from '../api.ts';
import { isCancelled } from '../job/error-pattern.ts';
import { Refusal } from '../refusal.ts';
import { planForGroup, readGroup } from '../site/job-group.ts';
import { type Kind, type Plan, type Source, WRITE_LIMIT } from '../site/kind.ts';
import { BULK_LIMIT, editAll, type Queue, withQueue } from '../site/queue-calls.ts';
import { NOBODY, toLabel } from '../site/site.ts';
import { factsOf, type QueueFacts, troublesOfQueue } from '../trouble/queue.ts';
import { counted, span } from '../wording.ts';
import type { Display } from '../znode/display.ts';
import type { Reading } from '../znode/readings.ts';
import { unwrapTrace } from '../znode/trace.ts';

export interface JobQueueDetails {
  readonly counts: Readonly<Record<JobState, number>>;
  readonly isPaused: boolean;
  readonly workerCount: number;
  readonly limits: JobLimits;
}

/** The query's `state` chooses the list: a state of jobs, `workers` or `schedules`. */
export interface JobQueueContents {
  readonly total: number;
  readonly jobs: readonly Job[];
  readonly workers?: QueueFacts['workers'];
  readonly schedules?: readonly StoredSchedule[];
}

export interface StoredSchedule {
  readonly name: string;
  readonly timing: ScheduleInfo<unknown>['timing'];
  readonly data: Payload | undefined;
  readonly jobId: string;
  readonly dueAt: number;
}

export interface Job {
  readonly id: string;
  readonly state: JobState;
  /** Undefined if the queue has not kept it. */
  readonly data: Payload | undefined;
  readonly trace: Payload | undefined;
  readonly priority: number;
  readonly key: string | undefined;
  readonly addedAt: number;
  readonly dueAt: number;
  readonly expiresAt: number | undefined;
  /** The first of its inputs that are not done, and the number of all those. */
  readonly waitsFor: { readonly first: NonNullable<JobInfo<unknown>['waitsFor']>; readonly count: number } | undefined;
  readonly startedAt: number | undefined;
  readonly finishedAt: number | undefined;
  readonly durationMs: number | undefined;
  readonly progress: Payload | undefined;
  /** The name of the stored schedule that has added it. */
  readonly schedule: string | undefined;
  /** Those that have ended. */
  readonly attempts: number;
  readonly crashes: number;
  readonly worker: string | undefined;
  /** With its code, causes and inner errors. `stack` has the same with their stacks. */
  readonly error: Payload | undefined;
  readonly stack: Payload | undefined;
  readonly result: Payload | undefined;
}

export const marksJobQueue = (data: Buffer | undefined): boolean => data?.toString('latin1', 0, 12) === '{"jobQueue":';

export const jobQueue: Kind<JobQueueDetails, JobQueueContents> = {
  name: 'job-queue',
  recognize: ({ znode: { data } }) => (marksJobQueue(data) ? { ...NOBODY, variant: 'Job queue' } : undefined),
  isSealed: true,
  isNeverDeserted: true,
  headlineOf: () => 'It is a job queue now',
  stateOf: () => "this is a job queue, and a change to its znodes can lose jobs. The queue's page has safe actions",
  lossOf: () => 'Deleted jobs never run, and their results are lost.',
  troublesOf({ details }, { now }) {
    const facts = details && allFacts.get(details);
    return facts ? troublesOfQueue(facts, now) : [];
  },
  readCard: ({ client, recipe, signal }) =>
    withQueue(client, recipe.path, async (queue) => {
      const earlier = recipe.details && allFacts.get(recipe.details)?.sample;
      const [facts, limits] = await Promise.all([factsOf(queue, signal, earlier), queue.getLimits({ signal })]);
      const { counts, isPaused, workers, sample } = facts;
      const details = { counts, isPaused, limits, workerCount: workers.length };
      allFacts.set(details, facts);
      const changed = sample.lastStartedAt === undefined ? {} : { changedAt: sample.lastStartedAt };
      return { value: { active: counts.running, waiting: counts.waiting, details, ...changed } };
    }),
  readContents,
  plan,
};

/** What the page does not get with each card. */
const allFacts = new WeakMap<JobQueueDetails, QueueFacts>();

/** With one partition, a page of jobs costs all names in that state. A million of them are listed every 50 seconds. */
const PER_MS = { names: 20, bytes: 1000 };

/** The highest offset that `getJobs` takes. */
const OFFSET_MAX = 100_000;
const SCHEDULES_PAUSE_MS = 5000;
/** A job can have 10,000. */
const INPUTS_SHOWN_MAX = { list: 3, entry: 100 };

async function readContents(
  source: Source<JobQueueDetails>,
  query: ContentsQuery,
  display: Display,
): Promise<Reading<JobQueueContents>> {
  if (query.id === '' && query.group !== undefined) {
    const { total, jobs } = await readGroup(source, query.group, query.from);
    return { value: { total, jobs: jobs.map((job) => toJob(job, query, display)) }, pauseMs: costMsOf(jobs) };
  }
  if (query.id === '' && query.state === 'workers') return { value: workersOf(source, query) };
  return await (query.id === '' && query.state === 'schedules' ? readSchedules : readJobs)(source, query, display);
}

function workersOf({ recipe: { details } }: Source<JobQueueDetails>, { from }: ContentsQuery): JobQueueContents {
  const all = (details && allFacts.get(details)?.workers) ?? [];
  const workers = all.slice(from, from + CONTENTS_PAGE_SIZE).map((each) => ({ ...each, name: toLabel(each.name) }));
  return { total: all.length, jobs: [], workers };
}

/** A page costs the names of all schedules, and nothing counts them. One more than a page shows that the list goes on. */
async function readSchedules(
  { client, recipe, signal }: Source<JobQueueDetails>,
  { from }: ContentsQuery,
  display: Display,
): Promise<Reading<JobQueueContents>> {
  const page = { offset: Math.min(from, OFFSET_MAX), limit: CONTENTS_PAGE_SIZE + 1, signal };
  const found = await withQueue(client, recipe.path, (queue) => queue.getSchedules(page));
  const schedules = found.slice(0, CONTENTS_PAGE_SIZE).map(({ name, timing, data, jobId, tick }) => ({
    ...{ timing, jobId },
    name: toLabel(name),
    data: data && display.bytes(unwrapTrace(data).payload),
    dueAt: tick.getTime(),
  }));
  const total = found.length > 0 ? from + found.length : 0;
  return { value: { total, jobs: [], schedules }, pauseMs: total > CONTENTS_PAGE_SIZE ? SCHEDULES_PAUSE_MS : 0 };
}

function readJobs(
  { client, recipe, signal }: Source<JobQueueDetails>,
  query: ContentsQuery,
  display: Display,
): Promise<Reading<JobQueueContents>> {
  const state = query.from > OFFSET_MAX ? undefined : JOB_STATES.find((each) => each === query.state);
  const listed = query.id === '' && state !== undefined ? (recipe.details?.counts[state] ?? 0) : 0;
  return withQueue(client, recipe.path, async (queue) => {
    const found = query.id === '' ? undefined : await queue.getJob(query.id, { signal });
    const page = { offset: query.from, limit: CONTENTS_PAGE_SIZE, signal };
    const jobs = found ? [found] : query.id === '' && state !== undefined ? await queue.getJobs(state, page) : [];
    return {
      value: {
        total: Math.min(listed, OFFSET_MAX + CONTENTS_PAGE_SIZE),
        jobs: jobs.map((job) => toJob(job, query, display)),
      },
      pauseMs: listed / PER_MS.names + costMsOf(jobs),
    };
  });
}

const costMsOf = (jobs: readonly JobInfo<Uint8Array>[]): number =>
  jobs.reduce(
    (ms, { data, waitsFor }) => ms + (data?.length ?? 0) / PER_MS.bytes + (waitsFor?.length ?? 0) / PER_MS.names,
    0,
  );

function toJob(job: JobInfo<Uint8Array>, query: ContentsQuery, display: Display): Job {
  const { id, state, priority, key, attempts, crashes, worker, error, result, progress, durationMs, waitsFor } = job;
  const inputsMax = INPUTS_SHOWN_MAX[query.id === '' ? 'list' : 'entry'];
  const toJson = (value: unknown) =>
    value === undefined ? undefined : display.bytes(Buffer.from(JSON.stringify(value)));
  const { payload, trace } = job.data === undefined ? {} : unwrapTrace(job.data);
  // Any client may have written the record.
  const failure = error && readFailure(error);
  return {
    ...{ id, state, priority, attempts, crashes, durationMs },
    data: payload && display.bytes(payload),
    trace: trace && display.text(JSON.stringify(trace)),
    key: key && toLabel(key),
    addedAt: job.addedAt.getTime(),
    dueAt: job.dueAt.getTime(),
    expiresAt: job.expiresAt?.getTime(),
    waitsFor: waitsFor?.length ? { first: waitsFor.slice(0, inputsMax), count: waitsFor.length } : undefined,
    startedAt: job.startedAt?.getTime(),
    progress: toJson(progress),
    schedule: job.schedule && toLabel(job.schedule.name),
    finishedAt: job.finishedAt?.getTime(),
    worker: worker && toLabel(worker),
    error: failure && display.text(describeFailure(failure)),
    stack: failure?.stack ? display.text(describeFailure(failure, { stack: true })) : undefined,
    result: toJson(result),
  };
}

interface JobAction {
  readonly from: readonly JobState[];
  readonly outcome: string;
  effectOn(job: JobInfo<Uint8Array>): string;
  /** False if the job is no longer in such a state. */
  run(queue: Queue, id: string): Promise<boolean>;
}

const FAILS_OTHERS = 'Any job that waits for it fails.';

const JOB_ACTIONS = new Map<string, JobAction>([
  [
    'retry',
    {
      from: ['failed'],
      outcome: 'retried',
      effectOn: ({ id, error }) =>
        error?.code === 'INPUT_FAILED'
          ? `The failed job “${id}” waits for its inputs again. Retry its failed inputs first, or it fails at once.`
          : `The failed job “${id}” runs again, with all its attempts. Its error is forgotten.`,
      run: (queue, id) => queue.retry(id, WRITE_LIMIT),
    },
  ],
  [
    'promote',
    {
      from: ['delayed'],
      outcome: 'made due',
      effectOn: ({ id, dueAt }) => `The job “${id}” may run now, and not only from ${dueAt.toISOString()} on.`,
      run: (queue, id) => queue.promote(id, WRITE_LIMIT),
    },
  ],
  [
    'cancel',
    {
      from: ['waiting', 'delayed', 'dependent', 'running'],
      outcome: 'cancelled',
      effectOn: ({ id, state }) =>
        state === 'running'
          ? `The signal of the job “${id}” fires. When its handler has ended, it counts as failed, and is not tried again. ${FAILS_OTHERS}`
          : `The job “${id}” does not run, and counts as failed. You can retry it later. ${FAILS_OTHERS}`,
      run: (queue, id) => queue.cancel(id, WRITE_LIMIT),
    },
  ],
  [
    'remove',
    {
      from: ['waiting', 'delayed', 'dependent', 'failed', 'done'],
      outcome: 'removed',
      effectOn: ({ id, state, finishedAt }) =>
        `This removes the ${state} job “${id}”. ${finishedAt ? 'Its outcome is lost, and its id can be added again.' : `It never runs. ${FAILS_OTHERS}`}`,
      run: (queue, id) => queue.remove(id, WRITE_LIMIT),
    },
  ],
]);

async function plan(source: Source, { name, id, state }: Action): Promise<Plan> {
  const { client, signal } = source;
  const { path } = source.recipe;
  const use = <T>(call: (queue: Queue) => Promise<T>): Promise<T> => withQueue(client, path, call);
  const pausedNote = async () =>
    (await use((queue) => queue.isPaused({ signal })))
      ? ['The queue is paused, so no job starts until it is resumed.']
      : [];
  const action = JOB_ACTIONS.get(name);
  if (action !== undefined) {
    const job = await use((queue) => queue.getJob(id, { signal }));
    if (job?.state !== state) throw changedMeanwhile(id, job?.state ?? 'gone');
    if (!action.from.includes(job.state)) throw new Refusal(409, `A ${state} job can't be ${action.outcome}.`);
    return {
      effects: [action.effectOn(job), ...(name === 'remove' || name === 'cancel' ? [] : await pausedNote())],
      outcome: `Job “${id}” ${action.outcome}`,
      async carryOut() {
        if (!(await use((queue) => action.run(queue, id)))) throw changedMeanwhile(id, `no longer ${state}`);
      },
    };
  }
  const counts = await use((queue) => queue.counts({ signal }));
  const { waiting, running, failed } = counts;
  /** Jobs that end after the user was last asked stay as they are. */
  const forAll = async (
    ended: 'done' | 'failed',
    edit: (queue: Queue, options: Parameters<Queue['retryAll']>[1]) => Promise<number>,
  ): Promise<Pick<Plan, 'scope' | 'keepsTo' | 'carryOut'>> => {
    const [newest] = await use((queue) => queue.getJobs(ended, { limit: 1, signal }));
    const present = `${newest?.finishedAt?.getTime() ?? 0} ${counts[ended]}`;
    return {
      scope: present,
      keepsTo: () => true,
      carryOut({ scope = present, signal: stop } = {}) {
        const where = ({ finishedAt }: JobInfo<Uint8Array>) => Number(finishedAt) <= Number.parseInt(scope, 10);
        const options = { ...BULK_LIMIT, signal: stop, ...(scope !== present && { where }) };
        return use((queue) => editAll(queue, () => edit(queue, options)));
      },
    };
  };
  switch (name) {
    case 'pause':
      return {
        effects: [
          `No worker starts a job of ${path} until it is resumed.`,
          `Jobs can still be added, and running ones finish: ${counted(running, 'job')} now.`,
        ],
        outcome: 'Paused',
        carryOut: () => use((queue) => queue.pause(WRITE_LIMIT)),
      };
    case 'resume':
      return {
        effects: [`Workers start the jobs of ${path} again. It has ${counted(waiting, 'waiting job')}.`],
        outcome: 'Resumed',
        carryOut: () => use((queue) => queue.resume(WRITE_LIMIT)),
      };
    case 'retry-all': {
      const latest = await use((queue) => queue.getJobs('failed', { limit: 100, signal }));
      const count = failed - latest.filter(isCancelled).length;
      if (count <= 0) throw new Refusal(409, `${path} has no failed jobs${failed > 0 ? ' but cancelled ones' : ''}.`);
      const which = `${failed > latest.length ? 'up to ' : ''}${counted(count, 'failed job')}`;
      return {
        effects: [
          `This runs ${which} of ${path} again, with all attempts. The errors are forgotten. Cancelled jobs stay.`,
          ...(await pausedNote()),
        ],
        outcome: `Retried ${which}`,
        ...(await forAll('failed', (queue, options) => queue.retryAll('failed', options))),
      };
    }
    case 'retry-group': {
      const retry = planForGroup(source, 'retry', id);
      return { ...retry, effects: [...retry.effects, ...(await pausedNote())] };
    }
    case 'remove-group':
      return planForGroup(source, 'remove', id);
    case 'clean-up': {
      if (state !== 'done' && state !== 'failed')
        throw new Refusal(400, 'Only done and failed jobs can be cleaned up.');
      if (!/^\d{0,12}$/.test(id)) throw new Refusal(400, 'The id of a clean-up is the least age in ms, or empty.');
      const olderThanMs = Number(id);
      const which = `${state} jobs${olderThanMs > 0 ? ` that ended over ${span(olderThanMs)} ago` : ''}`;
      return {
        effects: [
          `This removes all ${which} from ${path}. It has ${counted(counts[state], `${state} job`)} now.`,
          'Their outcomes are lost, and their ids can be added again.',
        ],
        outcome: `Removed the ${which}`,
        ...(await forAll(state, (queue, options) => queue.removeAll(state, { olderThanMs, ...options }))),
      };
    }
    default:
      throw new Refusal(
        400,
        'The actions of a job queue are retry, retry-all, retry-group, promote, cancel, remove, remove-group, clean-up, pause and resume.',
      );
  }
}

const changedMeanwhile = (id: string, state: string): Refusal =>
  new Refusal(409, `The job “${id}” is ${state} now. ${NOTHING_WRITTEN}`);
