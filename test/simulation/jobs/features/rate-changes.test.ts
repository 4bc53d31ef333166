/** What a rate has counted when the limits change. */
import { describe, expect, it } from 'vitest';
import type { JobLimits } from 'zookeeper-recipes-ts';
import { numbers } from '../../../support/recipes/queue.fixture.ts';
import { withLimits } from './features.fixture.ts';

type Rate = NonNullable<JobLimits['rate']>;
type Step = Rate | 'pause' | 'resume' | 'another setting' | 'new workers';

const HOUR = 3_600_000;
const HOURLY = { max: 4, perMs: 4 * HOUR, burst: 6 };
const HALVED = { ...HOURLY, max: 2 };

describe.each(['the queue', 'a key'])('the rate of %s', (whose) => {
  const limitsOf = (rate: Rate): JobLimits => (whose === 'a key' ? { perKey: { rate } } : { rate });

  /** Two workers, which have got so many jobs. */
  async function withRate(rate: Rate, jobs: number) {
    const world = await withLimits(limitsOf(rate));
    const { run, serve, addEach, ask, configure } = world;
    const newWorkers = async () => [await serve({ concurrency: 3 }), await serve({ concurrency: 3 })];
    let [stops, added, limits] = [await newWorkers(), 0, limitsOf(rate)];
    const addMore = (count: number) =>
      addEach(
        numbers(count).map(() => `${added++}`),
        'ok',
        { key: whose === 'a key' ? 'k' : undefined },
      );
    async function take(step: Step) {
      if (step === 'pause' || step === 'resume') return await ask((queue) => queue[step]());
      if (step === 'another setting') return await configure({ ...limits, concurrency: 9 });
      if (step === 'new workers') {
        for (const stop of stops) await stop();
        stops = await newWorkers();
        return;
      }
      limits = limitsOf(step);
      await configure(limits);
    }
    await addMore(jobs);
    await run.runFor(1_000);
    return { ...world, addMore, take };
  }

  it.each<[string, number, Step[], number]>([
    ['a lower max', 6, [HALVED], 0],
    ['a longer span', 6, [{ ...HOURLY, perMs: 40 * HOUR }], 0],
    ['a smaller burst', 6, [{ ...HOURLY, burst: 3 }], 0],
    ['no burst', 6, [{ max: 4, perMs: 4 * HOUR }], 0],
    ['a lower max and a larger burst', 6, [{ ...HALVED, burst: 8 }], 2],
    ['the same limit', 6, [HOURLY, { max: 1, perMs: HOUR, burst: 6 }, 'another setting', 'pause', 'resume'], 0],
    ['a lower max, and what may follow', 6, [HALVED, HALVED, 'another setting', 'pause', 'resume', 'new workers'], 0],
    ['a lower max in a pause', 6, ['pause', HALVED, 'new workers', 'resume'], 0],
    ['one lower limit after the other', 6, [HALVED, { ...HALVED, burst: 4 }, { max: 1, perMs: 9 * HOUR }], 0],
    ['a lower max', 2, [HALVED], 4],
    ['a smaller burst', 4, [{ ...HOURLY, burst: 3 }], 2],
    ['a smaller burst', 1, [{ ...HOURLY, burst: 3 }], 3],
    ['one lower limit after the other', 3, [HALVED, { ...HALVED, burst: 4 }, { ...HOURLY, max: 1, burst: 4 }], 3],
    ['a higher max', 6, [{ ...HOURLY, max: 40 }], 6],
    ['a lower max, and then a higher one', 6, [HALVED, { ...HOURLY, max: 40 }], 6],
  ])('with %s, after %d starts of a burst of 6, keeps what was saved', async (_, used, steps, saved) => {
    const { run, runs, addMore, take } = await withRate(HOURLY, used);
    expect(runs.length).toBe(used);
    for (const step of steps) await take(step);
    await addMore(10);
    await run.runFor(3_000);
    expect(runs.length - used).toBe(saved);
  });

  it('lets the next job start when it would have, and the later ones at the lower rate', async () => {
    const { run, runs, take } = await withRate({ max: 1, perMs: 4_000, burst: 3 }, 10);
    await take({ max: 1, perMs: 8_000, burst: 3 });
    await run.runFor(20_000);
    expect(runs.map(({ at }) => Math.round((at - runs[0].at) / 1_000))).toEqual([0, 0, 0, 4, 12, 20]);
  });

  it('neither gains nor loses starts when it is lowered more often than a job starts', async () => {
    const { runs, take } = await withRate({ max: 1, perMs: 1_000, burst: 3 }, 20);
    for (let step = 1; step <= 25; step++) await take({ max: 1, perMs: 1_000 + step, burst: 3 });
    expect(runs.length).toBe(3 + Math.floor((runs.at(-1).at - runs[0].at + 100) / 1_000));
    expect(runs.length).toBeGreaterThanOrEqual(8);
  });

  it('keeps the time of the next start without a burst, also if that was booked', async () => {
    const { run, runs, take } = await withRate({ max: 1, perMs: 4_000 }, 10);
    await run.runFor(2_000);
    await take({ max: 1, perMs: 5_000 });
    await run.runFor(12_000);
    expect(runs.map(({ at }) => Math.round((at - runs[0].at) / 1_000))).toEqual([0, 4, 9, 14]);
  });

  it('goes on without a burst when it is lowered more often than a job starts', async () => {
    const { run, runs, take } = await withRate({ max: 1, perMs: 2_000 }, 20);
    for (let step = 1; step <= 25; step++) await take({ max: 1, perMs: 2_000 + step }).then(() => run.runFor(500));
    const gaps = runs.slice(1).map(({ at }, index) => Math.round((at - runs[index].at) / 500) * 500);
    expect([gaps.length >= 6, new Set(gaps)]).toEqual([true, new Set([2_000])]);
  });

  it('hands out no burst when it was fast, and saves one up again', { tags: ['long'] }, async () => {
    const { run, runs, take, addMore } = await withRate({ max: 40, perMs: 1_000, burst: 30 }, 200);
    await run.runFor(1_000);
    const before = runs.length;
    await take({ max: 25, perMs: 1_000, burst: 30 });
    await run.runFor(800);
    expect(runs.length - before).toSatisfy((starts: number) => starts >= 20 && starts <= 28);
    await run.runFor(10_000);
    expect(runs.length).toBe(200);
    await addMore(30);
    await run.runFor(400);
    expect(runs.length).toBe(230);
  });

  it('can be lowered under a full quota', async () => {
    const { ask, take, fillQuota } = await withRate(HOURLY, 6);
    await fillQuota('byte');
    await take(HALVED);
    expect(await ask((queue) => queue.getLimits())).toEqual(limitsOf(HALVED));
  });
});
