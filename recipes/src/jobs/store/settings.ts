/**
 * What all workers of an extended queue obey. Each take checks the version of this znode, so no job starts under settings
 * that were replaced.
 *
 *     layout-2/settings      {"paused":0,"limits":{"rate":{"max":100,"perMs":1000},"concurrency":20,"perKey":{…}}}
 *
 * `paused` is 0 or 1, so a full quota refuses neither. Without data the queue is active, and has no limits.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { checkOptionsStrictly, optionNames } from 'zookeeper-client-ts/internal';
import { checkWhole } from '../../call/recipe-arguments.ts';

/**
 * At most `max` starts in `perMs`. They are spaced evenly, so an idle queue saves up none.
 * @inline
 */
export interface Rate {
  /** 1 to 1,000,000. */
  readonly max: number;
  /** 1 ms to 31 days. */
  readonly perMs: number;
}

/** @inline */
export interface KeyLimits {
  /** How many jobs of one key run at once: 1 by default, 256 at most. They still start in their order. */
  readonly concurrency?: number | undefined;
  /** How often the jobs of one key start. */
  readonly rate?: Rate | undefined;
  /** Keys take turns: a job counts as new when the one before it lets go of the key. Priorities still come first. */
  readonly fair?: boolean | undefined;
}

/** The limits of a queue, for all its workers together. */
export interface JobLimits {
  /** How often jobs start. Each attempt counts. */
  readonly rate?: Rate | undefined;
  /** How many jobs run at once: 1 to 100,000. */
  readonly concurrency?: number | undefined;
  /** For the jobs that have a `key`. */
  readonly perKey?: KeyLimits | undefined;
}

export interface Settings {
  readonly isPaused: boolean;
  readonly limits: JobLimits;
}

export const NO_LIMITS: JobLimits = {};
const PER_MS_MAX = 31 * 86_400_000;
const LIMITS_OPTIONS = optionNames<keyof JobLimits>({ rate: true, concurrency: true, perKey: true });
const KEY_OPTIONS = optionNames<keyof KeyLimits>({ concurrency: true, rate: true, fair: 'flag' });
const RATE_OPTIONS = optionNames<keyof Rate>({ max: true, perMs: true });

/** The time between two starts. 0 without a rate. */
export const intervalMsOf = (rate: Rate | undefined): number => (rate === undefined ? 0 : rate.perMs / rate.max);

/**
 * A copy that has only what was set. What is left out is lifted, so a misspelt limit must not pass with a warning.
 * @throws InvalidArgumentError
 */
export function checkLimits(limits: JobLimits): JobLimits {
  checkOptionsStrictly('configure(limits)', limits, LIMITS_OPTIONS);
  const { rate, perKey } = limits;
  if (perKey !== undefined) checkOptionsStrictly('perKey', perKey, KEY_OPTIONS);
  if (rate !== undefined) checkOptionsStrictly('rate', rate, RATE_OPTIONS);
  if (perKey?.rate !== undefined) checkOptionsStrictly('perKey.rate', perKey.rate, RATE_OPTIONS);
  return toLimits(limits);
}

function toLimits({ rate, concurrency, perKey }: JobLimits): JobLimits {
  const ofKey = withoutUnset({
    concurrency: toConcurrency('perKey.concurrency', perKey?.concurrency, 256),
    rate: toRate('perKey.rate', perKey?.rate),
    fair: perKey?.fair ? true : undefined,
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
  const { max, perMs } = rate;
  checkWhole(`${argument}.max`, max, { min: 1, max: 1_000_000 });
  checkWhole(`${argument}.perMs`, perMs, { min: 1, max: PER_MS_MAX });
  return { max, perMs };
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

/** Undefined if somebody else has written the text. No job may run then, because its limits are unknown. */
export function decodeSettings(text: string): Settings | undefined {
  try {
    const { paused, limits = NO_LIMITS } = text === '' ? { paused: 0 } : JSON.parse(text);
    return paused === 0 || paused === 1 ? { isPaused: paused === 1, limits: toLimits(limits) } : undefined;
  } catch {
    return undefined;
  }
}

/** The text after a change. It keeps the fields of later versions. */
export function changeSettings(text: string, { isPaused, limits }: Partial<Settings>): string {
  const stored = text === '' || decodeSettings(text) === undefined ? { paused: 0 } : JSON.parse(text);
  return JSON.stringify({ ...stored, paused: Number(isPaused ?? stored.paused), limits: limits ?? stored.limits });
}
