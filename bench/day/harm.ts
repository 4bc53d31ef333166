/** Counts what an event has cost, from the journals of all instances. */
import type { Entry, Journal, Run, WorkKind } from './journal.ts';
import { TICK_MS } from './service.ts';

/** From the start of the event until some time after the service has recovered. */
export interface Window {
  readonly from: number;
  readonly to: number;
}

export interface Harm {
  readonly lostLeaderships: number;
  readonly abortedLocks: number;
  readonly repeatedJobs: number;
  /** Added, but not done soon after the service has finished. */
  readonly unfinishedJobs: number;
  readonly repeatedTicks: number;
  /** Both systems skip the ticks that fall into a pause. */
  readonly missedTicks: number;
  /** Runs that began while another one had the same leadership, lock, job or tick. */
  readonly secondHolders: number;
  readonly failedCalls: number;
  /** The longest time in which one instance had no call answered. */
  readonly callPauseMs: number;
  /** The longest time in which one instance saw no change, although all instances write. */
  readonly watchPauseMs: number;
}

/** @param backlog the jobs that the servers still have */
export function countHarm(journals: readonly Journal[], window: Window, backlog: number): Harm {
  const runs = journals.flatMap((journal) => journal.runs).sort((a, b) => a.startedAt - b.startedAt);
  const ofKind = (kind: WorkKind) => runs.filter((run) => run.kind === kind);
  const doneJobs = new Set(ofKind('job').flatMap(({ name, end }) => (end?.kind === 'done' ? [name] : [])));
  const neverDone = journals.flatMap(({ addedJobs }) => addedJobs).filter((id) => !doneJobs.has(id));
  return {
    lostLeaderships: ofKind('leadership').filter(isAborted).length,
    abortedLocks: ofKind('lock').filter(isAborted).length,
    repeatedJobs: sum(byName(ofKind('job')).map(countRepeats)),
    unfinishedJobs: Math.max(backlog, neverDone.length),
    repeatedTicks: sum(byName(ofKind('tick')).map(countRepeats)),
    missedTicks: countMissedTicks(ofKind('tick'), window),
    secondHolders: sum(byName(runs).map(countOverlaps)),
    failedCalls: sum(journals.map(({ failuresAt }) => failuresAt.length)),
    callPauseMs: Math.max(...journals.map(({ callsAt }) => longestGap(callsAt, window))),
    watchPauseMs: Math.max(...journals.map(({ changesAt }) => longestGap(changesAt, window))),
  };
}

/** The event's steps, aborts, remarks and long pauses in their order, with the seconds since the event began. */
export function tellStory(journals: readonly Journal[], window: Window, steps: readonly Entry[]): string[] {
  const entries = journals.flatMap(({ runs, remarks, callsAt, changesAt }, index) => {
    const aborts = runs.flatMap(({ kind, name, end }) =>
      end?.kind === 'aborted' ? [{ at: end.at, text: `aborted: ${kind} ${name}` }] : [],
    );
    const pauses = Object.entries({ calls: callsAt, watch: changesAt }).flatMap(([what, times]) =>
      gapsOf(times, window)
        .filter(({ ms }) => ms > 500)
        .map(({ at, ms }) => ({ at, text: `end of a pause of ${what}: ${ms.toFixed(0)} ms` })),
    );
    return [...remarks, ...aborts, ...pauses].map(({ at, text }) => ({ at, text: `instance ${index}: ${text}` }));
  });
  const tickTimes = journals.flatMap(({ runs }) => runs.flatMap((run) => (run.kind === 'tick' ? [run.startedAt] : [])));
  for (const { at, ms } of gapsOf(tickTimes, window)) {
    if (ms > 2 * TICK_MS) entries.push({ at, text: `end of a pause of the schedule: ${ms.toFixed(0)} ms` });
  }
  return [...steps, ...entries]
    .sort((a, b) => a.at - b.at)
    .map(({ at, text }) => `${((at - window.from) / 1000).toFixed(2)} ${text}`);
}

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

const isAborted = ({ end }: Run): boolean => end?.kind === 'aborted';

function byName(runs: readonly Run[]): Run[][] {
  const groups = new Map<string, Run[]>();
  for (const run of runs) {
    const key = `${run.kind} ${run.name}`;
    groups.set(key, [...(groups.get(key) ?? []), run]);
  }
  return [...groups.values()];
}

/** An aborted attempt is wasted work, even if its repetition has not begun yet. */
const countRepeats = (attempts: readonly Run[]): number =>
  Math.max(attempts.length - 1, attempts.filter(isAborted).length);

/** @param runs in the order of their starts */
function countOverlaps(runs: readonly Run[]): number {
  let overlaps = 0;
  let heldUntil = 0;
  for (const { startedAt, end } of runs) {
    if (startedAt < heldUntil) overlaps++;
    heldUntil = Math.max(heldUntil, end?.at ?? Number.POSITIVE_INFINITY);
  }
  return overlaps;
}

/** From the last tick before the event, to the end of the window. */
function countMissedTicks(runs: readonly Run[], { from, to }: Window): number {
  const since = runs.findLast(({ startedAt }) => startedAt < from)?.startedAt ?? from;
  const counted = runs.filter(({ startedAt }) => startedAt >= since);
  const ticks = new Set(counted.map(({ name }) => Math.round(Number(name) / TICK_MS)));
  const between = Math.max(...ticks) - Math.min(...ticks) + 1 - ticks.size;
  // The schedule may have stopped. Its latest tick may also be only late.
  const idleMs = to - (counted.at(-1)?.startedAt ?? from);
  return between + Math.max(0, Math.floor(idleMs / TICK_MS) - 1);
}

/** Each gap with the time of its end. A pause that has not ended lasts until the end of the window. */
function gapsOf(times: readonly number[], { from, to }: Window): { at: number; ms: number }[] {
  const ends = [...times.filter((at) => at > from && at < to).sort((a, b) => a - b), to];
  return ends.map((at, index) => ({ at, ms: at - (ends[index - 1] ?? from) }));
}

const longestGap = (times: readonly number[], window: Window): number =>
  Math.max(...gapsOf(times, window).map(({ ms }) => ms));
