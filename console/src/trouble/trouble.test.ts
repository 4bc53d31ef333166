import { expect, it } from 'vitest';
import type { Trouble } from '../api.ts';
import { type LockFacts, troublesOfLock } from './lock.ts';
import { type JobSample, type QueueFacts, troublesOfQueue } from './queue.ts';
import { type ScheduleFacts, troublesOfSchedule } from './schedule.ts';
import { troublesOfShards } from './shards.ts';

const [SECOND, MINUTE, HOUR] = [1000, 60_000, 3_600_000];
/** So a time is the negative of its age. */
const NOW = 0;
const NO_WORKERS = { workers: [] };

const queue = (
  counts: Partial<QueueFacts['counts']>,
  sample: Partial<JobSample> = {},
  more: Partial<QueueFacts> = {},
) =>
  troublesOfQueue(
    {
      counts: { waiting: 0, delayed: 0, dependent: 0, running: 0, failed: 0, done: 0, ...counts },
      isPaused: false,
      workers: [{ id: 'w', name: 'web-1:7', startedAt: -HOUR, running: 0 }],
      sample: {
        ...{ running: [], durationsMs: [], cancelled: 0, lastFailedAt: undefined, stalledSince: -HOUR },
        validity: { key: '', until: 0 },
        ...sample,
      },
      ...more,
    },
    NOW,
  );
const job = (ageMs: number, durationsMs: number[]) =>
  queue({ running: 1 }, { running: [{ id: 'a', startedAt: -ageMs }], durationsMs });

const schedule = (facts: Partial<ScheduleFacts>) =>
  troublesOfSchedule(
    {
      ...{ cron: undefined, timeZone: undefined, everyMs: HOUR, catchUp: 'once', hasLeader: true, isPaused: false },
      ...{ lastRun: undefined, nextRunAt: MINUTE, runningSince: undefined, error: undefined, retry: undefined },
      runs: [],
      ...facts,
    },
    NOW,
  );
type Run = ScheduleFacts['runs'][number];
const runs = (outcomes: Run['outcome'][], durationMs = SECOND): Run[] =>
  outcomes.map((outcome) => ({
    ...{ outcome, durationMs, tick: -MINUTE, attempt: 1, startedAt: -MINUTE },
    ...{ by: 'web-1', error: undefined, isManual: false },
  }));
const done = (durationMs: number) => runs(['done', 'done', 'done'], durationMs);
const error = { message: 'no database', at: -5 * SECOND };

const lock = (facts: Partial<LockFacts>) =>
  troublesOfLock({ holder: 'web-1', waiting: 2, awaitedSince: -HOUR, heldSince: -HOUR, ...facts }, NOW);

/** Each case has one row at least, or the types fail. */
const TROUBLES: Record<Trouble['code'], [Trouble[], level: Trouble['level'], text: string][]> = {
  'no-workers': [
    [queue({ waiting: 3 }, {}, NO_WORKERS), 'error', 'Three jobs wait, and no worker is up.'],
    [queue({ running: 1 }, {}, NO_WORKERS), 'error', 'One job waits, and no worker is up.'],
  ],
  'failed-jobs': [
    [queue({ failed: 1 }, { lastFailedAt: -SECOND }, { isPaused: true }), 'warning', 'One job failed 1 s ago.'],
    [queue({ failed: 3 }, { cancelled: 1, lastFailedAt: -SECOND }), 'warning', 'Two jobs failed, the latest 1 s ago.'],
  ],
  'long-job': [
    [
      job(61 * SECOND, [5, 20, 9]),
      'warning',
      '“a” has been running for 1 min 1 s. The latest jobs took at most 20 ms.',
    ],
    [job(7 * HOUR, []), 'warning', 'The job “a” has been running for 7 h 0 min.'],
  ],
  'no-instances': [[schedule({ hasLeader: false, nextRunAt: -HOUR }), 'error', 'No instance is up']],
  'failing-schedule': [
    [schedule({ error, runs: runs(['failed', 'interrupted', 'failed', 'done']) }), 'error', 'two attempts went wrong'],
    [schedule({ error }), 'error', 'Failed 5 s ago: no database'],
    [schedule({ error, nextRunAt: -HOUR, retry: { attempt: 9, at: MINUTE } }), 'error', 'no database'],
    [schedule({ runs: runs(['crashed', 'crashed']), runningSince: NOW }), 'error', 'its instance has crashed'],
  ],
  'late-schedule': [[schedule({ nextRunAt: -2 * MINUTE }), 'error', 'A run was due 2 min 0 s ago']],
  'long-run': [
    [schedule({ runningSince: -2 * MINUTE, runs: done(SECOND), isPaused: true }), 'warning', 'took at most 1 s'],
    [schedule({ runningSince: -HOUR, nextRunAt: -2 * MINUTE }), 'warning', 'It holds up the next one.'],
  ],
  'long-lock': [[lock({ heldSince: -6 * MINUTE }), 'warning', 'Two processes wait behind web-1']],
  'unowned-keys': [[troublesOfShards({ instances: 1, unowned: 2 }), 'hint', 'Two keys have no owner.']],
};

it.each(Object.entries(TROUBLES))('%s is found, and nothing beside it', (code, rows) => {
  for (const [found, level, text] of rows)
    expect(found).toMatchObject([{ code, level, text: expect.stringContaining(text) }]);
});

it.each<[string, Trouble[]]>([
  ['an empty queue without workers', queue({ done: 5 }, {}, NO_WORKERS)],
  ['a queue with only delayed jobs', queue({ delayed: 5 }, {}, NO_WORKERS)],
  ['a paused queue', queue({ waiting: 5 }, {}, { ...NO_WORKERS, isPaused: true })],
  ['a backlog with a worker', queue({ waiting: 1e6 })],
  ['a cancelled job', queue({ failed: 1 }, { cancelled: 1 })],
  ['a job of an hour among its like', job(2 * HOUR, [SECOND, HOUR, SECOND])],
  ['the first job of an hour', job(HOUR, [SECOND])],
  ['a job of half a minute among quick ones', job(30 * SECOND, [1, 1, 1])],
  ['a schedule that waits for its time', schedule({ runs: done(SECOND) })],
  ['a paused schedule', schedule({ isPaused: true, hasLeader: false, nextRunAt: undefined, error })],
  ['a schedule that has recovered', schedule({ runs: runs(['done', 'failed', 'failed']) })],
  ['a run that a deployment has interrupted', schedule({ runs: runs(['interrupted', 'done']) })],
  ['a fail-over of a run', schedule({ runs: runs(['crashed', 'done']), runningSince: NOW })],
  ['a schedule by a clock that is a little ahead', schedule({ nextRunAt: -30 * SECOND })],
  ['a run that is as slow as ever', schedule({ runningSince: -HOUR, nextRunAt: -MINUTE * 50, runs: done(HOUR) })],
  ["the leader's report of such a run", schedule({ runningSince: -HOUR, runs: done(HOUR), error })],
  ['that report after a deployment', schedule({ runningSince: NOW, runs: runs(['interrupted', 'done']), error })],
  ['a first run that catches up', schedule({ runningSince: -SECOND, nextRunAt: -HOUR })],
  ['a lock that nobody waits for', lock({ waiting: 0, awaitedSince: undefined })],
  ['a lock with a new waiter', lock({ awaitedSince: -MINUTE })],
  ['a long line that moves', lock({ heldSince: -SECOND })],
  ['shards whose keys all have owners', troublesOfShards({ instances: 2, unowned: 0 })],
])('%s is no trouble', (_, found) => {
  expect(found).toEqual([]);
});

it.each<[string, Trouble[]]>([
  ['a queue whose worker has just left', queue({ waiting: 5 }, { stalledSince: -3 * SECOND }, NO_WORKERS)],
  ['a schedule without instances that has missed nothing', schedule({ hasLeader: false })],
  ['shards without instances', troublesOfShards({ instances: 0, unowned: 0 })],
])('%s is only a hint, until it lasts', (_, found) => {
  expect(found).toMatchObject([{ level: 'hint', graceMs: 10 * SECOND }]);
});
