import { expect, it } from 'vitest';
import type { JobInfo, JobLimits } from 'zookeeper-recipes-ts';
import { factsOf, troublesOfQueue } from './queue.ts';

const HOUR = 3_600_000;
const DUE: JobInfo<unknown> = {
  ...{ id: 'a', state: 'waiting', data: 1, priority: 0, key: 'k', attempts: 0, crashes: 0 },
  ...{ addedAt: new Date(0), dueAt: new Date(0), finishedAt: undefined },
  ...{ worker: undefined, error: undefined, result: undefined },
};

/** Of a queue without workers that counts one waiting job. */
async function levelsAt(now: number, limits: JobLimits, waiting = [DUE]) {
  const queue = {
    counts: async () => ({ waiting: 1, delayed: 0, dependent: 0, running: 0, failed: 0, done: 0 }),
    isPaused: async () => false,
    getWorkers: async () => [],
    getLimits: async () => limits,
    getJobs: async () => waiting,
  };
  return troublesOfQueue(await factsOf(queue, new AbortController().signal), now).map(({ level }) => level);
}

it('the time that a job waits for a rate does not count as time without workers', async () => {
  const rate = { max: 24, perMs: 24 * HOUR, burst: 5 };
  expect(await levelsAt(HOUR / 2, {})).toEqual(['error']);
  for (const limits of [{ rate }, { perKey: { rate, ordered: false } }]) {
    expect(await levelsAt(HOUR / 2, limits)).toEqual(['hint']);
    expect(await levelsAt(2 * HOUR, limits)).toEqual(['error']);
  }
});

it('a job that is counted as waiting, but is not listed or not due, needs no worker', async () => {
  expect(await levelsAt(HOUR, {}, [])).toEqual([]);
  expect(await levelsAt(-HOUR, {})).toEqual([]);
});

it('a job behind its key needs a worker only when its inputs are done', async () => {
  expect(await levelsAt(HOUR, {}, [{ ...DUE, waitsFor: [{ queue: '/pages', id: 'b' }] }])).toEqual([]);
  expect(await levelsAt(HOUR, {}, [{ ...DUE, waitsFor: [] }])).toEqual(['error']);
});
