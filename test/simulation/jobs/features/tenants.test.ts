/** Keys without an order: a job that is not due holds nothing. */
import { describe, expect, it, vi } from 'vitest';
import { numbers } from '../../../support/recipes/queue.fixture.ts';
import { EXTRAS, type Features, withLimits } from './features.fixture.ts';

const HOUR = 3_600_000;
const KEY = { key: 'k' };
const WORKER = { concurrency: 5, retryPauseMs: HOUR };

/** Each way in which a job comes to wait for its time. */
const WAYS: Record<string, (world: Features, id: string) => Promise<unknown>> = {
  delay: ({ add }, id) => add(id, 'hold', { ...KEY, delayMs: HOUR }),
  retry: ({ add, fail }, id) => add(id, 'hold', KEY).then(() => fail(id)),
  snooze: ({ add, inRun }, id) => add(id, 'hold', KEY).then(() => inRun(id, ({ job, fail }) => fail(job.snooze(HOUR)))),
  async 'follow-up'({ jobs, add, inRun }, id) {
    await add(`before ${id}`, 'hold', KEY);
    await inRun(`before ${id}`, ({ job, finish }) => finish(job.followUp(jobs, 'hold', { id, ...KEY, delayMs: HOUR })));
  },
  async replacement({ add, finish }, id) {
    await add(id, 'hold', KEY);
    await add(id, 'hold', { ...KEY, delayMs: HOUR, ifKnown: 'replace' });
    await finish(id);
  },
};

describe.each([undefined, 2])('a tenant with a concurrency of %s', (concurrency) => {
  const places = concurrency ?? 1;
  const TENANTS = { perKey: { concurrency, ordered: false } };

  it('is held up by no job that is not due, and counts each of them when it is', async () => {
    const world = await withLimits(TENANTS);
    const { run, serve, addEach, ask, info, finish, running, runs, errors } = world;
    await serve(WORKER);
    for (const [id, way] of Object.entries(WAYS)) {
      await way(world, id);
      expect(await info(id)).toMatchObject({ id, state: 'delayed', key: 'k' });
    }
    runs.length = 0;
    await addEach(numbers(3), 'hold', KEY);
    for (const id of Object.keys(WAYS)) await ask((queue) => queue.promote(id));
    const ids = [...numbers(3), ...Object.keys(WAYS)];
    for (const [index, id] of ids.entries()) {
      expect([id, await running()]).toEqual([id, Math.min(places, ids.length - index)]);
      await finish(id);
    }
    expect(runs.map(({ id, job }) => [id, job.key])).toEqual(ids.map((id) => [id, 'k']));
    expect([run.childrenAt(`${EXTRAS}/seats`), run.childrenAt('/jobs/keys'), errors.length]).toEqual([[], [], 1]);
  });

  it('is freed of the jobs that held it up before, which obey the key again when all limits are lifted', async () => {
    const { serve, add, addEach, configure, ask, stateOf } = await withLimits({ perKey: { concurrency } });
    await serve(WORKER);
    await addEach(numbers(places), 'fail', KEY);
    await add('healthy', 'ok', KEY);
    await add('reminder', 'ok', { ...KEY, delayMs: HOUR });
    await add('last', 'ok', KEY);
    expect(await stateOf('healthy')).toBe('waiting');
    await configure(TENANTS);
    expect(await stateOf('last')).toBe('done');
    await configure({});
    await add('holder', 'hold', KEY);
    await ask((queue) => queue.promote('reminder'));
    expect(await stateOf('reminder')).toBe('waiting');
  });
});

it("a tenant's job passes many earlier reminders in few transactions", { tags: ['long'] }, async () => {
  const { run, serve, add, addEach, configure, started, zxid } = await withLimits({});
  await addEach(numbers(300), 'ok', { ...KEY, delayMs: HOUR });
  await add('due', 'ok', KEY);
  await configure({ perKey: { ordered: false } });
  const before = zxid();
  await serve();
  await run.runFor(500);
  expect(started()).toEqual(['due']);
  expect(zxid() - before).toBeLessThan(15);
});

it("a busy tenant's reminder is delayed for every call, although its producer has last seen other limits", async () => {
  const { run, jobs, serve, configure, ask, counts } = await withLimits({});
  const add = (id: string, delayMs = HOUR) => run.perform(() => jobs.add('hold', { id, ...KEY, delayMs }));
  await serve();
  await add('running', 0);
  await configure({ perKey: { ordered: false } });
  await add('reminder');
  await configure({});
  await add('ordered');
  expect([await counts(), await ask((queue) => queue.getJobs('delayed'))]).toMatchObject([
    { delayed: 1, waiting: 1 },
    [{ id: 'reminder' }],
  ]);
  expect(await ask((queue) => queue.promote('reminder'))).toBe(true);
});

it("a tenant's reminders that come due together stand before no other job", async () => {
  const { run, serve, add, addEach } = await withLimits({ perKey: { ordered: false } });
  await serve();
  await add('running', 'hold');
  await addEach(numbers(20), 'ok', { ...KEY, delayMs: 500 });
  await run.runFor(500);
  expect(['waiting', 'blocked'].map((state) => run.childrenAt(`/jobs/${state}/0`).length)).toEqual([1, 19]);
});

it('removeAll misses no job that joins its line meanwhile', async () => {
  const { run, jobs, others, addEach, ask } = await withLimits({ perKey: { ordered: false } });
  await ask((queue) => queue.pause());
  await addEach(['holder', 'blocked'], 'ok', KEY);
  await addEach(numbers(5), 'ok', { ...KEY, delayMs: 1 });
  run.world.network.shape('s1', 'c1', { delayMs: [100, 100] });
  const where = vi.fn(() => true).mockImplementationOnce(() => Boolean(others.work(() => undefined)));
  expect(await run.perform(() => jobs.removeAll('waiting', { where }))).toBe(7);
});
