/**
 * The times at which a schedule is due, in ms since 1970. They depend only on the timing: not on the machine's clock or
 * time zone, and not on the time from which one asks. So all instances agree on them.
 */
import { CronDate, CronPattern } from 'croner';
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';
import { checkWhole } from '../call/recipe-arguments.ts';
import { kindOf } from '../json/read-back.ts';
import { TimeZone } from './time-zone.ts';

/** A cron expression with its time zone, or a period. */
export interface Timing {
  readonly cron?: string | undefined;
  readonly timeZone?: string | undefined;
  readonly everyMs?: number | undefined;
}

/** The first tick later than `time`. */
export type TickAfter = (time: number) => number;

/** @throws InvalidArgumentError */
export function ticksOf({ cron, timeZone, everyMs }: Timing): TickAfter {
  if (everyMs === undefined) {
    if (cron !== undefined) return cronTicks(cron, timeZone);
    throw new InvalidArgumentError('options', "a schedule needs cron or everyMs, such as { cron: '0 3 * * *' }");
  }
  if (cron !== undefined) throw new InvalidArgumentError('everyMs', 'pass either cron or everyMs, not both');
  if (timeZone !== undefined) {
    throw new InvalidArgumentError('timeZone', 'periods count from midnight UTC: use cron for local times');
  }
  checkWhole('everyMs', everyMs, { min: 1, max: Number.MAX_SAFE_INTEGER });
  return (time) => (Math.floor(time / everyMs) + 1) * everyMs;
}

/** The last tick that is not later than `now`, given a `tick` that is not. It bisects, because millions may lie between. */
export function latestTick(
  tickAfter: TickAfter,
  { tick, now }: { readonly tick: number; readonly now: number },
): number {
  let latest = tick;
  let bound = now;
  while (tickAfter(latest) <= now) {
    const middle = Math.floor((latest + bound) / 2);
    const next = tickAfter(middle);
    if (next <= now) latest = next;
    else bound = middle;
  }
  return latest;
}

/** Croner only matches wall times here. Its class `Cron` reads the machine's clock in each call. */
function cronTicks(cron: string, timeZone: string | undefined): TickAfter {
  const pattern = toPattern(cron);
  const zone = new TimeZone(timeZone);
  const after = (wall: number): number =>
    new CronDate(new Date(wall), 0).increment(pattern, {}, false)?.getTime() ?? Number.POSITIVE_INFINITY;
  if (after(0) === Number.POSITIVE_INFINITY) {
    throw new InvalidArgumentError(
      'cron',
      `${JSON.stringify(cron)} names no day that exists: for a month's last day, write L`,
    );
  }
  return (time) => zone.nextInstant({ after, isFixedTime: pattern.isFixedTime }, time);
}

const FORMAT = "write minute, hour, day, month and weekday, such as '30 2 * * MON-FRI'. Seconds may come first";

function toPattern(cron: string): CronPattern {
  if (kindOf(cron) === 'Date')
    throw new InvalidArgumentError('cron', 'a schedule repeats: for one run at a date, add a job with delayMs');
  if (typeof cron !== 'string') throw new InvalidArgumentError('cron', `${nameOfKind(cron)} is no text: ${FORMAT}`);
  try {
    // `sloppyRanges` admits a step from a number, such as `5/15`.
    return new CronPattern(cron, undefined, { mode: '5-or-6-parts', fixedTimeRule: 'no-wildcard', sloppyRanges: true });
  } catch (cause) {
    const reason = (cause as Error).message.replace(/^CronPattern: |\.$/g, '');
    const problem = `${JSON.stringify(cron)} is invalid (${reason}): ${remedyFor(cron)}`;
    throw new InvalidArgumentError('cron', problem, { cause });
  }
}

function remedyFor(cron: string): string {
  if (/\bL-\d/i.test(cron))
    return "no day counts from a month's end but L: name the days, and check the tick in the work";
  if (/\/[1-9]\d/.test(cron)) return `${FORMAT}. A step stays within its field: pass everyMs for a longer one`;
  return `${FORMAT}. Names have three letters, and a range rises: for 22-2, write 22-23,0-2`;
}
