/** The events of an ordinary day in which the service's own instances stop, and what they may cost. */
import { printTable } from '../rates.ts';
import { sum } from './harm.ts';
import { type Lineup, makesOf } from './lineup.ts';
import { runStopTrial, type StopAct, type StopTrial } from './stop-trial.ts';
import type { SystemName } from './system.ts';
import { SYSTEM_TITLES, toSeconds } from './table.ts';

export const STOP_NAMES = ['deploy', 'crash'] as const;
type StopName = (typeof STOP_NAMES)[number];

export const isStop = (name: string): name is StopName => STOP_NAMES.some((each) => each === name);

/** Name → whether a trial has missed it. */
type Goals = Readonly<Record<string, (trial: StopTrial) => boolean>>;

const GOALS_OF_ALL: Goals = {
  'no job was hit': ({ jobsHit }) => jobsHit === 0,
  'unfinished jobs': ({ unfinishedJobs }) => unfinishedJobs > 0,
  'second leaders': ({ secondLeaders }) => secondLeaders > 0,
  'no successor': ({ leaderlessMs }) => !Number.isFinite(leaderlessMs),
};

const STOPS: Record<StopName, { title: string; act: StopAct; goal: string; goals: Goals }> = {
  deploy: {
    title: 'rolling deployment',
    async act(instances, start) {
      for (const instance of instances) {
        await start();
        await instance.stop('SIGTERM');
      }
    },
    goal: '0 repeated, 0 crashes',
    goals: { repeats: ({ repeatedJobs }) => repeatedJobs > 0, crashes: ({ crashes }) => crashes > 0 },
  },
  crash: {
    title: 'uncaught error in the leader',
    act: async ([leader]) => leader?.stop('uncaught error'),
    goal: 'a leader in 0.5 s',
    goals: { successor: ({ leaderlessMs }) => leaderlessMs > 500 },
  },
};

const COUNTS = {
  jobsHit: 'jobs running at the stop',
  repeatedJobs: 'repeated jobs',
  crashes: 'counted crashes',
  unfinishedJobs: 'unfinished jobs',
  secondLeaders: 'second leaders',
} as const;

interface Result {
  readonly name: StopName;
  readonly system: SystemName;
  readonly trials: StopTrial[];
}

/** Prints a table, and sets the exit code if our system misses a goal. */
export async function measureStops(
  names: readonly StopName[],
  systems: readonly SystemName[],
  { runs, lineup, verbose }: { readonly runs: number; readonly lineup: Lineup; readonly verbose: boolean },
): Promise<void> {
  const results = names.flatMap((name) => systems.map((system): Result => ({ name, system, trials: [] })));
  for (let run = 1; run <= runs; run++) {
    for (const { name, system, trials } of results) {
      console.error(`run ${run} of ${runs}: ${name}, ${system}`);
      const trial = await runStopTrial(STOPS[name].act, system, makesOf(lineup, run));
      if (verbose) for (const line of trial.story) console.error(`  ${line}`);
      trials.push(trial);
    }
  }
  console.log('\nCounts are sums over all runs. The time without a leader is the longest of each run, in seconds.\n');
  printTable(['event', 'system', ...Object.values(COUNTS), 'without a leader', 'goal', ''], results.map(toRow));
  if (results.some((result) => missesOf(result).length > 0)) process.exitCode = 1;
}

/** The peers have no goals. */
function missesOf({ name, system, trials }: Result): string[] {
  if (system === 'redis') return [];
  return Object.entries({ ...STOPS[name].goals, ...GOALS_OF_ALL }).flatMap(([goal, isMissed]) =>
    trials.some(isMissed) ? [goal] : [],
  );
}

function toRow(result: Result): (string | number)[] {
  const { name, system, trials } = result;
  const misses = missesOf(result);
  // The keys of the table are those of a trial.
  const keys = Object.keys(COUNTS) as (keyof typeof COUNTS)[];
  return [
    STOPS[name].title,
    SYSTEM_TITLES[system],
    ...keys.map((key) => sum(trials.map((trial) => trial[key]))),
    toSeconds(trials.map(({ leaderlessMs }) => leaderlessMs)),
    ...(system === 'redis'
      ? ['', '']
      : [STOPS[name].goal, misses.length === 0 ? 'met' : `missed: ${misses.join(', ')}`]),
  ];
}
