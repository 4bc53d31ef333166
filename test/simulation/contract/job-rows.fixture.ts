/** The rows of the job queue and its jobs. */
import { filter } from 'rxjs';
import type { CuratorFramework } from 'zookeeper-client-ts';
import { type HeldJob, type JobOptions, JobQueue, type WorkerHandle } from 'zookeeper-recipes-ts';
import { watchQueue$ } from 'zookeeper-recipes-ts/rx';
import { closure, loop, once, recipeRequest, settlement, subscription, upkeep } from './kinds.fixture.ts';
import {
  and,
  type Call,
  closable,
  closeIfObserved,
  closing,
  firstFrom,
  firstOf,
  PATH,
  type Row,
  rowsOf,
} from './row.fixture.ts';
import type { Stage } from './stage.fixture.ts';

function queueOf(client: CuratorFramework): JobQueue<string> {
  const queue = new JobQueue<string>(client, PATH, { partitions: 1 });
  queue.on('error', () => undefined);
  return queue;
}

export const count = (state: string) => (stage: Stage) => stage.childrenAt(`${PATH}/${state}/0`).length;
const isPaused = (stage: Stage) => !stage.has(`${PATH}/active`);

export async function byOther<T>({ other }: Stage, work: (queue: JobQueue<string>) => Promise<T>): Promise<T> {
  await using queue = queueOf(other);
  return await work(queue);
}

export const addByOther = (stage: Stage, options: JobOptions = {}) =>
  byOther(stage, (queue) => queue.add('job', { id: 'id', ...options }));
export const settleByOther = (stage: Stage, settle: (job: HeldJob<string>) => Promise<void>) =>
  byOther(stage, async (queue) => {
    for await (const job of queue.consume({ attempts: 1 })) return await settle(job);
  });
export const after = (prepare: (stage: Stage) => Promise<unknown>) =>
  closable((stage) => prepare(stage).then(() => queueOf(stage.client)));

/** `close` waits for the calls that were made before it. */
export const call = { ...recipeRequest, recipeClosed: ['result', 'RECIPE_STATE'] };
export const write = once(call);
const result = {
  kind: { ...upkeep, recipeClosed: call.recipeClosed },
  gives: 'sent',
  waitsFor: async (stage: Stage) => {
    await addByOther(stage);
    return () => settleByOther(stage, (job) => job.complete('sent'));
  },
};
const stopping = { ...closure, limit: ['result'] };

/** A queue that has handed out its only job. */
const holding = {
  make: async (stage: Stage) => {
    await addByOther(stage);
    const queue = queueOf(stage.client);
    const { value } = await queue.consume({ attempts: 1 })[Symbol.asyncIterator]().next();
    return { queue, job: value as HeldJob<string> }; // The queue is open.
  },
  close: ({ queue }: { queue: JobQueue<string> }) => queue.close({ timeoutMs: 0 }),
};

/** A worker whose job returns when `work` is aborted. */
const working = (start: (queue: JobQueue<string>, handler: () => unknown) => WorkerHandle) => ({
  make: async (stage: Stage) => {
    await addByOther(stage);
    const queue = queueOf(stage.client);
    const work = new AbortController();
    const stop = start(
      queue,
      () => work.signal.aborted || new Promise((resolve) => work.signal.addEventListener('abort', resolve)),
    );
    return { queue, work, stop };
  },
  close: ({ queue, work }: { queue: JobQueue<string>; work: AbortController }) => {
    work.abort();
    return queue.close();
  },
});

type Working = Awaited<ReturnType<ReturnType<typeof working>['make']>>;

const closeWorker: Call<Working> = {
  kind: stopping,
  call: ({ work, stop }, options) => {
    work.abort();
    return stop.close(options);
  },
  tidy: ({ queue }, stage) => closeIfObserved(queue, stage),
  outlastsAbort: true,
  isThin: true,
};

/** By stage: resolves when the reader has begun. It does not see a job that has ended before. */
const readerStarts = new WeakMap<Stage, PromiseWithResolvers<void>>();

const anEnd = {
  gives: ({ type }: { type: string }) => type === 'failed' || type === 'gap',
  waitsFor: async (stage: Stage) => {
    const start = Promise.withResolvers<void>();
    readerStarts.set(stage, start);
    await addByOther(stage);
    return () => start.promise.then(() => byOther(stage, (queue) => queue.cancel('id')));
  },
};

/** Returns a test for the awaited event. A reader that begins in an outage gets a gap, which counts once the job has ended. */
function beginReading(stage: Stage): (event: { type: string }) => boolean {
  readerStarts.get(stage)?.resolve();
  return ({ type }) => type !== 'gap' || count('failed')(stage) > 0;
}

async function* awaitedOf(stage: Stage, events: AsyncIterable<{ type: string }>) {
  const isAwaited = beginReading(stage);
  for await (const event of events) if (isAwaited(event)) yield event;
}

export const JOB_ROWS: readonly Row[] = [
  ...rowsOf(
    closable(({ client }) => queueOf(client)),
    {
      'JobQueue.add': {
        kind: write,
        call: (queue, options) => queue.add('job', and(options, { id: 'id', key: 'key' })),
        gives: { id: 'id', outcome: 'added' },
        applied: count('waiting'),
        opposite: (queue) => queue.remove('id'),
      },
      'JobQueue.addBulk': {
        mayTakeLong: true,
        kind: write,
        call: (queue, options) => queue.addBulk([{ data: 'job' }], options),
        gives: [{ outcome: 'added' }],
        applied: count('waiting'),
        isThin: true,
      },
      'JobQueue.consume': {
        kind: loop,
        call: (queue, options, stage) => firstOf(stage, queue.consume(options)),
        gives: { data: 'job' },
        waitsFor: async (stage) => () => addByOther(stage),
      },
      'JobQueue.watchQueue': {
        ...anEnd,
        kind: loop,
        call: (queue, options, stage) => firstOf(stage, awaitedOf(stage, queue.watchQueue(options))),
      },
      watchQueue$: {
        ...anEnd,
        kind: { ...subscription, sessionOver: loop.sessionOver },
        call: (queue, _, stage) => firstFrom(watchQueue$(queue).pipe(filter(beginReading(stage)))),
        isThin: true,
      },
      'JobQueue.result': { ...result, call: (queue, options) => queue.result('id', options) },
    },
  ),
  ...rowsOf(
    {
      make: async ({ client }) => {
        const queue = queueOf(client);
        return { queue, added: await queue.add('job', { id: 'id' }) };
      },
      close: ({ queue }) => queue.close(),
    },
    { 'AddedJob.result': { ...result, isThin: true, call: ({ added }, options) => added.result(options) } },
  ),
  ...rowsOf(
    after((stage) => addByOther(stage, { delayMs: 1e9 })),
    {
      'JobQueue.counts': { kind: call, call: (queue, options) => queue.counts(options), gives: { delayed: 1 } },
      'JobQueue.isPaused': {
        kind: call,
        isThin: true,
        call: (queue, options) => queue.isPaused(options),
        gives: false,
      },
      'JobQueue.getJob': {
        kind: call,
        call: (queue, options) => queue.getJob('id', options),
        gives: { state: 'delayed' },
        isThin: true,
      },
      'JobQueue.getJobs': {
        kind: call,
        call: (queue, options) => queue.getJobs('delayed', options),
        gives: [{ id: 'id' }],
        isThin: true,
      },
      'JobQueue.remove': {
        kind: write,
        call: (queue, options) => queue.remove('id', options),
        gives: true,
        applied: (stage) => 1 - count('delayed')(stage),
        isThin: true,
      },
      'JobQueue.destroy': {
        kind: call,
        call: (queue, options) => queue.destroy(options),
        applied: (stage) => !stage.has(PATH),
        outlastsAbort: true,
        isThin: true,
      },
      'JobQueue.promote': {
        kind: write,
        call: (queue, options) => queue.promote('id', options),
        gives: true,
        applied: count('waiting'),
        isThin: true,
      },
      'JobQueue.pause': {
        kind: call,
        call: (queue, options) => queue.pause(options),
        applied: isPaused,
        opposite: (queue) => queue.resume(),
      },
    },
  ),
  ...rowsOf(
    after((stage) => byOther(stage, (queue) => queue.pause())),
    {
      'JobQueue.resume': {
        kind: call,
        call: (queue, options) => queue.resume(options),
        applied: (stage) => !isPaused(stage),
        isThin: true,
      },
    },
  ),
  ...rowsOf(
    after((stage) => addByOther(stage).then(() => settleByOther(stage, (job) => job.fail('planned')))),
    {
      'JobQueue.retry': {
        kind: write,
        call: (queue, options) => queue.retry('id', options),
        gives: true,
        applied: count('waiting'),
        isThin: true,
      },
    },
  ),
  ...rowsOf<Awaited<ReturnType<typeof holding.make>>>(holding, {
    'HeldJob.complete': {
      kind: settlement,
      outlastsAbort: true,
      call: ({ job }, options) => job.complete('sent', options),
      applied: count('done'),
    },
    'Job.update': {
      kind: { ...settlement, bareNumber: 'INVALID_ARGUMENT' },
      outlastsAbort: true,
      isThin: true,
      call: ({ job }, options) => job.update('updated', options),
      applied: (stage) => Number(stage.textAt(`${PATH}/jobs/id`)?.endsWith('"updated"')),
    },
    'HeldJob.fail': {
      // After a lost connection it gives the job back.
      kind: { ...settlement, expiry: ['result', 'SESSION_FAILED'], clientClosed: ['result', 'CLIENT_CLOSED'] },
      outlastsAbort: true,
      isThin: true,
      call: ({ job }, options) => job.fail(new Error('planned'), options),
      applied: (stage) => count('failed')(stage) + count('waiting')(stage),
      isVolatile: true,
    },
    'HeldJob.release': {
      kind: { ...closure, closesOnFailure: false },
      outlastsAbort: true,
      isThin: true,
      call: ({ job }, options) => job.release(options),
      applied: count('waiting'),
      isVolatile: true,
    },
  }),
  ...rowsOf(
    closable(async (stage) => {
      const queue = queueOf(stage.client);
      queue.work(() => undefined);
      await (await queue.add('job')).result();
      return queue;
    }),
    closing('JobQueue', { kind: stopping }),
  ),
  ...rowsOf<Working>(
    working((queue, handler) => queue.work(handler)),
    { 'ConsumerHandle.close of work': closeWorker },
  ),
  ...rowsOf<Working>(
    working((queue, handler) => queue.workInBatches(handler, { waitMs: 60_000 })),
    { 'ConsumerHandle.close of workInBatches': closeWorker },
  ),
  ...rowsOf<Working>(
    working((queue, handler) => Object.assign(queue.work(handler), { concurrency: 3 })),
    { 'ConsumerHandle.close of a worker whose concurrency was raised': closeWorker },
  ),
];
