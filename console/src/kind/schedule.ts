import { joinPath, nameOf, parentOf } from 'zookeeper-client-ts';
import { controlSchedule } from 'zookeeper-recipes-ts';
import type { Action } from '../api.ts';
import { NOTHING_WRITTEN } from '../api.ts';
import { Refusal } from '../refusal.ts';
import { type Kind, type Plan, type Source, WRITE_LIMIT } from '../site/kind.ts';
import { lineAt, lossInLine } from '../site/line.ts';
import { planScheduleRemoval } from '../site/retirement.ts';
import { hasSibling, isBeside, NOBODY, siblingWithout } from '../site/site.ts';
import { readScheduleFacts, type ScheduleFacts, troublesOfSchedule } from '../trouble/schedule.ts';
import { largest } from '../trouble/trouble.ts';
import { counted } from '../wording.ts';

/** The suffixes of a schedule's two siblings. The first may be missing. */
export const STATE = '-schedule-state';
const LAST_RUN = '-last-run';
const SUFFIX = /-(schedule-state|last-run)$/;

export const schedule: Kind<ScheduleFacts> = {
  name: 'schedule',
  recognize(site) {
    const hasInstances = site.names.contenders.length > 0;
    const line = () => (hasInstances ? lineAt(site) : NOBODY);
    if (hasSibling(site, STATE)) return { ...line(), variant: 'Schedule' };
    const isPeriodic = (hasInstances || site.before?.kind === 'schedule') && hasSibling(site, LAST_RUN);
    return isPeriodic ? { ...line(), variant: 'oncePerPeriod', isGuess: true } : undefined;
  },
  // The path is a container, so it goes with the last instance. That is when an operator needs the card most.
  recognizeAbsent: (path, lookUp) =>
    isBeside(path, nameOf(path) + STATE, lookUp) ? { ...NOBODY, variant: 'Schedule' } : undefined,
  wholeOf(path, lookUp) {
    if (!SUFFIX.test(path)) return undefined;
    const main = nameOf(path).replace(SUFFIX, '');
    const isStored = !['', '.', '..'].includes(main) && isBeside(path, main + STATE, lookUp);
    return isStored ? joinPath(parentOf(path), main) : siblingWithout(path, /-last-run$/, lookUp);
  },
  isNeverDeserted: true,
  holderOf: ({ members }) => members[0],
  headlineOf: ({ members }) => `${members[0]?.label ?? 'Nobody'} runs the schedule`,
  stateOf: ({ active, waiting }) => `this schedule has ${counted(active + waiting, 'instance')}`,
  lossOf: (member) => lossInLine(member) ?? 'Without its records, a schedule may repeat or skip a run.',
  troublesOf: ({ details }, { now }) => (details ? troublesOfSchedule(details, now) : []),
  async readCard({ client, recipe, signal }) {
    const details = await readScheduleFacts(client, recipe.path, signal);
    if (details === undefined) return { value: {} };
    const { runningSince = 0, runs } = details;
    return { value: { details, changedAt: largest([runningSince, runs[0]?.startedAt ?? 0]) } };
  },
  plan,
};

const AFTER_PAUSE = {
  skip: 'The runs that it has missed are skipped.',
  once: 'If it has missed runs, the latest one starts now.',
  all: 'All runs that it has missed start now, one after the other.',
};

async function plan(source: Source, { name }: Action): Promise<Plan> {
  const { client, signal } = source;
  const { path } = source.recipe;
  if (name === 'remove') return await planScheduleRemoval(source, { state: path + STATE, lastRun: path + LAST_RUN });
  const facts = await readScheduleFacts(client, path, signal);
  if (facts?.catchUp === undefined)
    throw new Refusal(409, `No instance that takes requests has run ${path} yet. ${NOTHING_WRITTEN}`);
  const { hasLeader, runningSince, retry, isPaused, catchUp } = facts;
  const control = controlSchedule(client, path);
  const toPlan = (call: keyof typeof control, outcome: string, effects: (string | false)[]): Plan => ({
    effects: effects.filter((effect) => effect !== false),
    outcome,
    // The schedule's own znode goes with its last instance.
    aclPath: path + STATE,
    carryOut: () => control[call](WRITE_LIMIT),
  });
  const isRunning = runningSince !== undefined;
  switch (name) {
    case 'run-now':
      return toPlan('runNow', 'Run requested', [
        retry ? `The failed run of ${path} is tried again now.` : `${path} runs once, in addition to its planned runs.`,
        isRunning && 'It starts when the current run has ended.',
        !hasLeader && 'No instance is up, so it starts only when one is.',
        isPaused && 'The schedule stays paused.',
      ]);
    case 'pause':
      return toPlan('pause', 'Paused', [
        `No instance starts a run of ${path} until it is resumed, even after a restart.`,
        isRunning && 'The current run goes on.',
      ]);
    case 'resume':
      return toPlan('resume', 'Resumed', [`${path} runs again as planned.`, AFTER_PAUSE[catchUp]]);
    default:
      throw new Refusal(400, 'The actions of a schedule are run-now, pause, resume and remove.');
  }
}
