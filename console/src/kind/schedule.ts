import { joinPath, nameOf, parentOf } from 'zookeeper-client-ts';
import { readSchedule } from 'zookeeper-recipes-ts';
import type { Found, Kind, Source } from '../site/kind.ts';
import { lineAt, lossInLine } from '../site/line.ts';
import { hasSibling, isBeside, NOBODY, siblingWithout, toLabel } from '../site/site.ts';
import { counted } from '../wording.ts';
import type { Reading } from '../znode/readings.ts';
import { looksSecret, MASK, maskSecrets } from '../znode/secrets.ts';

export interface ScheduleDetails {
  readonly cron: string | undefined;
  readonly timeZone: string | undefined;
  readonly everyMs: number | undefined;
  readonly catchUp: 'skip' | 'once' | 'all' | undefined;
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

/** The suffixes of a schedule's two siblings. Earlier versions of `oncePerPeriod` wrote only the second. */
const STATE = '-schedule-state';
const LAST_RUN = '-last-run';
const SUFFIX = /-(schedule-state|last-run)$/;

export const schedule: Kind<ScheduleDetails> = {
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
  readCard,
};

const MESSAGE_LENGTH_MAX = 500;

async function readCard({
  client,
  recipe: { path },
  signal,
}: Source): Promise<Reading<Partial<Found<ScheduleDetails>>>> {
  const {
    cron,
    timeZone,
    everyMs,
    catchUp,
    lastRun,
    nextRun,
    running,
    lastError,
    isPaused = false,
    retry,
    runs = [],
  } = (await readSchedule(client, path, { signal })) ?? {};
  const toShown = (message: string) => (looksSecret(path) ? MASK : maskSecrets(message).slice(0, MESSAGE_LENGTH_MAX));
  const details: ScheduleDetails = {
    cron,
    timeZone,
    everyMs,
    catchUp,
    lastRun: lastRun && {
      tick: lastRun.tick.getTime(),
      durationMs: lastRun.durationMs,
      by: lastRun.by && toLabel(String(lastRun.by)),
    },
    nextRunAt: nextRun?.getTime(),
    runningSince: running?.startedAt.getTime(),
    error: lastError && { message: toShown(lastError.message), at: lastError.at.getTime() },
    isPaused,
    retry: retry && { attempt: retry.attempt, at: retry.at.getTime() },
    runs: runs.map((run) => ({
      ...run,
      tick: run.tick.getTime(),
      startedAt: run.startedAt.getTime(),
      by: toLabel(String(run.by)),
      error: run.error && toShown(String(run.error)),
    })),
  };
  return { value: { details } };
}
