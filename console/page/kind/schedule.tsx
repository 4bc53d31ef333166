import type { ScheduleDetails } from '../../src/kind/schedule.ts';
import { ago, date, duration, joined } from '../format.ts';
import type { CardProps, Look } from '../look.ts';
import { Facts, Notice } from '../part/controls.tsx';

export const look: Look<ScheduleDetails> = {
  singular: 'schedule',
  plural: 'Schedules',
  icon: 'M12 3.5a8.5 8.5 0 1 0 0 17a8.5 8.5 0 0 0 0-17M12 7.5V12l3 2',
  tone: 'teal',
  activeRole: 'Runs it',
  summaryOf: ({ details }) => (details?.runningSince === undefined ? '' : 'running'),
  summaryTone: 'good',
  Body,
};

/** The leader needs a moment to start a run, and the console to see that. */
const LATE_MS = 5000;
const CATCH_UPS = { skip: 'Skipped', once: 'The latest one runs', all: 'All run' };

function Body({ recipe: { details, members, waiting }, now }: CardProps<ScheduleDetails>) {
  const { cron, timeZone, everyMs, catchUp, lastRun, nextRunAt, runningSince, error } = details ?? {};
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
          ['Next run', figure(untilRun(nextRunAt, now), nextRunAt)],
          ['Last run', figure(details && !lastRun ? 'never' : ago(lastRun?.tick, now), lastRun?.tick)],
        ]}
      />
      {/* After a failure, an instance leaves the line for a pause. So an empty line then says little. */}
      {leader === undefined && !error && <Notice level="warning">No instance is up, so nothing runs.</Notice>}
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

function untilRun(at: number | undefined, now: number): string {
  if (at === undefined) return '–';
  if (at > now) return `in ${duration(at - now)}`;
  return now - at < LATE_MS ? 'now' : `${duration(now - at)} late`;
}

const span = (ms: number): string =>
  ms < 1000 || (ms < 10_000 && ms % 1000 !== 0) ? `${Math.round(ms)} ms` : duration(ms).replace(/ 0 \w+$/, '');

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
