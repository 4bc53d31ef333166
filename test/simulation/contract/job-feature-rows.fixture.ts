/** The rows of a job queue's limits, stored schedules, bulk calls and cancelling, and of following a job. */
import { type HeldJob, JobQueue } from 'zookeeper-recipes-ts';
import { watchJob$ } from 'zookeeper-recipes-ts/rx';
import { addByOther, after, byOther, call, count, settleByOther, write } from './job-rows.fixture.ts';
import { loop, query, subscription } from './kinds.fixture.ts';
import { and, firstFrom, firstOf, PATH, type Row, rowsOf } from './row.fixture.ts';
import type { Stage } from './stage.fixture.ts';

const YEARLY = { cron: '@yearly' };
const [LATER, LATEST] = [new Date(Date.UTC(2100, 0)), new Date(Date.UTC(2101, 0))];
const LIMITS = { concurrency: 2 };
const schedules = (stage: Stage) => stage.childrenAt(`${PATH}/layout-2/schedules`).length;

/** A queue that has handed out a job with one input. */
const holdingDependent = {
  make: async (stage: Stage) => {
    await addByOther(stage);
    await addByOther(stage, { id: 'dependent', after: ['id'] });
    await settleByOther(stage, (job) => job.complete('sent'));
    const queue = new JobQueue<string>(stage.client, PATH);
    queue.on('error', () => undefined);
    const { value } = await queue.consume()[Symbol.asyncIterator]().next();
    return { queue, job: value as HeldJob<string> }; // The queue is open.
  },
  close: ({ queue }: { queue: JobQueue<string> }) => queue.close({ timeoutMs: 0 }),
};

export const JOB_FEATURE_ROWS: readonly Row[] = [
  ...rowsOf<Awaited<ReturnType<typeof holdingDependent.make>>>(holdingDependent, {
    'Job.inputs': {
      mayTakeLong: true,
      kind: query,
      call: ({ job }, options) => job.inputs(options),
      gives: ['sent'],
    },
  }),
  ...rowsOf(
    after((stage) => addByOther(stage)),
    {
      'JobQueue.add with after': {
        kind: write,
        call: (queue, options) => queue.add('job', and(options, { id: 'dependent', after: ['id'] })),
        gives: { outcome: 'added' },
        applied: count('layout-3/dependent'),
      },
      'JobQueue.add with runAt and expiresAt': {
        kind: write,
        call: (queue, options) => queue.add('job', and(options, { id: 'timed', runAt: LATER, expiresAt: LATEST })),
        gives: { outcome: 'added' },
        applied: count('layout-3/expiring'),
        isThin: true,
      },
    },
  ),
  ...rowsOf(
    after((stage) => addByOther(stage)),
    {
      'JobQueue.cancel': {
        kind: write,
        call: (queue, options) => queue.cancel('id', options),
        gives: true,
        applied: count('failed'),
        isThin: true,
      },
      'JobQueue.removeAll': {
        mayTakeLong: true,
        kind: write,
        call: (queue, options) => queue.removeAll('waiting', options),
        gives: 1,
        applied: (stage) => 1 - count('waiting')(stage),
      },
      'JobQueue.configure': {
        kind: call,
        call: (queue, options) => queue.configure(LIMITS, options),
        applied: (stage) => stage.textAt(`${PATH}/layout-2/settings`)?.includes('concurrency') === true,
        opposite: (queue) => queue.configure({}),
      },
      'JobQueue.setSchedule': {
        kind: write,
        call: (queue, options) => queue.setSchedule('name', YEARLY, 'job', options),
        gives: true,
        applied: count('delayed'),
        opposite: (queue) => queue.removeSchedule('name'),
      },
      'JobQueue.watchJob': {
        kind: loop,
        call: (queue, options, stage) => firstOf(stage, queue.watchJob('id', options)),
        gives: { state: 'waiting' },
      },
      watchJob$: {
        kind: { ...subscription, sessionOver: loop.sessionOver },
        call: (queue) => firstFrom(watchJob$(queue, 'id')),
        gives: { state: 'waiting' },
        isThin: true,
      },
    },
  ),
  ...rowsOf(
    after((stage) => addByOther(stage).then(() => settleByOther(stage, (job) => job.fail('planned')))),
    {
      'JobQueue.retryAll': {
        mayTakeLong: true,
        kind: write,
        call: (queue, options) => queue.retryAll('failed', options),
        gives: 1,
        applied: count('waiting'),
        isThin: true,
      },
    },
  ),
  ...rowsOf(
    after((stage) =>
      byOther(stage, (queue) => queue.configure(LIMITS).then(() => queue.setSchedule('name', YEARLY, 'job'))),
    ),
    {
      'JobQueue.getLimits': {
        kind: call,
        call: (queue, options) => queue.getLimits(options),
        gives: LIMITS,
        isThin: true,
      },
      'JobQueue.getWorkers': {
        kind: call,
        call: (queue, options) => queue.getWorkers(options),
        gives: [],
        isThin: true,
      },
      'JobQueue.getSchedules': {
        kind: call,
        call: (queue, options) => queue.getSchedules(options),
        gives: [{ name: 'name' }],
        isThin: true,
      },
      'JobQueue.removeSchedule': {
        kind: write,
        call: (queue, options) => queue.removeSchedule('name', options),
        gives: true,
        applied: (stage) => 1 - schedules(stage),
        isThin: true,
      },
    },
  ),
];
