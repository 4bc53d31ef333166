/** The ends of all jobs of a queue, as any process sees them. */
import { describe, expect, it, vi } from 'vitest';
import { Permission } from 'zookeeper-client-ts';
import type { JobQueue, WatchQueueEvent } from 'zookeeper-recipes-ts';
import { jobEvents$, watchQueue$ } from 'zookeeper-recipes-ts/rx';
import { numbers } from '../../../support/recipes/queue.fixture.ts';
import { newJobs, SILENT } from '../jobs.fixture.ts';
import { type Features, withFeatures } from './features.fixture.ts';

const toText = (event: WatchQueueEvent<string>) =>
  `${event.type} ${event.type === 'gap' ? event.missed : event.job.id}`;

/** Follows the queue in the first client. */
async function follow({ run, jobs, soon }: Features, queue: JobQueue<string> = jobs) {
  const seen: string[] = [];
  const subscription = await run.perform(() =>
    watchQueue$(queue).subscribe({
      next: (event) => seen.push(toText(event)),
      error: ({ code }) => seen.push(code),
      complete: () => seen.push('complete'),
    }),
  );
  await soon();
  return { seen, subscription };
}

describe.each(['LATEST', 'ZOOKEEPER_3_5'] as const)('on servers of the kind %s', (zookeeperCompatibility) => {
  it('a process without a worker sees the ends from its subscription on', async () => {
    const world = await withFeatures({ partitions: 32 }, { zookeeperCompatibility });
    await world.serveElsewhere({ attempts: 2, retryPauseMs: 0 });
    await world.add('early');
    const { seen } = await follow(world);
    await world.add('good');
    await world.add('bad', 'fail');
    await world.add('cancelled', 'ok', { delayMs: 60_000 });
    await world.ask((queue) => queue.cancel('cancelled'));
    await world.ask((queue) => queue.retry('cancelled'));
    await world.run.perform(() => world.jobs.close());
    expect(seen).toEqual(['done good', 'failed bad', 'failed cancelled', 'done cancelled', 'complete']);
  });

  it('it waits for a queue without making one, and reports a gap when that is destroyed', async () => {
    const world = await withFeatures({}, { zookeeperCompatibility });
    const { seen } = await follow(world);
    expect(world.run.textAt('/jobs')).toBeUndefined();
    await world.serveElsewhere();
    await world.add('first');
    expect(seen.splice(0)).toEqual(['done first']);
    await world.ask((queue) => queue.destroy());
    expect(new Set(seen.splice(0))).toEqual(new Set(['gap undefined']));
    await world.ask(() => newJobs(world.run.other, { partitions: 8 }).jobs.add('ok', { id: 'second' }));
    await world.run.runFor(3_000);
    expect(seen).toEqual(['done second']);
  });
});

it('an event has the job as getJob shows it, with its result or its stored error', async () => {
  const { run, jobs, serveElsewhere, add, info } = await withFeatures();
  const events: unknown[] = [];
  await serveElsewhere({ attempts: 1 });
  await run.perform(() => watchQueue$(jobs).subscribe((event) => events.push(event)));
  await add('a', 'x'.repeat(400_000));
  await add('b', 'fail');
  expect(events).toEqual([
    { type: 'done', job: await info('a'), result: 'x'.repeat(400_000) },
    { type: 'failed', job: await info('b'), error: expect.objectContaining({ message: 'planned' }) },
  ]);
});

it('an end right after the subscription is seen', async () => {
  const { run, jobs, add, soon } = await withFeatures();
  await run.perform(() => jobs.add('ok', { id: 'a' }));
  await add('b');
  const seen: string[] = [];
  await run.perform(() => {
    watchQueue$(jobs).subscribe((event) => seen.push(toText(event)));
    return jobs.cancel('a');
  });
  await soon();
  expect(seen).toEqual(['failed a']);
});

it('a reader that keeps up misses nothing of a queue that keeps no job', async () => {
  const world = await withFeatures({ keepDone: { count: 0 } });
  await world.serveElsewhere({ concurrency: 8 });
  const { seen } = await follow(world);
  const ids = numbers(300);
  for (let at = 0; at < ids.length; at += 10) await world.addEach(ids.slice(at, at + 10));
  expect(seen.toSorted()).toEqual(ids.map((id) => `done ${id}`).sort());
});

it(
  'no job is missed while the default keepDone removes jobs',
  { tags: ['long'] },
  async () => {
    const world = await withFeatures({ partitions: 256 });
    await world.serveElsewhere({ concurrency: 200 });
    const { seen } = await follow(world);
    const ids = numbers(16_000);
    for (let at = 0; at < ids.length; at += 400) await world.addEach(ids.slice(at, at + 400));
    await world.run.runFor(5_000);
    expect([(await world.counts()).done, seen.length]).toEqual([10_000, 16_000]);
    expect(new Set(seen)).toEqual(new Set(ids.map((id) => `done ${id}`)));
  },
  120_000,
);

describe('a gap', () => {
  it('counts the jobs that were removed while a slow reader was busy, and nothing is read meanwhile', async () => {
    const { run, jobs, serveElsewhere, add, addEach, soon } = await withFeatures({ keepDone: { count: 2 } });
    await serveElsewhere();
    const events = jobs.watchQueue()[Symbol.asyncIterator]();
    const next = () => events.next().then(({ value }) => toText(value));
    const { first } = await run.perform(() => ({ first: next() }));
    await soon();
    await add('a');
    const getChildren = vi.spyOn(run.client, 'getChildren');
    await addEach(['b', 'c', 'd']);
    for (const id of ['e', 'f']) await add(id);
    await run.runFor(10_000);
    expect([await first, getChildren.mock.calls]).toEqual(['done a', []]);
    expect(await run.perform(() => Promise.all([next(), next(), next()]))).toEqual(['gap 3', 'done e', 'done f']);
  });

  it.each([1_000, 30_000])('has only the removed jobs after an outage of %i ms', async (outageMs) => {
    const world = await withFeatures();
    await world.serveElsewhere();
    const { seen } = await follow(world);
    world.run.world.network.block('c1', 's1');
    await world.addEach(['kept', 'removed']);
    await world.ask((queue) => queue.remove('removed'));
    await world.run.runFor(outageMs);
    world.run.world.network.heal();
    await world.run.runFor(30_000);
    expect(seen.toSorted()).toEqual(['done kept', 'gap 1']);
  });

  it('comes first if the reader begins in an outage', async () => {
    const world = await withFeatures();
    await world.serveElsewhere();
    world.run.world.network.block('c1', 's1');
    const { seen } = await follow(world);
    await world.add('unseen');
    await world.run.runFor(30_000);
    world.run.world.network.heal();
    await world.run.runFor(30_000);
    await world.add('seen');
    expect(seen).toEqual(['gap undefined', 'done seen']);
  });

  it('stands for a job that this client may not read', async () => {
    const world = await withFeatures();
    await world.add('a');
    const { seen } = await follow(world);
    world.run.world.network.block('c1', 's1');
    await world.ask((queue) => queue.cancel('a'));
    await world.allow('/jobs/jobs/a', Permission.ADMIN);
    world.run.world.network.heal();
    await world.run.runFor(10_000);
    expect(seen).toEqual(['gap 1']);
  });

  it('stands for a job that a full quota has left no room to keep', async () => {
    const world = await withFeatures();
    await world.serveElsewhere();
    await world.add('a', 'hold');
    const { seen } = await follow(world);
    await world.fillQuota('byte');
    await world.finish('a');
    await world.run.runFor(2_000);
    expect([await world.info('a'), new Set(seen)]).toEqual([undefined, new Set(['gap undefined'])]);
  });
});

it('no watch is left after an unsubscription, or after an abort while the reader is busy', async () => {
  const world = await withFeatures();
  const { run, jobs, add, ask, soon } = world;
  await add('a');
  const { subscription } = await follow(world);
  const stop = new AbortController();
  const events = jobs.watchQueue({ signal: stop.signal })[Symbol.asyncIterator]();
  await run.perform(() => void events.next());
  await soon();
  await ask((queue) => queue.cancel('a'));
  await run.perform(() => [subscription.unsubscribe(), stop.abort('planned')]);
  await soon();
  expect(run.server.view().watches.total).toBe(0);
  await expect(run.perform(() => events.next())).rejects.toBe('planned');
  expect(await run.perform(() => events.next())).toEqual({ done: true, value: undefined });
});

it('a path that holds something else fails the stream', async () => {
  const world = await withFeatures();
  await world.run.perform(() => world.run.client.create('/jobs', { data: 'something else' }));
  expect((await follow(world)).seen).toEqual(['RECIPE_STATE']);
});

it.each([true, false])('jobEvents$ points to watchQueue$ only without a worker (has one: %s)', async (hasWorker) => {
  const lines: unknown[] = [];
  const note = (...args: unknown[]) => void lines.push(JSON.stringify(args));
  const { run, jobs, serve } = await withFeatures({}, { logger: { ...SILENT, info: note, warn: note } });
  await run.perform(() => jobEvents$(jobs).subscribe());
  if (hasWorker) await serve();
  await run.runFor(6_000);
  expect(lines.filter((line) => String(line).includes('watchQueue$'))).toHaveLength(hasWorker ? 0 : 1);
});
