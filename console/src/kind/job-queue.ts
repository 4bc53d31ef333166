/** Only `recognize` knows a znode of a `JobQueue`. All else goes through the queue's public methods. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { describeFailure, readFailure } from 'zookeeper-client-ts/internal';
import { bytes, type JobInfo, JobQueue } from 'zookeeper-recipes-ts';
import { type Action, CONTENTS_PAGE_SIZE, type ContentsQuery, type Payload } from '../api.ts';
import { Refusal } from '../refusal.ts';
import type { Kind, Plan, Source } from '../site/kind.ts';
import { unwrapTrace } from '../site/queue-item.ts';
import { NOBODY, toLabel } from '../site/site.ts';
import { factsOf, type QueueFacts } from '../trouble/queue.ts';
import { counted, messageOf } from '../wording.ts';
import type { Display } from '../znode/display.ts';
import type { Reading } from '../znode/readings.ts';
import { inBatches } from '../znode/walk.ts';

export type JobState = 'waiting' | 'delayed' | 'running' | 'failed' | 'done';

export type JobQueueDetails = QueueFacts;

export interface JobQueueContents {
  readonly total: number;
  readonly jobs: readonly Job[];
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
  readonly finishedAt: number | undefined;
  /** Those that have ended. */
  readonly attempts: number;
  readonly crashes: number;
  readonly worker: string | undefined;
  /** With its code, causes and inner errors. `stack` has the same with their stacks. */
  readonly error: Payload | undefined;
  readonly stack: Payload | undefined;
  readonly result: Payload | undefined;
}

type Queue = JobQueue<Uint8Array>;

export const jobQueue: Kind<JobQueueDetails, JobQueueContents> = {
  name: 'job-queue',
  recognize: ({ znode: { data } }) =>
    data?.toString('latin1', 0, 12) === '{"jobQueue":' ? { ...NOBODY, variant: 'Job queue' } : undefined,
  isSealed: true,
  isNeverDeserted: true,
  headlineOf: () => 'It is a job queue now',
  stateOf: () => "this is a job queue, and a change to its znodes can lose jobs. The queue's page has safe actions",
  lossOf: () => 'Deleted jobs never run, and their results are lost.',
  readCard: ({ client, recipe, signal }) =>
    withQueue(client, recipe.path, async (queue) => {
      const details = await factsOf(queue, signal, recipe.details?.sample);
      return { value: { active: details.counts.running, waiting: details.counts.waiting, details } };
    }),
  readContents,
  plan,
};

async function withQueue<T>(client: CuratorFramework, path: string, use: (queue: Queue) => Promise<T>): Promise<T> {
  const queue: Queue = new JobQueue(client, path, { serializer: bytes });
  try {
    return await use(queue);
  } finally {
    await queue.close({ timeoutMs: CALL_MS_MAX });
  }
}

/** A confirmed write does not end when the browser hangs up, so it needs a limit of its own. */
const CALL_MS_MAX = 30_000;
const STATES: readonly JobState[] = ['waiting', 'delayed', 'running', 'failed', 'done'];
/** With one partition, a page of jobs costs all names in that state. A million of them are listed every 50 seconds. */
const PER_MS = { names: 20, bytes: 1000 };

/** The highest offset that `getJobs` takes. */
const OFFSET_MAX = 100_000;

function readContents(
  { client, recipe, signal }: Source<JobQueueDetails>,
  query: ContentsQuery,
  display: Display,
): Promise<Reading<JobQueueContents>> {
  const state = query.from > OFFSET_MAX ? undefined : STATES.find((each) => each === query.state);
  const listed = query.id === '' && state !== undefined ? (recipe.details?.counts[state] ?? 0) : 0;
  return withQueue(client, recipe.path, async (queue) => {
    const found = query.id === '' ? undefined : await queue.getJob(query.id, { signal });
    const page = { offset: query.from, limit: CONTENTS_PAGE_SIZE, signal };
    const jobs = found ? [found] : query.id === '' && state !== undefined ? await queue.getJobs(state, page) : [];
    const size = jobs.reduce((sum, { data }) => sum + (data?.length ?? 0), 0);
    return {
      value: { total: Math.min(listed, OFFSET_MAX + CONTENTS_PAGE_SIZE), jobs: jobs.map((job) => toJob(job, display)) },
      pauseMs: listed / PER_MS.names + size / PER_MS.bytes,
    };
  });
}

function toJob(job: JobInfo<Uint8Array>, display: Display): Job {
  const { id, state, priority, key, attempts, crashes, worker, error, result } = job;
  const { payload, trace } = job.data === undefined ? {} : unwrapTrace(job.data);
  // Any client may have written the record.
  const failure = error && readFailure(error);
  return {
    ...{ id, state, priority, attempts, crashes },
    data: payload && display.bytes(payload),
    trace: trace && display.text(JSON.stringify(trace)),
    key: key && toLabel(key),
    addedAt: job.addedAt.getTime(),
    dueAt: job.dueAt.getTime(),
    finishedAt: job.finishedAt?.getTime(),
    worker: worker && toLabel(worker),
    error: failure && display.text(describeFailure(failure)),
    stack: failure?.stack ? display.text(describeFailure(failure, { stack: true })) : undefined,
    result: result === undefined ? undefined : display.bytes(Buffer.from(JSON.stringify(result))),
  };
}

const LIMIT = { timeoutMs: CALL_MS_MAX };

interface JobAction {
  readonly from: readonly JobState[];
  readonly outcome: string;
  effectOn(job: JobInfo<Uint8Array>): string;
  /** False if the job is no longer in such a state. */
  run(queue: Queue, id: string): Promise<boolean>;
}

const JOB_ACTIONS = new Map<string, JobAction>([
  [
    'retry',
    {
      from: ['failed'],
      outcome: 'retried',
      effectOn: ({ id }) => `The failed job “${id}” runs again, with all its attempts. Its error is forgotten.`,
      run: (queue, id) => queue.retry(id, LIMIT),
    },
  ],
  [
    'promote',
    {
      from: ['delayed'],
      outcome: 'made due',
      effectOn: ({ id, dueAt }) => `The job “${id}” may run now, and not only from ${dueAt.toISOString()} on.`,
      run: (queue, id) => queue.promote(id, LIMIT),
    },
  ],
  [
    'remove',
    {
      from: ['waiting', 'delayed', 'failed', 'done'],
      outcome: 'removed',
      effectOn: ({ id, state, finishedAt }) =>
        `This removes the ${state} job “${id}”. ${finishedAt ? 'Its outcome is lost, and its id can be added again.' : 'It never runs.'}`,
      run: (queue, id) => queue.remove(id, LIMIT),
    },
  ],
]);

async function plan({ client, recipe: { path }, signal }: Source, { name, id, state }: Action): Promise<Plan> {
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
      effects: [action.effectOn(job), ...(name === 'remove' ? [] : await pausedNote())],
      outcome: `Job “${id}” ${action.outcome}`,
      async carryOut() {
        if (!(await use((queue) => action.run(queue, id)))) throw changedMeanwhile(id, `no longer ${state}`);
      },
    };
  }
  const { waiting, running, failed } = await use((queue) => queue.counts({ signal }));
  switch (name) {
    case 'pause':
      return {
        effects: [
          `No worker starts a job of ${path} until it is resumed.`,
          `Jobs can still be added, and running ones finish: ${counted(running, 'job')} now.`,
        ],
        outcome: 'Paused',
        carryOut: () => use((queue) => queue.pause(LIMIT)),
      };
    case 'resume':
      return {
        effects: [`Workers start the jobs of ${path} again. It has ${counted(waiting, 'waiting job')}.`],
        outcome: 'Resumed',
        carryOut: () => use((queue) => queue.resume(LIMIT)),
      };
    case 'retry-all': {
      if (failed === 0) throw new Refusal(409, `${path} has no failed jobs.`);
      const latest = failed > RETRIES_MAX && failed <= SORTED_MAX ? 'the latest ' : '';
      const which = latest + counted(Math.min(failed, RETRIES_MAX), 'failed job');
      return {
        effects: [
          `This runs ${which} of ${path} again, with all attempts. The errors are forgotten.`,
          ...(await pausedNote()),
        ],
        outcome: `Retried ${which}`,
        carryOut: () => use((queue) => retryFailed(queue, Math.min(failed, RETRIES_MAX))),
      };
    }
    default:
      throw new Refusal(400, 'The actions of a job queue are retry, retry-all, promote, remove, pause and resume.');
  }
}

const RETRIES_MAX = 10_000;
/** Among more jobs, the first pages of `getJobs` are not the latest. */
const SORTED_MAX = 25_000;
/** A list comes with the jobs' data, of up to a megabyte each. */
const RETRY_PAGE_SIZE = 100;

/** Collects the ids first. A job that fails again at once would otherwise be retried without end. */
async function retryFailed(queue: Queue, count: number): Promise<void> {
  const failedAt = new Map<string, number>();
  for (let offset = 0; offset < count; offset += RETRY_PAGE_SIZE) {
    const limit = Math.min(RETRY_PAGE_SIZE, count - offset);
    for (const { id, finishedAt } of await queue.getJobs('failed', { offset, limit, ...LIMIT }))
      failedAt.set(id, Number(finishedAt));
  }
  // The list has the latest first, at least in each folder. Jobs of one key keep their order if the oldest goes first.
  const ids = [...failedAt]
    .reverse()
    .sort(([, a], [, b]) => a - b)
    .map(([id]) => id);
  let done = 0;
  try {
    await inBatches(ids, (id) => queue.retry(id, LIMIT).then(() => done++));
  } catch (error) {
    throw new Refusal(409, `Stopped after ${done} of ${ids.length} jobs: ${messageOf(error)}`);
  }
}

const changedMeanwhile = (id: string, state: string): Refusal =>
  new Refusal(409, `The job “${id}” is ${state} now. Nothing was written.`);
