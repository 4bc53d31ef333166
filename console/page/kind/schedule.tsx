import { useState } from 'preact/hooks';
import type { ScheduleFacts } from '../../src/trouble/schedule.ts';
import { span } from '../../src/wording.ts';
import { ago, date, duration, joined } from '../format.ts';
import type { CardProps, Look } from '../look.ts';
import { ActionDialog, type Offer } from '../part/action-dialog.tsx';
import { Empty, Facts, Notice } from '../part/controls.tsx';
import type { ViewProps } from '../view/view.ts';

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
const CATCH_UPS = { skip: 'Skipped', once: 'The latest one runs', all: 'All run' };

function Body({ recipe: { details, members, waiting, troubles }, now }: CardProps<ScheduleFacts>) {
  const { cron, timeZone, everyMs, catchUp, lastRun, nextRunAt, runningSince, isPaused, retry } = details ?? {};
  const [lastText, lastAt] = details === undefined ? [ago(undefined, now)] : lastRunOf(details, now);
  const [leader] = members;
  // After a failure, an instance leaves the line for a moment.
  const isAbandoned = troubles?.some(({ code }) => code === 'no-instances');
  const runner = leader ? leader.label || '…' : details?.error && !isAbandoned ? details.runs[0]?.by : undefined;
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
      {isPaused && <Notice level="warning">The schedule is paused, so no run starts.</Notice>}
      <Facts
        facts={[
          ['When', cron === undefined ? period : <code key="cron">{String(cron)}</code>],
          ['Time zone', timeZone],
          ['Run by', runner && joined(runner, waiting > 0 && `${waiting} standing by`)],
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
function lastRunOf(
  { lastRun, runs: [latest], error, runningSince }: ScheduleFacts,
  now: number,
): [text: string, at?: number] {
  if (latest !== undefined && latest.outcome !== 'done')
    return [`${latest.outcome} ${ago(latest.startedAt, now)}`, latest.startedAt];
  const tick = latest?.isManual ? latest.tick : lastRun?.tick;
  return tick === undefined
    ? [error || runningSince !== undefined ? 'none finished' : 'never']
    : [ago(tick, now), tick];
}

const TONES = { done: 'good', skipped: '', interrupted: '', failed: 'error', crashed: 'error' };

function History({ hello, ensemble, recipe: { path, details }, now }: ViewProps & CardProps<ScheduleFacts>) {
  const [offer, setOffer] = useState<Offer>();
  if (details === undefined) return null;
  const button = (name: string, verb: string) => {
    const action = { kind: 'action', path, name, id: '', state: '' } as const;
    return (
      <button
        type="button"
        onClick={() => setOffer({ action, title: `${verb}: ${path}`, verb, isDangerous: name === 'remove' })}
      >
        {verb}
      </button>
    );
  };
  return (
    <>
      <div class="bar">
        <h2 class="grow">Last runs</h2>
        {hello.allowsWrites && button('run-now', 'Run now')}
        {hello.allowsWrites && (details.isPaused ? button('resume', 'Resume') : button('pause', 'Pause'))}
        {hello.allowsWrites && !details.hasLeader && button('remove', 'Remove')}
      </div>
      {details.runs.length > 0 ? <Runs details={details} now={now} /> : <Empty title="No run is recorded yet" />}
      {offer && <ActionDialog offer={offer} ensemble={ensemble} onClose={() => setOffer(undefined)} />}
    </>
  );
}

function Runs({ details, now }: { details: ScheduleFacts; now: number }) {
  return (
    <table class="runs" aria-label="Last runs">
      <thead>
        <tr>
          <th>Planned for</th>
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
            <td data-label="attempt">{run.attempt}</td>
            <td>
              <span class={`badge ${TONES[run.outcome] ?? ''}`}>{run.outcome}</span> <bdi>{run.error}</bdi>
            </td>
            <td class="muted">{ago(run.startedAt, now)}</td>
            <td class="muted" data-label="took">
              {run.durationMs === undefined ? '–' : span(run.durationMs)}
            </td>
            <td class="muted" data-label="on">
              {run.by}
            </td>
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
