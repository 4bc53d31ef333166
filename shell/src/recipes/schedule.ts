/** `zkcli schedule`: shows and controls a `schedule` or a `oncePerPeriod`. */

import { readScheduleFacts, type ScheduleFacts, STATE, troublesOfSchedule } from 'zookeeper-console-ts/internal';
import { controlSchedule } from 'zookeeper-recipes-ts';
import type { Answer, ClientAccess } from '../commands/command.ts';
import type { Arguments } from '../commands/command-line.ts';
import { answerWith, notThere, toCall } from './subcommand.ts';
import { fields, paragraphs, spanText, table, timeText, timingText, troubleLines } from './text.ts';
import { SCHEDULE_SYNTAX } from './usage.ts';

export async function runSchedule(typed: Arguments, access: ClientAccess): Promise<Answer> {
  const { path, name } = toCall('schedule', SCHEDULE_SYNTAX, typed);
  return await answerWith(access, async ({ client, signal, copyAclOf }) => {
    const facts = await readScheduleFacts(client, path, signal);
    if (facts === undefined) throw notThere('schedule', path);
    if (name === 'status') return statusOf(path, facts);
    // The controls are children of this znode. `path` itself is gone while no instance is up.
    if (name !== 'resume') await copyAclOf(path + STATE);
    await controlSchedule(client, path)[name === 'run' ? 'runNow' : name]({ signal });
    if (name !== 'run') {
      const isPaused = name === 'pause';
      return { out: [`${isPaused ? 'Paused' : 'Resumed'} ${path}`], json: { path, isPaused } };
    }
    const { hasLeader } = facts;
    const note = hasLeader ? '' : '. No instance is up, so it waits for one';
    return { out: [`Requested a run of ${path}${note}`], json: { path, hasLeader } };
  });
}

function statusOf(path: string, facts: ScheduleFacts): Answer {
  const { isPaused, nextRunAt, runningSince, retry, lastRun, runs } = facts;
  const troubles = troublesOfSchedule(facts, Date.now());
  const summary = fields({
    timing: timingText(facts),
    paused: isPaused ? 'yes' : 'no',
    'running since': timeText(runningSince),
    'next run': timeText(nextRunAt),
    'next retry': retry && `${timeText(retry.at)} (attempt ${retry.attempt})`,
    'last finished': timeText(lastRun?.tick),
  });
  const history = table(
    ['STARTED', 'OUTCOME', 'ATTEMPT', 'DURATION', 'INSTANCE', 'ERROR'],
    runs.map(({ startedAt, outcome, isManual, attempt, durationMs, by, error }) => [
      timeText(startedAt),
      isManual ? `${outcome} (manual)` : outcome,
      attempt,
      spanText(durationMs),
      by,
      error,
    ]),
  );
  return { out: paragraphs(troubleLines(troubles), summary, history), json: { path, troubles, ...facts } };
}
