/**
 * What all workers of an extended queue obey. Each take checks the version of this znode, so no job starts under settings
 * that were replaced.
 *
 *     layout-2/settings      {"paused":0,"limits":{"rate":{"max":100,"perMs":1000},"concurrency":20,"perKey":{…}}}
 *
 * `paused` is one digit, so a full quota refuses no change of it: 0 or 1, or 2 or 3 beside a `burst` or `ordered`.
 * Without data the queue is active, and has no limits.
 *
 * A call that lowers the queue's rate adds `"former":{"rate":{…},"nextAt":…}`: see `start-times.ts`.
 *
 * A queue of layout 3 has `"layout":3`, by which its running workers learn of that.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { checkOptions, optionNames } from 'zookeeper-client-ts/internal';
import { checkWhole } from '../../call/recipe-arguments.ts';

/**
 * `max` starts in `perMs`, spaced evenly.
 * @inline
 */
export interface Rate {
  /** 1 to 1,000,000. */
  readonly max: number;
  /** 1 ms to 31 days. */
  readonly perMs: number;
  /**
   * So many jobs may start at once, if their starts were saved up in a quiet time: 1 by default, 1,000,000 at most. One span
   * of `perMs` can then have `max + burst` starts.
   */
  readonly burst?: number | undefined;
}

/** @inline */
export interface KeyLimits {
  /** How many jobs of one key run at once: 1 by default, 256 at most. They still start in their order. */
  readonly concurrency?: number | undefined;
  /** How often the jobs of one key start. */
  readonly rate?: Rate | undefined;
  /** Keys take turns: a job counts as new when the one before it lets go of the key. Priorities still come first. */
  readonly fair?: boolean | undefined;
  /**
   * `false` suits keys that are tenants: a job that is delayed, or pauses between attempts, takes no place and holds up no
   * other job. It goes behind the other jobs of its key when it is due.
   *
   * Delayed jobs from before you set it show as `waiting` until the earlier jobs of their key have ended. Once it was set, a
   * worker needs one more read for each job without a key, even after you remove it.
   */
  readonly ordered?: boolean | undefined;
}

/** The limits of a queue, for all its workers together. */
export interface JobLimits {
  /**
   * How often jobs start. Each attempt counts. These cases differ from an even pace:
   * - A worker that wakes from a freeze or an outage starts the jobs that it had taken: at most its `concurrency`, and under
   *   `perKey.rate` one for each key.
   * - After you raise the rate or the burst, a whole new burst may start at once.
   * - Lowering either starts no extra jobs, unless a hard quota is full, or the servers' clock is set back. In a very busy
   *   queue, it may drop the unused part of the burst.
   * - Workers reserve their start times up to five seconds ahead. When one stops, nobody else uses its times. So in a
   *   deployment, up to five seconds may pass without a start.
   * - A burst may be slower or smaller if several workers share it. Up to 20 a second, they take its jobs one after the other,
   *   with two round trips for each worker. At higher rates, each reserves a part, and may leave some of it unused.
   */
  readonly rate?: Rate | undefined;
  /** How many jobs run at once: 1 to 100,000. */
  readonly concurrency?: number | undefined;
  /** For the jobs that have a `key`. */
  readonly perKey?: KeyLimits | undefined;
}

/** What a rate has counted. */
export interface Counted {
  readonly rate: Rate;
  /** The time of the next start, by the servers' clock. A burst may come before it. */
  readonly nextAt: number;
}

export interface Settings {
  readonly isPaused: boolean;
  readonly limits: JobLimits;
  /** What the queue's rate had counted before it was lowered. */
  readonly former?: Counted | undefined;
  readonly layout?: 3 | undefined;
}

export const NO_LIMITS: JobLimits = {};
const PER_MS_MAX = 31 * 86_400_000;
const LIMITS_OPTIONS = optionNames<keyof JobLimits>({ rate: true, concurrency: true, perKey: true });
const KEY_OPTIONS = optionNames<keyof KeyLimits>({ concurrency: true, rate: true, fair: 'flag', ordered: 'flag' });
const RATE_OPTIONS = optionNames<keyof Rate>({ max: true, perMs: true, burst: true });

export const hasTenants = ({ perKey }: JobLimits): boolean => perKey?.ordered === false;

/** The time between two starts. 0 without a rate. */
export const intervalMsOf = (rate: Rate | undefined): number => (rate === undefined ? 0 : rate.perMs / rate.max);

/** How long before its time a start may happen. */
export const burstMsOf = (rate: Rate | undefined): number => ((rate?.burst ?? 1) - 1) * intervalMsOf(rate);

/** The names of what is set, as a program writes them. */
function namesOf({ rate, concurrency, perKey = {} }: JobLimits): string[] {
  const ofKey = { ...perKey, 'rate.burst': perKey.rate?.burst };
  const set = (fields: object) => Object.keys(withoutUnset(fields) ?? {});
  return [...set({ rate, 'rate.burst': rate?.burst, concurrency }), ...set(ofKey).map((name) => `perKey.${name}`)];
}

export const liftedNames = (before: JobLimits, after: JobLimits): string[] =>
  namesOf(before).filter((name) => !namesOf(after).includes(name));

/**
 * A copy that has only what was set. What is left out is lifted.
 * @throws InvalidArgumentError
 */
export function checkLimits(limits: JobLimits): JobLimits {
  checkOptions('configure(limits)', limits, LIMITS_OPTIONS);
  const { rate, perKey } = limits;
  if (perKey !== undefined) checkOptions('perKey', perKey, KEY_OPTIONS);
  if (rate !== undefined) checkOptions('rate', rate, RATE_OPTIONS);
  if (perKey?.rate !== undefined) checkOptions('perKey.rate', perKey.rate, RATE_OPTIONS);
  return toLimits(limits);
}

function toLimits({ rate, concurrency, perKey }: JobLimits): JobLimits {
  const ofKey = withoutUnset({
    concurrency: toConcurrency('perKey.concurrency', perKey?.concurrency, 256),
    rate: toRate('perKey.rate', perKey?.rate),
    fair: perKey?.fair ? true : undefined,
    ordered: (perKey?.ordered ?? true) ? undefined : false,
  });
  const isUnlimited = concurrency === Number.POSITIVE_INFINITY;
  const all = {
    rate: toRate('rate', rate),
    concurrency: isUnlimited ? undefined : toConcurrency('concurrency', concurrency, 100_000),
    perKey: ofKey,
  };
  return withoutUnset(all) ?? NO_LIMITS;
}

function toRate(argument: string, rate: Rate | undefined): Rate | undefined {
  if (rate === undefined) return undefined;
  const { max, perMs, burst = 1 } = rate;
  checkWhole(`${argument}.max`, max, { min: 1, max: 1_000_000 });
  checkWhole(`${argument}.perMs`, perMs, { min: 1, max: PER_MS_MAX });
  checkWhole(`${argument}.burst`, burst, { min: 1, max: 1_000_000 });
  return burst === 1 ? { max, perMs } : { max, perMs, burst };
}

function toConcurrency(argument: string, value: number | undefined, max: number): number | undefined {
  if (value === 0) throw new InvalidArgumentError(argument, 'with 0 no job could run: to stop the queue, call pause()');
  if (value !== undefined) checkWhole(argument, value, { min: 1, max });
  return value;
}

function withoutUnset<Fields extends object>(fields: Fields): Partial<Fields> | undefined {
  const set = Object.entries(fields).filter(([, value]) => value !== undefined);
  return set.length === 0 ? undefined : (Object.fromEntries(set) as Partial<Fields>);
}

/** For a stored rate that only tells what was counted. Undefined if it is none. */
export function decodeRate(stored: unknown): Rate | undefined {
  try {
    return toRate('rate', stored as Rate | undefined);
  } catch {
    return undefined;
  }
}

/** Undefined if somebody else has written the text. No job may run then, because its limits are unknown. */
export function decodeSettings(text: string): Settings | undefined {
  try {
    const { paused, limits = NO_LIMITS, former, layout } = text === '' ? { paused: 0 } : JSON.parse(text);
    if (![0, 1, 2, 3].includes(paused)) return undefined;
    const rate = Number.isFinite(former?.nextAt) ? decodeRate(former.rate) : undefined;
    return {
      isPaused: paused % 2 === 1,
      limits: toLimits(limits),
      former: rate && { rate, nextAt: former.nextAt },
      layout,
    };
  } catch {
    return undefined;
  }
}

/** The text after a change. It keeps the fields of later versions. */
export function changeSettings(text: string, { isPaused, limits, ...rest }: Partial<Settings>): string {
  const before = decodeSettings(text);
  const stored = text === '' || before === undefined ? { paused: 0 } : JSON.parse(text);
  const isMarked = namesOf(limits ?? before?.limits ?? NO_LIMITS).some((name) => /burst|ordered/.test(name));
  const paused = Number(isPaused ?? before?.isPaused ?? false) + (isMarked ? 2 : 0);
  return JSON.stringify({ ...stored, paused, limits: limits ?? stored.limits, ...rest });
}
