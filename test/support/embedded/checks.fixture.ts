/**
 * Judges a journal by what the manual promises.
 *
 * A holder counts until its work returns, its signal fires, or it is killed. A frozen one can't note that its signal has
 * fired. But the policy `lease` leaves a third of the session timeout between the signal and a successor. So a holder counts
 * for that long after it last saw its signal unfired, and no longer.
 */
import { expect } from 'vitest';
import { eventually } from '../process/program.fixture.ts';
import { type Entry, type Journal, KINDS, machineMs } from './journal.fixture.ts';

export type Run = Extract<Entry, { what: 'begins' }> & {
  /** When it last saw its signal unfired. */
  seenAt: number;
  end?: { readonly at: number; readonly what: string };
};

/** In the order of their beginnings. */
export function runsOf(entries: readonly Entry[]): Run[] {
  const runs = new Map<string, Run>();
  for (const entry of entries) {
    if (!('run' in entry)) continue;
    const key = `${entry.pid}/${entry.run}`;
    const run = runs.get(key);
    if (entry.what === 'begins') runs.set(key, { ...entry, seenAt: entry.at });
    else if (run === undefined) continue;
    else if (entry.what === 'holds') run.seenAt = entry.at;
    else run.end ??= entry;
  }
  const kills = new Map(entries.filter(({ what }) => what === 'killed').map((entry) => [entry.pid, entry]));
  for (const run of runs.values()) {
    const kill = kills.get(run.pid);
    if (kill !== undefined) run.end ??= kill;
  }
  return [...runs.values()].sort((one, other) => one.at - other.at);
}

/** A sentence for each case of two holders, a falling token, a tick out of order, or work that was repeated without a cause. */
export function violationsIn(entries: readonly Entry[]): string[] {
  const violations: string[] = [];
  for (const [earlier, later] of successions(runsOf(entries))) {
    const report = (what: string) => violations.push(`${what}: ${JSON.stringify({ earlier, later })}`);
    if (later.at < heldUntil(earlier)) report('two holders');
    // The ticks of one leader share its token.
    const mayBeEqual = later.kind === 'tick' && later.pid === earlier.pid;
    if (BigInt(later.token) < BigInt(earlier.token) + (mayBeEqual ? 0n : 1n)) report('the token does not rise');
    if (later.kind === 'tick' && Number(later.name) < Number(earlier.name)) report('an earlier tick begins');
    if (isRepeat(earlier, later) && !wasCutOff(earlier, later.at, entries)) report('a repeat without a cause');
  }
  return violations;
}

/** The ticks and jobs that have begun again. */
export const repeatsIn = (entries: readonly Entry[]): Run[] =>
  successions(runsOf(entries)).flatMap(([earlier, later]) => (isRepeat(earlier, later) ? [later] : []));

/** Waits until all kinds of work go on, and each job that has been added so far is done. */
export async function untilRecovered(journal: Journal): Promise<void> {
  const since = machineMs();
  const added = journal.read().flatMap((entry) => (entry.what === 'added' ? [entry.name] : []));
  await eventually(() => {
    const runs = runsOf(journal.read());
    const stalled = KINDS.filter((kind) => !runs.some((run) => run.kind === kind && run.seenAt > since));
    const done = new Set(
      runs.filter((run) => run.kind === 'job' && run.end?.what === 'returns').map(({ name }) => name),
    );
    expect({ stalled, lostJobs: added.filter((id) => !done.has(id)) }).toEqual({ stalled: [], lostJobs: [] });
  });
}

/** Each run with the one before it, among those that exclude each other. */
export function successions(runs: readonly Run[]): [earlier: Run, later: Run][] {
  const latest = new Map<string, Run>();
  const pairs: [Run, Run][] = [];
  for (const run of runs) {
    const subject = run.kind === 'job' ? `job ${run.name}` : run.kind;
    const earlier = latest.get(subject);
    if (earlier !== undefined) pairs.push([earlier, run]);
    latest.set(subject, run);
  }
  return pairs;
}

const heldUntil = ({ seenAt, end, sessionTimeoutMs }: Run): number =>
  Math.max(seenAt, Math.min(end?.at ?? Number.POSITIVE_INFINITY, seenAt + sessionTimeoutMs / 3));

const isRepeat = (earlier: Run, later: Run): boolean => later.name !== '' && later.name === earlier.name;

/** Whether the run was interrupted, or its session may have ended before it could store its result. */
function wasCutOff(run: Run, repeatedAt: number, entries: readonly Entry[]): boolean {
  if (run.end?.what === 'aborted') return true;
  const own = entries.filter(({ pid }) => pid === run.pid);
  const has = (what: Entry['what'], from: number, to: number) =>
    own.some((entry) => entry.what === what && entry.at > from && entry.at < to);
  if (has('killed', 0, repeatedAt) || has('terminated', 0, repeatedAt)) return true;
  // A frozen process learns of its loss late, or is killed before that.
  const isSilent = !has('begins', repeatedAt, Number.POSITIVE_INFINITY) && has('frozen', 0, repeatedAt);
  return isSilent || has('lost', run.at, Number.POSITIVE_INFINITY);
}

/** What a program has written to stderr, without the notices that any wait of some seconds causes. */
export const complaintsIn = (stderr: string): string =>
  stderr.replace(/^.*zookeeper:(recipe waiting at |framework no session could be opened yet ).*\n/gm, '');
