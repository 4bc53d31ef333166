/** Work that has read its signal, and ends after that has fired, runs again. Other work that returns is done. */

import { mergeMap } from 'rxjs';
import { describe, expect, it } from 'vitest';
import type { CuratorFramework } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import {
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  JobQueue,
  oncePerPeriod,
  readSchedule,
  schedule,
  string,
} from 'zookeeper-recipes-ts';
import { messages$ } from 'zookeeper-recipes-ts/rx';
import { type ClientWorld, FORGOTTEN_MS } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

interface Owner {
  readonly signal: AbortSignal;
  isHeld?(): boolean;
}
type Work = (owner: Owner) => Promise<void>;
interface Recipe {
  close(options?: { timeoutMs?: number }): Promise<void>;
}

interface Kind {
  readonly feed?: (client: CuratorFramework) => Promise<unknown>;
  readonly start: (client: CuratorFramework, work: Work, limit?: { timeoutMs: number }) => Recipe;
  readonly afterStart?: (recipe) => Promise<unknown>;
  /** The folder of its lock. */
  readonly locks: string;
  readonly hasTimeLimit?: boolean;
}

const DAY_MS = 86_400_000;
/** One failed attempt would end the job, the message or the tick. A time limit is such a failure. */
const attempts = (limit?: object) => (limit ? { ...limit, attempts: 2, retryPauseMs: 1 } : { attempts: 1 });
const ONCE = { maxAttempts: 1 };
const QUEUE = { serializer: string, errorPath: '/errors' };
const ignore = () => undefined;

function ofJobs(take: (queue: JobQueue<string>, work: Work, options: object) => unknown): Kind {
  return {
    locks: '/w/workers',
    hasTimeLimit: true,
    feed: (client) => new JobQueue(client, '/w').add('a'),
    start(client, work, limit) {
      const queue = new JobQueue<string>(client, '/w');
      take(queue, work, attempts(limit));
      return queue;
    },
  };
}

const onMessage = (queue, work: Work) => queue.onMessage((_, { held }) => work(held), ONCE);

function ofMessages(Queue, put: (queue) => Promise<unknown>, take = onMessage): Kind {
  return {
    locks: '/w-locks',
    feed: (client) => put(new Queue(client, '/w', QUEUE)),
    start(client, work) {
      const queue = new Queue(client, '/w', QUEUE);
      take(queue, work);
      return queue;
    },
  };
}

const put = (queue) => queue.put('a');
const settleJob = (job, work: Work) => work(job).then(job.complete).catch(job.fail).catch(ignore);
const settleMessage = ({ held, ack, requeue }, work: Work) =>
  work(held)
    .then(ack)
    .catch(() => requeue())
    .catch(ignore);
const tick = { locks: '/w', hasTimeLimit: true };

const KINDS: Record<string, Kind> = {
  'a job': ofJobs((queue, work, options) => queue.work(work, options)),
  'a job of a loop': ofJobs(async (queue, work, options) => {
    for await (const job of queue.consume(options)) await settleJob(job, work);
  }),
  'a job of a stream': ofJobs((queue, work, options) =>
    messages$(queue, options)
      .pipe(mergeMap((job) => settleJob(job, work)))
      .subscribe(),
  ),
  'a message': ofMessages(DistributedQueue, put),
  'a message with a priority': ofMessages(DistributedPriorityQueue, (queue) => queue.put('a', 1)),
  'a message with an id': ofMessages(DistributedIdQueue, (queue) => queue.put('a', 'id')),
  'a delayed message': ofMessages(DistributedDelayQueue, (queue) => queue.put('a', 0)),
  'a message of a loop': ofMessages(DistributedQueue, put, async (queue, work) => {
    for await (const message of queue.consume(ONCE)) await settleMessage(message, work);
  }),
  'a message of a stream': ofMessages(DistributedQueue, put, (queue, work) =>
    messages$(queue, ONCE)
      .pipe(mergeMap((message) => settleMessage(message, work)))
      .subscribe(),
  ),
  'a period': { ...tick, start: (client, work, limit) => oncePerPeriod(client, '/w', DAY_MS, work, attempts(limit)) },
  'a tick': {
    ...tick,
    start: (client, work, limit) => schedule(client, '/w', { everyMs: DAY_MS, ...attempts(limit) }, work),
    afterStart: (recipe) => recipe.runNow(),
  },
};

interface Stage {
  readonly run: ClientWorld;
  readonly recipe: Recipe;
  readonly kind: Kind;
}

/** Outlasts the grace, and ends before the session does. */
async function outage(run: ClientWorld): Promise<void> {
  const { sessionId } = run.client;
  run.wire.refuses = true;
  await run.perform(() => run.wire.breakAll());
  await run.runUntil(() => run.client.clock.now() >= internalsOf(run.client).graceEnd, 10_000);
  run.wire.refuses = false;
  await run.runFor(3_000);
  expect(run.client).toMatchObject({ connected: true, sessionId });
}

const CAUSES: Record<string, (stage: Stage) => Promise<unknown>> = {
  'an outage': ({ run }) => outage(run),
  async 'a lost session'({ run }) {
    run.wire.refuses = true;
    await run.perform(() => run.wire.breakAll());
    await run.runFor(FORGOTTEN_MS);
    run.wire.refuses = false;
  },
  'a deleted lock': ({ run, kind: { locks } }) =>
    run.performElsewhere(() => run.other.delete(`${locks}/${run.childrenAt(locks)[0]}`)),
  'a close of the recipe': ({ run, recipe }) => run.perform(() => recipe.close({ timeoutMs: 500 })),
  'a drain': ({ run }) => run.perform(() => run.client.drain({ timeoutMs: 8_000 })),
  'a close of the client': ({ run }) => run.perform(() => run.client.close()),
};

const untilSignal: Work = ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', () => resolve()));

/** Starts `first` as the work. Later runs return at once. `count` starts a successor, and resolves to the number of all runs. */
async function begin(kind: Kind, first: Work, limit?: { timeoutMs: number }) {
  const run = await connected();
  for (const client of [run.client, run.other]) client.on('error', ignore);
  let runs = 0;
  const work: Work = async (owner) => (++runs === 1 ? first(owner) : undefined);
  await run.performElsewhere(async () => kind.feed?.(run.other));
  const recipe = await run.perform(() => kind.start(run.client, work, limit));
  await run.perform(async () => kind.afterStart?.(recipe));
  await run.runUntil(() => runs > 0, 1_000);
  await run.runFor(300);
  expect(runs).toBe(1);
  const count = async () => {
    await run.performElsewhere(() => kind.start(run.other, work, limit));
    await run.runFor(20_000);
    return runs;
  };
  return { run, recipe, kind, count };
}

describe.each(Object.entries(KINDS))('%s', (_, kind) => {
  it.each(Object.entries(CAUSES))('runs again if it returns at its signal after %s', async (_, cause) => {
    const stage = await begin(kind, untilSignal);
    await cause(stage);
    expect(await stage.count()).toBe(2);
  });

  it.runIf(kind.hasTimeLimit)('runs again if it returns at its signal after its time limit', async () => {
    const { count } = await begin(kind, untilSignal, { timeoutMs: 1_000 });
    expect(await count()).toBe(2);
  });

  it('is done if it outlasts an outage, and has never read its signal', async () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    const { run, count } = await begin(kind, () => promise);
    await outage(run);
    await run.perform(() => resolve());
    expect(await count()).toBe(1);
  });

  it('is done if it has read its signal, and returns before that fires', async () => {
    const { run, count } = await begin(kind, async ({ signal }) => signal.throwIfAborted());
    await outage(run);
    expect(await count()).toBe(1);
  });
});

it.each(['a message', 'a message of a loop', 'a tick'])('%s runs again if isHeld() has stopped it', async (name) => {
  const { promise, resolve } = Promise.withResolvers<void>();
  const { run, count } = await begin(KINDS[name], (owner) => promise.then(() => void owner.isHeld()));
  await outage(run);
  await run.perform(() => resolve());
  expect(await count()).toBe(2);
});

it.each(['a job', 'a job of a loop'])('%s stays cancelled if it returns at its signal', async (name) => {
  const { run, count } = await begin(KINDS[name], untilSignal);
  const queue = new JobQueue(run.other, '/w');
  const [{ id }] = await run.performElsewhere(() => queue.getJobs('running'));
  await run.performElsewhere(() => queue.cancel(id));
  expect(await count()).toBe(1);
  expect(await run.performElsewhere(() => queue.getJob(id))).toMatchObject({
    state: 'failed',
    error: { code: 'JOB_CANCELLED' },
  });
});

it('a tick that has not read the signal is done, although an earlier tick of its leader has', async () => {
  const run = await connected();
  const { promise, resolve } = Promise.withResolvers<void>();
  let runs = 0;
  const work = (leadership: Owner) => (++runs === 1 ? leadership.signal.throwIfAborted() : promise);
  const handle = await run.perform(() => schedule(run.client, '/w', { everyMs: 1_000 }, work));
  await run.runUntil(() => runs === 2, 5_000);
  await run.perform(() => Promise.all([handle.close(), resolve()]));
  const stored = await run.perform(() => readSchedule(run.client, '/w'));
  expect(stored?.runs.map(({ outcome }) => outcome)).toEqual(['done', 'done']);
});

it('the messages of one znode go back only when the work on all of them has ended', async () => {
  const run = await connected();
  const { promise, resolve } = Promise.withResolvers<void>();
  const queue = new DistributedQueue(run.client, '/w', QUEUE);
  const got: string[] = [];
  await run.perform(() => queue.putMulti(['quick', 'slow']));
  const work = (value: string, { held }) => (value === 'quick' ? untilSignal(held) : promise);
  await run.perform(() => void queue.onMessage(work, { concurrency: 2 }));
  await run.runFor(300);
  await run.performElsewhere(
    () => void new DistributedQueue(run.other, '/w', QUEUE).onMessage((value) => got.push(value)),
  );
  await outage(run);
  expect(got).toEqual([]);
  await run.perform(() => Promise.all([queue.close(), resolve()]));
  await run.runFor(1_000);
  expect(got).toEqual(['quick', 'slow']);
});
