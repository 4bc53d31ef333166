/** Which jobs keep their id from being added again. */
import { describe, expect, it } from 'vitest';
import type { JobOptions } from 'zookeeper-recipes-ts';
import { NO_JOBS } from '../jobs.fixture.ts';
import { type Features, withFeatures } from './features.fixture.ts';

const cancel = ({ ask }: Features) => ask((queue) => queue.cancel('a'));

/** What becomes of the running job `a`, and the outcomes of an add: by default, with `ignore`, and with `join`. */
const FATES: [string, (world: Features) => Promise<unknown>, string][] = [
  ['runs', async () => undefined, 'ignored ignored ignored'],
  ['is done', ({ finish }) => finish('a'), 'ignored ignored added'],
  ['has failed', ({ fail }) => fail('a'), 'added ignored added'],
  ['was cancelled', (world) => cancel(world).then(() => world.finish('a')), 'added ignored added'],
  ['was cancelled, and still runs', cancel, 'added ignored added'],
];

async function withRunning(options: JobOptions = {}) {
  const world = await withFeatures();
  await world.serve({ concurrency: 3 });
  return { ...world, first: await world.add('a', 'hold', { attempts: 1, ...options }) };
}

it.each(FATES)('an add of the id of a job that %s goes by ifKnown', async (_, fate, expected) => {
  const outcomes = [];
  for (const ifKnown of [undefined, 'ignore', 'join'] as const) {
    const world = await withRunning();
    await fate(world);
    outcomes.push((await world.add('a', 'new', { ifKnown })).outcome);
  }
  expect(outcomes.join(' ')).toBe(expected);
});

describe.each(FATES.slice(2))('the id of a job that %s', (_, fate) => {
  const WAYS: Record<string, (world: Features, key: string | undefined) => Promise<unknown>> = {
    add: ({ add }, key) => add('a', 'new', { key }),
    'addBulk, twice': ({ addEach }, key) => addEach(['a', 'a'], 'new', { key }),
    'two adders at once': ({ run, jobs, add }, key) => {
      void run.world.running('c1')?.act(() => jobs.add('new', { id: 'a', key }));
      return add('a', 'new', { key });
    },
    'a follow-up': async ({ add, inRun, jobs, finish }, key) => {
      await add('b', 'hold');
      await inRun('b', ({ job }) => job.followUp(jobs, 'new', { id: 'a', key }));
      await finish('b');
    },
  };

  it.each(Object.keys(WAYS).flatMap((way) => [undefined, 'k'].map((key) => [way, key] as const)))(
    'gets one new job by %s, with the key %s, and each caller its own result',
    async (way, key) => {
      const world = await withRunning({ key });
      const { ask, first, runs, inRun, counts } = world;
      await fate(world);
      await WAYS[way]?.(world, key);
      await inRun('a', () => runs[0]?.finish('late'));
      expect(runs.filter(({ id }) => id === 'a').map(({ job }) => job.data)).toEqual(['hold', 'new']);
      expect(await ask(() => first.result().catch(({ name }) => name))).toBe('JobFailedError');
      expect(await ask((queue) => queue.result('a'))).toBe('new');
      expect({ ...(await counts()), done: 0 }).toEqual(NO_JOBS);
    },
  );
});

it('a cancel and an add in one transaction leave each caller its own result', async () => {
  const { ask, add, serve } = await withFeatures();
  const first = await add('a', 'old');
  const [, second] = await ask((queue) => Promise.all([queue.cancel('a'), queue.add('new', { id: 'a' })]));
  await serve();
  const results = await ask(() => Promise.allSettled([first.result(), second.result()]));
  expect(results).toMatchObject([{ reason: { name: 'JobFailedError' } }, { value: 'new' }]);
});

it('an add whose reply is lost does not add again a job that has failed meanwhile', async () => {
  const { run, jobs, serveElsewhere, started } = await withFeatures();
  await serveElsewhere({ attempts: 1 });
  await run.perform(() => jobs.add('ok', { id: 'warm' }));
  run.world.network.block('s1', 'c1');
  const { adding } = await run.perform(() => ({ adding: jobs.add('fail', { id: 'a' }) }));
  await run.runUntil(() => !run.client.connected, 60_000);
  run.world.network.unblock('s1', 'c1');
  expect((await run.perform(() => adding)).outcome).toBe('added');
  await run.runFor(1_000);
  expect(started()).toEqual(['warm', 'a']);
});
