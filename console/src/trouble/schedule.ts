/** What needs attention in a schedule. The console and `zkcli schedule` both say it in these words. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { readSchedule } from 'zookeeper-recipes-ts';
import type { Trouble } from '../api.ts';
import { toLabel } from '../site/site.ts';
import { counted, duration, span } from '../wording.ts';
import { looksSecret, MASK, maskSecrets } from '../znode/secrets.ts';
import { GRACE_MS, LONG_MS_MIN, largest, showsWhatIsUsual, usualMsMax } from './trouble.ts';

/** Secrets in its texts are masked. */
export interface ScheduleFacts {
  readonly cron: string | undefined;
  readonly timeZone: string | undefined;
  readonly everyMs: number | undefined;
  readonly catchUp: 'skip' | 'once' | 'all' | undefined;
  readonly hasLeader: boolean;
  readonly lastRun:
    | { readonly tick: number; readonly durationMs: number | undefined; readonly by: string | undefined }
    | undefined;
  readonly nextRunAt: number | undefined;
  readonly runningSince: number | undefined;
  readonly error: { readonly message: string; readonly at: number } | undefined;
  readonly isPaused: boolean;
  /** The next attempt at a tick that has failed. */
  readonly retry: { readonly attempt: number; readonly at: number } | undefined;
  /** Newest first. */
  readonly runs: readonly {
    readonly tick: number;
    readonly attempt: number;
    readonly outcome: NonNullable<Awaited<ReturnType<typeof readSchedule>>>['runs'][number]['outcome'];
    readonly startedAt: number;
    readonly durationMs: number | undefined;
    readonly by: string;
    readonly error: string | undefined;
    readonly isManual: boolean;
  }[];
}

export const troublesOfSchedule = (facts: ScheduleFacts, now: number): Trouble[] =>
  (facts.isPaused ? [longRun] : [noInstances, failing, late, longRun]).flatMap((rule) => rule(facts, now) ?? []);

function noInstances(facts: ScheduleFacts, now: number): Trouble | undefined {
  const { hasLeader, nextRunAt } = facts;
  if (hasLeader) return undefined;
  // No znode says when the last instance left. A tick that nobody took shows that it was a while ago.
  const level = now - (nextRunAt ?? now) >= GRACE_MS ? 'error' : 'hint';
  return { code: 'no-instances', level, text: 'No instance is up, so nothing runs.', graceMs: GRACE_MS };
}

function failing({ error: stored, runs, runningSince }: ScheduleFacts, now: number): Trouble | undefined {
  // The leader stores an error too when a run holds up the next ones. `longRun` judges whether that is unusual.
  const interruptedSince = runs[0]?.outcome === 'interrupted' ? runs[0].startedAt : undefined;
  const error = stored && stored.at > (interruptedSince ?? runningSince ?? stored.at) ? undefined : stored;
  const ended = runs.filter(({ outcome }) => outcome !== 'interrupted');
  const good = ended.findIndex(({ outcome }) => outcome === 'done' || outcome === 'skipped');
  const bad = good < 0 ? ended : ended.slice(0, good);
  const [latest] = bad;
  // One crash is what a fail-over looks like, if the next instance has taken the tick up.
  if (bad.length === 1 && latest?.outcome === 'crashed' && runningSince !== undefined) return undefined;
  const { at, message } = error ?? { at: latest?.startedAt, message: latest?.error ?? 'its instance has crashed' };
  if (at === undefined) return undefined;
  const streak = bad.length > 1 ? `The last ${counted(bad.length, 'attempt')} went wrong. ` : '';
  return { code: 'failing-schedule', level: 'error', text: `${streak}Failed ${duration(now - at)} ago: ${message}` };
}

function late({ hasLeader, runningSince, retry, nextRunAt }: ScheduleFacts, now: number): Trouble | undefined {
  const lateMs = now - (retry?.at ?? nextRunAt ?? now);
  if (!hasLeader || runningSince !== undefined || lateMs <= LONG_MS_MIN) return undefined;
  // It looks so for a moment after a pause, a long run or a start, until the leader begins the missed tick.
  const text = `A run was due ${duration(lateMs)} ago, and has not begun.`;
  return { code: 'late-schedule', level: 'error', text, graceMs: GRACE_MS };
}

function longRun({ runningSince, runs, nextRunAt }: ScheduleFacts, now: number): Trouble | undefined {
  if (runningSince === undefined) return undefined;
  const durationsMs = runs.flatMap(({ outcome, durationMs }) => (outcome === 'done' ? (durationMs ?? []) : []));
  const holdsUpTick = durationsMs.length === 0 && now - Math.max(nextRunAt ?? now, runningSince) > LONG_MS_MIN;
  if (!holdsUpTick && now - runningSince <= usualMsMax(durationsMs)) return undefined;
  const text = [
    `The current run has lasted ${duration(now - runningSince)}.`,
    showsWhatIsUsual(durationsMs) && `The latest runs took at most ${span(largest(durationsMs))}.`,
    holdsUpTick && 'It holds up the next one.',
  ];
  return { code: 'long-run', level: 'warning', text: text.filter(Boolean).join(' ') };
}

const MESSAGE_LENGTH_MAX = 500;

/** Undefined if no schedule has ever led at this path. */
export async function readScheduleFacts(
  client: CuratorFramework,
  path: string,
  signal: AbortSignal,
): Promise<ScheduleFacts | undefined> {
  const status = await readSchedule(client, path, { signal });
  if (status === undefined) return undefined;
  const { cron, timeZone, everyMs, catchUp, leader, lastRun, nextRun, running, lastError, isPaused, retry } = status;
  const toShown = (message: string) => (looksSecret(path) ? MASK : maskSecrets(message).slice(0, MESSAGE_LENGTH_MAX));
  return {
    ...{ cron, timeZone, everyMs, catchUp, isPaused },
    hasLeader: leader !== undefined,
    lastRun: lastRun && {
      tick: lastRun.tick.getTime(),
      durationMs: lastRun.durationMs,
      by: lastRun.by && toLabel(String(lastRun.by)),
    },
    nextRunAt: nextRun?.getTime(),
    runningSince: running?.startedAt.getTime(),
    error: lastError && { message: toShown(lastError.message), at: lastError.at.getTime() },
    retry: retry && { attempt: retry.attempt, at: retry.at.getTime() },
    runs: status.runs.map((run) => ({
      ...run,
      tick: run.tick.getTime(),
      startedAt: run.startedAt.getTime(),
      by: toLabel(String(run.by)),
      error: run.error && toShown(String(run.error)),
    })),
  };
}
