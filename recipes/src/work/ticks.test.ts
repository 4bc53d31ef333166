import { Cron } from 'croner';
import { describe, expect, it, vi } from 'vitest';
import { latestTick, type Timing, ticksOf } from './ticks.ts';

const HOUR_MS = 3_600_000;

/** The next ticks, as month, day and time in UTC. */
function ticks(timing: Timing, from: string, count: number): string {
  const tickAfter = ticksOf(timing);
  let time = Date.parse(`${from}Z`);
  const next = () => {
    time = tickAfter(time);
    return new Date(time).toISOString().slice(5, 16);
  };
  return Array.from({ length: count }, next).join(' ');
}

describe('the ticks of a cron expression', () => {
  // Berlin skips 02:00 to 03:00 on 29 March 2026, and repeats it on 25 October. Both changes are at 01:00 UTC.
  it.each([
    ['a skipped time runs at the change', '30 2 * * *', '2026-03-27T12:00', '03-28T01:30 03-29T01:00 03-30T00:30'],
    ['skipped times share one tick', '0,30 2,3 * * *', '2026-03-28T12:00', '03-29T01:00 03-29T01:30 03-30T00:00'],
    ['a repeated time runs once', '30 2 * * *', '2026-10-23T12:00', '10-24T00:30 10-25T00:30 10-26T01:30'],
    ['also when asked in the repeated hour', '30 2 * * *', '2026-10-25T01:10', '10-26T01:30'],
    ['also in a list of times', '30 2,14 * * *', '2026-10-25T00:00', '10-25T00:30 10-25T13:30'],
    ['an interval has no gap in spring', '*/30 * * * *', '2026-03-29T00:10', '03-29T00:30 03-29T01:00 03-29T01:30'],
    ['nor in autumn', '*/30 * * * *', '2026-10-25T00:10', '10-25T00:30 10-25T01:00 10-25T01:30 10-25T02:00'],
    ['an interval in the skipped hour is left out', '*/30 2 * * *', '2026-03-28T12:00', '03-30T00:00'],
    ['a change on a far day counts', '30 2 25 10 *', '2025-10-26T00:00', '10-25T00:30'],
  ])('in Berlin: %s', (_, cron, from, expected) => {
    expect(ticks({ cron, timeZone: 'Europe/Berlin' }, from, expected.split(' ').length)).toBe(expected);
  });

  it.each([
    ['America/Santiago', 'skips midnight', '0 0 * * *', '2025-09-05T12:00', '09-06T04:00 09-07T04:00 09-08T03:00'],
    ['Australia/Lord_Howe', 'skips half an hour', '15 2 * * *', '2026-10-03T12:00', '10-03T15:30 10-04T15:15'],
    ['Pacific/Apia', 'skipped a day', '0 12 * * *', '2011-12-29T12:00', '12-29T22:00 12-30T10:00 12-30T22:00'],
    ['Asia/Kathmandu', 'is 5:45 ahead', '@daily', '2026-01-01T00:00', '01-01T18:15'],
    ['UTC', 'has leap years', '0 0 L 2 *', '2027-01-01T00:00', '02-28T00:00 02-29T00:00'],
    ['UTC', 'takes day or weekday', '0 0 1 * MON', '2026-01-25T00:00', '01-26T00:00 02-01T00:00 02-02T00:00'],
  ])('%s %s', (timeZone, _, cron, from, expected) => {
    expect(ticks({ cron, timeZone }, from, expected.split(' ').length)).toBe(expected);
  });

  it.each([
    ['America/New_York', '2026-03-08T07:00Z'],
    ['America/New_York', '2026-11-01T06:00Z'],
    ['Australia/Lord_Howe', '2026-04-04T15:00Z'],
  ])("agree with croner's own time zones around the change in %s at %s", (timeZone, change) => {
    for (const cron of ['30 1 * * *', '0 2 * * *', '15,45 1-3 * * *', '*/20 * * * *', '0 */2 * * *']) {
      const tickAfter = ticksOf({ cron, timeZone });
      const oracle = new Cron(cron, { timezone: timeZone, fixedTimeRule: 'no-wildcard' });
      for (const shift of [-2 * HOUR_MS, -HOUR_MS / 2, -1, 0, 1, HOUR_MS / 3, HOUR_MS]) {
        const time = Date.parse(change) + shift;
        expect(new Date(tickAfter(time)), `${cron} ${shift}`).toEqual(oracle.nextRun(new Date(time)));
      }
    }
  });

  it.each([
    ['0 9 * * Monday-Friday', 'Names have three letters'],
    ['0 9 * January,September Sunday', 'Names have three letters'],
    ['0 22-2 * * *', 'a range rises'],
    ['0 21-3/2 * * *', 'a range rises'],
    ['0 9 * * fri-mon', 'a range rises'],
    ['@minutely', 'write minute, hour, day, month and weekday'],
    ['@weekdays', 'write minute, hour, day, month and weekday'],
    ['*/90 * * * *', 'pass everyMs'],
    ['0 9 L-3 * *', 'check the tick in the work'],
    [new Date(0), 'add a job with delayMs'],
  ])('are refused for %s, which we lack, with what to do', (cron, remedy) => {
    expect(() => ticksOf({ cron })).toThrow(remedy);
  });

  it("do not depend on the machine's time zone", () => {
    vi.stubEnv('TZ', 'America/New_York');
    try {
      expect(ticks({ cron: '30 2 * * *', timeZone: 'UTC' }, '2026-03-08T00:00', 1)).toBe('03-08T02:30');
    } finally {
      vi.unstubAllEnvs();
    }
  });
});

it('the ticks of a period count from 1970', () => {
  expect(ticks({ everyMs: 6 * HOUR_MS }, '2026-01-01T06:00', 2)).toBe('01-01T12:00 01-01T18:00');
});

it.each([
  [{ everyMs: 1 }, '2026-06-03T12:00:00.500Z'],
  [{ cron: '* * * * * *', timeZone: 'UTC' }, '2026-06-03T12:00:00.000Z'],
  [{ cron: '* * 1 1 *', timeZone: 'UTC' }, '2026-01-01T23:59:00.000Z'],
])('the latest tick of %j is found among many years of them in a few steps', (timing, expected) => {
  const tickAfter = vi.fn(ticksOf(timing));
  const latest = latestTick(tickAfter, { tick: tickAfter(0), now: Date.parse('2026-06-03T12:00:00.500Z') });
  expect(new Date(latest).toISOString()).toBe(expected);
  expect(tickAfter.mock.calls.length).toBeLessThan(100);
});

it.each([
  ['5/15 * * * *', '5-59/15 * * * *'],
  ['0/20 0/5 2/4 * * ?', '*/20 */5 2-23/4 * * *'],
  ['0 0 3/10 2/3 *', '0 0 3-31/10 2-12/3 *'],
  ['0 0 * * MON/2', '0 0 * * 1,3,5'],
  ['1,20/30 * * * *', '1,20,50 * * * *'],
])('%s steps from its number, like %s', (cron, spelledOut) => {
  const firstTicks = (expression: string) => {
    const tickAfter = ticksOf({ cron: expression, timeZone: 'UTC' });
    let time = 0;
    return Array.from({ length: 40 }, () => (time = tickAfter(time)));
  };
  expect(firstTicks(cron)).toEqual(firstTicks(spelledOut));
});
