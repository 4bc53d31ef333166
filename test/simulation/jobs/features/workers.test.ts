import { expect, it } from 'vitest';
import { withFeatures } from './features.fixture.ts';

it('getWorkers lists the workers of other clients, the oldest first, with the jobs that each runs', async () => {
  const { serve, addEach, ask, finish, jobs, run } = await withFeatures();
  const workers = () => ask((queue) => queue.getWorkers());
  expect(await workers()).toEqual([]);
  await serve({ concurrency: 2 });
  await addEach(['a', 'b'], 'hold');
  await serve({ concurrency: 1 });
  const [first, second] = await workers();
  const job = await ask((queue) => queue.getJob('a'));
  expect([first, second]).toMatchObject([{ name: job?.worker, running: 2 }, { running: 0 }]);
  expect(first.id).not.toBe(second.id);
  expect(Number(first.startedAt)).toBeLessThanOrEqual(Number(job?.startedAt));
  await finish('a');
  expect((await workers()).map(({ running }) => running)).toEqual([1, 0]);
  await finish('b');
  await run.perform(() => jobs.close());
  expect(await workers()).toEqual([]);
});
