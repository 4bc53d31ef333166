import { expect, it } from 'vitest';
import { VirtualClock } from '../operations/virtual-clock.fixture.ts';
import type { WorkKind } from './work.ts';
import { Workload } from './workload.ts';

/** How often a drain looks at each work, if they end one at a time. */
async function looksPerWork(count: number, kindOf: (index: number) => WorkKind): Promise<number> {
  const clock = new VirtualClock();
  const workload = new Workload(clock, () => undefined);
  let looks = 0;
  const ends = Array.from({ length: count }, (_, index) =>
    workload.add({
      get kind() {
        looks++;
        return kindOf(index);
      },
      describe: () => 'work',
    }),
  );
  void workload.drain();
  for (const end of ends) {
    await clock.settle();
    expect(workload.isDraining).toBe(true);
    end();
  }
  await clock.settle();
  expect(workload.isDraining).toBe(false);
  return looks / count;
}

it.each<[string, (index: number) => WorkKind]>([
  ['jobs', () => 'job'],
  ['leaders', () => 'callback'],
  ['locks', () => 'handle'],
  ['jobs and locks', (index) => (index % 2 === 0 ? 'job' : 'handle')],
])('a drain of ten times as many %s looks at each no more often', async (_, kindOf) => {
  expect(await looksPerWork(500, kindOf)).toBeLessThan(1.2 * (await looksPerWork(50, kindOf)));
});
