import { expect, it } from 'vitest';
import { ticksOf } from '../work/ticks.ts';
import { nextStep } from './next-step.ts';
import type { CatchUp, ScheduleState } from './schedule-znodes.ts';

const MINUTE_MS = 60_000;

/** A schedule that ticks every ten minutes. All times are minutes. */
interface Situation {
  readonly catchUp: CatchUp;
  readonly now: number;
  readonly joinedAt?: number;
  readonly last?: number;
  readonly state?: Partial<ScheduleState> | 'none';
}

function decide({ catchUp, now, joinedAt = 0, last, state }: Situation): string {
  const timing = { everyMs: 10 * MINUTE_MS };
  const step = nextStep(
    { timing, tickAfter: ticksOf(timing), catchUp, owesCurrentPeriod: false },
    {
      lastTick: last === undefined ? undefined : last * MINUTE_MS,
      state: state === 'none' ? undefined : { schedule: 1, ...timing, catchUp, since: 0, ...state },
    },
    { now: now * MINUTE_MS, joinedAt: joinedAt * MINUTE_MS },
  );
  return `${step.kind} ${(step.kind === 'run' ? step.tick : step.until) / MINUTE_MS}`;
}

const begun = { tick: 40 * MINUTE_MS, startedAt: 0, znode: 'a' };
const finished = { tick: 20 * MINUTE_MS, startedAt: 0, durationMs: 0, by: 'a' };
const hourly = { everyMs: 60 * MINUTE_MS };

it.each<[string, Situation, string]>([
  ['a new schedule waits for its first tick', { catchUp: 'all', now: 45, joinedAt: 45, state: 'none' }, 'wait 50'],
  ['it begins at its start, not its connection', { catchUp: 'all', now: 45, joinedAt: 25, state: 'none' }, 'run 30'],
  [
    'a record without a state is continued',
    { catchUp: 'all', now: 45, joinedAt: 45, last: 10, state: 'none' },
    'run 20',
  ],
  ['a tick is due at its very time', { catchUp: 'skip', now: 20, last: 10 }, 'run 20'],
  ['a recorded tick is not due again', { catchUp: 'all', now: 20, last: 20 }, 'wait 30'],
  ['all: the oldest missed tick is first', { catchUp: 'all', now: 45, last: 10 }, 'run 20'],
  ['all: a tick before the first run is owed too', { catchUp: 'all', now: 45, joinedAt: 45 }, 'run 10'],
  ['once: only the latest missed tick runs', { catchUp: 'once', now: 45, joinedAt: 45, last: 10 }, 'run 40'],
  ['skip: a tick runs after a fail-over', { catchUp: 'skip', now: 41, last: 30 }, 'run 40'],
  ['skip: not after more than a minute', { catchUp: 'skip', now: 41.1, last: 30 }, 'wait 50'],
  ['skip: not from before the start', { catchUp: 'skip', now: 40.5, joinedAt: 40.1, last: 30 }, 'wait 50'],
  ['skip: a begun tick is retried', { catchUp: 'skip', now: 49, joinedAt: 49, last: 30, state: { begun } }, 'run 40'],
  ['a deleted record replays nothing', { catchUp: 'all', now: 45, state: { finished } }, 'wait 50'],
  ['a start in the future delays nothing', { catchUp: 'all', now: 45, state: { since: 1e12 } }, 'wait 50'],
  ['a record in the future is respected', { catchUp: 'all', now: 45, last: 100 }, 'wait 110'],
  [
    'a new timing invents no past ticks',
    { catchUp: 'all', now: 95, joinedAt: 95, last: 60, state: hourly },
    'wait 100',
  ],
  ['nor loses an owed one', { catchUp: 'all', now: 135, joinedAt: 135, last: 60, state: hourly }, 'run 120'],
])('%s', (_, situation, expected) => {
  expect(decide(situation)).toBe(expected);
});

it.each([
  [4, '0 2 * * *', 'UTC', 3, 'run 2'],
  [4, '0 4 * * *', 'Europe/Brussels', 3.5, 'run 3'],
  [4, '0 4 * * *', 'Asia/Tokyo', 3, 'run -5'],
  [23, '0 6 * * *', 'UTC', 10, 'run 6'],
  [4, '0 22 * * *', 'UTC', 3, 'wait 22'],
  [4, '0 22 * * *', 'UTC', -1, 'wait 22'],
  [4, '0 6 * * *', 'UTC', 3, 'wait 6'],
  [4, '0 * * * *', 'UTC', 2.5, 'wait 3'],
])(
  'a daily run at hour %i that becomes %s in %s at hour %d of the next day: %s',
  (old, cron, timeZone, hour, expected) => {
    const at = (hours: number) => (24 + hours) * 60 * MINUTE_MS;
    const timing = { cron, timeZone };
    for (const catchUp of ['once', 'all'] as const) {
      const step = nextStep(
        { timing, tickAfter: ticksOf(timing), catchUp, owesCurrentPeriod: false },
        { lastTick: at(old - 24), state: { schedule: 1, cron: `0 ${old} * * *`, timeZone: 'UTC', catchUp, since: 0 } },
        { now: at(hour), joinedAt: at(hour) },
      );
      expect(`${step.kind} ${(step.kind === 'run' ? step.tick : step.until) / (60 * MINUTE_MS) - 24}`).toBe(expected);
    }
  },
);
