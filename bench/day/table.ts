/** Judges and prints the results of the events. */
import { printTable } from '../rates.ts';
import type { DayEvent, EventName } from './events.ts';
import { type Harm, sum } from './harm.ts';
import type { Lineup } from './lineup.ts';
import type { SystemName } from './system.ts';
import type { Trial } from './trial.ts';

export interface Result {
  readonly name: EventName;
  readonly event: DayEvent;
  readonly system: SystemName;
  readonly lineup: Lineup;
  /** One for each run; none if the event has no counterpart on the system. */
  readonly trials: Trial[];
}

export const SYSTEM_TITLES: Record<SystemName, string> = {
  ours: 'ours',
  redis: 'BullMQ, redlock',
};

/** Missed ticks follow from the pause, which has its own goal. A program must expect failed calls in any case. */
const COUNTS: readonly { key: keyof Harm; title: string; isLoss: boolean }[] = [
  { key: 'lostLeaderships', title: 'lost leaderships', isLoss: true },
  { key: 'abortedLocks', title: 'aborted locks', isLoss: true },
  { key: 'repeatedJobs', title: 'repeated jobs', isLoss: true },
  { key: 'unfinishedJobs', title: 'unfinished jobs', isLoss: true },
  { key: 'repeatedTicks', title: 'repeated ticks', isLoss: true },
  { key: 'missedTicks', title: 'missed ticks', isLoss: false },
  { key: 'secondHolders', title: 'second holders', isLoss: true },
  { key: 'failedCalls', title: 'failed calls', isLoss: false },
];

/** The peers are there for comparison. */
const hasGoals = ({ system }: Result): boolean => system === 'ours';

/** Apache's servers decide their own pauses. */
const pauseGoalOf = ({ event, lineup }: Result): number | undefined =>
  lineup === 'ours' ? event.pauseMsMax : undefined;

/** The goals that any run has missed. */
export function missesOf(result: Result): string[] {
  if (!hasGoals(result)) return [];
  const { event, trials } = result;
  const pauseMsMax = pauseGoalOf(result) ?? Number.POSITIVE_INFINITY;
  const losses = COUNTS.filter(({ key, isLoss }) => (event.strandsHolder ? key === 'secondHolders' : isLoss));
  const misses = {
    losses: trials.some((trial) => losses.some(({ key }) => trial[key] > 0)),
    pause: trials.some(({ callPauseMs, watchPauseMs }) => Math.max(callPauseMs, watchPauseMs) > pauseMsMax),
    // Otherwise nothing was shown.
    takeover: trials.some(({ lostLeaderships }) => event.strandsHolder && lostLeaderships === 0),
    recovery: trials.some(({ hasRecovered }) => !hasRecovered),
    rejoin: trials.some(({ rejoinMs }) => rejoinMs === Number.POSITIVE_INFINITY),
  };
  return Object.entries(misses).flatMap(([goal, isMissed]) => (isMissed ? [goal] : []));
}

export function printResults(results: readonly Result[]): void {
  console.log('\nCounts are sums over all runs. Pauses are the longest of each run, in seconds.\n');
  const titles = ['event', 'system', ...COUNTS.map(({ title }) => title), 'pause of calls', 'of watches', 'goal', ''];
  printTable(titles, results.map(toRow));
  const notes = results.flatMap(notesOf);
  if (notes.length > 0) console.log(`\n${notes.join('\n')}`);
}

function toRow(result: Result): (string | number)[] {
  const { event, system, trials } = result;
  const names = [event.title, SYSTEM_TITLES[system]];
  if (trials.length === 0) return [...names, ...COUNTS.map(() => '–'), '–', '–', '', 'no counterpart'];
  const misses = missesOf(result);
  const pauseMsMax = pauseGoalOf(result);
  const lost = event.strandsHolder ? '0 second holders' : '0 lost';
  const verdict = [
    pauseMsMax === undefined ? lost : `${lost}, ${pauseMsMax / 1000} s`,
    misses.length === 0 ? 'met' : `missed: ${misses.join(', ')}`,
  ];
  return [
    ...names,
    ...COUNTS.map(({ key }) => sum(trials.map((trial) => trial[key]))),
    toSeconds(trials.map(({ callPauseMs }) => callPauseMs)),
    toSeconds(trials.map(({ watchPauseMs }) => watchPauseMs)),
    ...(hasGoals(result) ? verdict : ['', '']),
  ];
}

function notesOf({ event, system, trials }: Result): string[] {
  const notes = [];
  if (system === 'redis' && event.redis.kind !== 'same') notes.push(event.redis.note);
  const rejoinsMs = trials.flatMap(({ rejoinMs }) => rejoinMs ?? []);
  if (rejoinsMs.length > 0)
    notes.push(`seconds from the end of the event until the server follows: ${toSeconds(rejoinsMs)}`);
  const failures = trials.filter(({ hasRecovered }) => !hasRecovered).length;
  if (failures > 0) notes.push(`the service did not recover in ${failures} of ${trials.length} runs`);
  return notes.map((note) => `- ${event.title}, ${system === 'redis' ? 'Redis' : SYSTEM_TITLES[system]}: ${note}.`);
}

export const toSeconds = (valuesMs: readonly number[]): string =>
  valuesMs.map((ms) => (Number.isFinite(ms) ? (ms / 1000).toFixed(2) : 'never')).join('; ');
