import type { ScheduleFacts } from '../../src/trouble/schedule.ts';
import { span } from '../../src/wording.ts';
import { ago, date, duration, joined } from '../format.ts';
import type { CardProps, Look } from '../look.ts';
import { Facts, Notice } from '../part/controls.tsx';

export const look: Look<ScheduleFacts> = {
  singular: 'schedule',
  plural: 'Schedules',
  icon: 'M12 3.5a8.5 8.5 0 1 0 0 17a8.5 8.5 0 0 0 0-17M12 7.5V12l3 2',
  tone: 'teal',
  activeRole: 'Runs it',
  summaryOf: ({ details }) => (details?.runningSince === undefined ? '' : 'running'),
  summaryTone: 'good',
  Body,
  History,
};

/** The leader needs a moment to start a run, and the console to see that. */
const LATE_MS = 5000;
/** After a failure, an instance leaves the line and joins it again. Earlier versions stay away for up to 30 s. */
const REJOIN_MS = 35_000;
const CATCH_UPS = { skip: 'Skipped', once: 'The latest one runs', all: 'All run' };

function Body({ recipe: { details, members, waiting }, now }: CardProps<ScheduleFacts>) {
  const { cron, timeZone, everyMs, catchUp, lastRun, nextRunAt, runningSince, error, isPaused, retry } = details ?? {};
  const [lastText, lastAt] = details === undefined ? [ago(undefined, now)] : lastRunOf(details, now);
  const [leader] = members;
  const period = everyMs === undefined ? undefined : `Every ${span(everyMs)}`;
  const figure = (text: string, at: number | undefined) => (
    <>
      {text} {at !== undefined && <small class="mark">{dateIn(timeZone, at)}</small>}
    </>
  );
  return (
    <>
      <Facts
        layout="figures"
        facts={[
          ['Next run', figure(isPaused ? 'paused' : untilRun(nextRunAt, now), nextRunAt)],
          ['Last run', figure(lastText, lastAt)],
        ]}
      />
      {isPaused && <Notice level="warning">The schedule is paused, so no tick begins.</Notice>}
      {leader === undefined && !(error && now - error.at < REJOIN_MS) && (
        <Notice level="warning">No instance is up, so nothing runs.</Notice>
      )}
      {error && (
        <Notice level="error">
          Failed {ago(error.at, now)}: <bdi>{error.message}</bdi>
        </Notice>
      )}
      <Facts
        facts={[
          ['When', cron === undefined ? period : <code key="cron">{String(cron)}</code>],
          ['Time zone', timeZone],
          ['Run by', joined(leader ? leader.label || '…' : 'Nobody just now', waiting > 0 && `${waiting} standing by`)],
          ['Running for', runningSince === undefined ? undefined : duration(now - runningSince)],
          [`Attempt ${retry?.attempt}`, retry && !isPaused ? untilRun(retry.at, now) : undefined],
          [
            'Last run took',
            lastRun?.durationMs === undefined ? undefined : `${span(lastRun.durationMs)} on ${lastRun.by}`,
          ],
          ['Missed runs', catchUp && CATCH_UPS[catchUp]],
        ]}
      />
    </>
  );
}

/** An attempt that has failed is a run too. */
function lastRunOf({ lastRun, runs: [latest], error }: ScheduleFacts, now: number): [text: string, at?: number] {
  if (latest !== undefined && latest.outcome !== 'done')
    return [`${latest.outcome} ${ago(latest.startedAt, now)}`, latest.startedAt];
  const tick = latest?.isManual ? latest.tick : lastRun?.tick;
  return tick === undefined ? [error ? 'none finished' : 'never'] : [ago(tick, now), tick];
}

const TONES = { done: 'good', skipped: '', interrupted: '', failed: 'error', crashed: 'error' };

function History({ recipe: { details }, now }: CardProps<ScheduleFacts>) {
  if (!details?.runs.length) return null;
  return (
    <table aria-label="Last runs">
      <thead>
        <tr>
          <th>Tick</th>
          <th>Attempt</th>
          <th>Outcome</th>
          <th>Started</th>
          <th>Took</th>
          <th>Run by</th>
        </tr>
      </thead>
      <tbody>
        {details.runs.map((run) => (
          <tr key={`${run.tick} ${run.startedAt}`}>
            <td>
              {dateIn(details.timeZone, run.tick)} {run.isManual && <span class="badge">by hand</span>}
            </td>
            <td>{run.attempt}</td>
            <td>
              <span class={`badge ${TONES[run.outcome] ?? ''}`}>{run.outcome}</span> <bdi>{run.error}</bdi>
            </td>
            <td class="muted">{ago(run.startedAt, now)}</td>
            <td class="muted">{run.durationMs === undefined ? '–' : span(run.durationMs)}</td>
            <td class="muted">{run.by}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function untilRun(at: number | undefined, now: number): string {
  if (at === undefined) return '–';
  if (at > now) return `in ${duration(at - now)}`;
  return now - at < LATE_MS ? 'now' : `${duration(now - at)} late`;
}

/** In the zone of the expression, so that the two can be compared. */
function dateIn(timeZone: string | undefined, at: number): string {
  if (timeZone === undefined) return date(at);
  try {
    return new Date(at).toLocaleString('sv', { timeZone });
  } catch {
    // This browser does not know the zone.
    return new Date(at).toISOString();
  }
}
