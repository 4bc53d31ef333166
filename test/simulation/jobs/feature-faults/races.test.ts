/** Features of a job queue that meet at a bad moment. The seeds bring these only now and then. */
import { expect, it } from 'vitest';
import type { Process } from '../../../../simulator/src/machine/process.ts';
import { forever, withJobs } from '../jobs.fixture.ts';

it.each(['join', 'replace'] as const)('a cancelled run stores nothing after an add with %s', async (ifKnown) => {
  const { run, jobs, others, errors, sleep, info } = await withJobs();
  const events: string[] = [];
  for (const name of ['done', 'retrying', 'failed'] as const)
    jobs.on(name, ({ data }) => events.push(`${name} ${data}`));
  jobs.work(async (job) => {
    job.write([run.client.op.create(`/${job.data}`)]);
    await sleep(2_000);
  });
  await run.performElsewhere(() => others.add('old', { id: 'a' }));
  await run.runFor(1_000);
  expect(await run.performElsewhere(() => others.cancel('a'))).toBe(true);
  await run.performElsewhere(() => others.add('new', { id: 'a', ifKnown }));
  await run.runFor(5_000);

  expect(run.childrenAt('/').filter((name) => name === 'old' || name === 'new')).toEqual(['new']);
  expect(await info('a')).toMatchObject({ state: 'done', data: 'new' });
  expect(events).toEqual(['done new']);
  expect(errors).toEqual([]);
});

it('a job waits for the jobs with permits of its key after their limit was lifted', async () => {
  const { run, jobs, others, sleep } = await withJobs();
  const started: string[] = [];
  const add = (data: string) => run.performElsewhere(() => others.add(data, { key: 'K' }));
  await run.performElsewhere(() => others.configure({ perKey: { concurrency: 2 } }));
  jobs.work(({ data }) => (started.push(data) === 1 ? sleep(5_000) : forever()), { concurrency: 2 });
  await add('seated');
  await run.runFor(1_000);
  await run.performElsewhere(() => others.configure({}));
  await add('next');

  await run.runFor(2_000);
  expect(started).toEqual(['seated']);
  await run.runFor(3_000);
  expect(started).toEqual(['seated', 'next']);
});

it('a new timing repeats no tick, though its producer has read the time before a freeze', async () => {
  const { run, jobs, others } = await withJobs();
  const ticks: number[] = [];
  others.work(({ schedule }) => void (schedule && ticks.push(schedule.tick.getTime())));
  await run.perform(() => jobs.setSchedule('s', { everyMs: 500 }, 'tick'));
  const producer = run.world.running('c1') as Process;
  const adding = producer.act(() => jobs.add('a', { id: 'a' }));
  await run.runUntil(() => run.textAt('/jobs/jobs/a') !== undefined, 1_000);
  run.world.freeze(producer);
  await run.runFor(2_500);
  run.world.thaw(producer);
  await run.perform(() => adding.then(() => jobs.setSchedule('s', { everyMs: 1_000 }, 'tick')));
  const before = ticks.length;
  await run.runFor(3_000);

  expect(ticks.length).toBeGreaterThan(before);
  expect(ticks).toEqual([...new Set(ticks)].sort());
});
