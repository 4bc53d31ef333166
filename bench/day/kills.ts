/** The events in which the leading instance gets `kill -9`, with and without a `crashFolder`. Its queues are idle. */
import assert from 'node:assert';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { sharedNow } from '../jobs-systems.ts';
import { median, printTable } from '../rates.ts';
import { type Lineup, makesOf } from './lineup.ts';
import { INSTANCES } from './service.ts';
import { Instance, PATIENCE_MS, withServers } from './stop-trial.ts';
import type { SystemName } from './system.ts';
import { SYSTEM_TITLES } from './table.ts';
import { until } from './until.ts';

export const KILL_NAMES = ['kill-holder', 'restart-holder'] as const;
type KillName = (typeof KILL_NAMES)[number];

export const isKill = (name: string): name is KillName => KILL_NAMES.some((each) => each === name);

interface Result {
  readonly name: KillName;
  readonly system: SystemName;
  readonly hasFolder: boolean;
  /** From each kill to the start of the next term. */
  readonly leaderlessMs: number[];
  /** By how much `connect` took longer after each restart than in a process without the option. */
  readonly addedMs: number[];
}

/** The goals hold only with the option. */
const KILLS: Record<KillName, { title: string; instances: number; goal: string; isMet(result: Result): boolean }> = {
  'kill-holder': {
    title: 'kill -9, beside two neighbours',
    instances: INSTANCES,
    goal: 'median 0.1 s, slowest 1 s',
    isMet: ({ leaderlessMs }) => median(leaderlessMs) < 100 && Math.max(...leaderlessMs) < 1000,
  },
  'restart-holder': {
    title: 'kill -9, and a start at once',
    instances: 1,
    goal: '0.1 s added',
    isMet: ({ addedMs }) => median(addedMs) < 100,
  },
};

/** Prints a table, and sets the exit code if our system misses a goal. */
export async function measureKills(
  names: readonly KillName[],
  systems: readonly SystemName[],
  { runs, kills, lineup }: { readonly runs: number; readonly kills: number; readonly lineup: Lineup },
): Promise<void> {
  const results = names.flatMap((name) =>
    systems.flatMap((system) =>
      (system === 'redis' ? [false] : [true, false]).map(
        (hasFolder): Result => ({ name, system, hasFolder, leaderlessMs: [], addedMs: [] }),
      ),
    ),
  );
  for (let run = 1; run <= runs; run++) {
    for (const result of results) {
      console.error(`run ${run} of ${runs}: ${result.name}, ${titleOf(result)}`);
      // Without the option, each kill takes a whole timeout.
      await withServers(result.system, makesOf(lineup, run), (hosts) =>
        killLeaders(result, hosts, result.hasFolder ? kills : 1),
      );
    }
  }
  console.log('\nThe time from the kill to the next leader, in seconds.\n');
  printTable(['event', 'system', 'kills', 'median', 'slowest', 'added to connect', 'goal', ''], results.map(toRow));
  if (results.some((result) => result.hasFolder && !KILLS[result.name].isMet(result))) process.exitCode = 1;
}

async function killLeaders(result: Result, hosts: string, kills: number): Promise<void> {
  const { name, system, hasFolder } = result;
  const folder = hasFolder ? await mkdtemp(join(tmpdir(), 'crash-folder-')) : undefined;
  const running = new Set<Instance>();
  using _running = { [Symbol.dispose]: () => [...running].map((instance) => instance.kill()) };
  const start = async (crashFolder: string | undefined): Promise<Instance> => {
    const instance = new Instance(system, hosts, crashFolder);
    running.add(instance);
    await instance.until('serves');
    return instance;
  };
  const end = (instance: Instance, signal: NodeJS.Signals): Promise<unknown> => {
    running.delete(instance);
    return instance.kill(signal);
  };
  const nextLeader = async (): Promise<Instance> => {
    const leaders = () => [...running].filter((instance) => instance.timeOf('leads') !== undefined);
    await until(async () => leaders().length > 0, PATIENCE_MS);
    const [leader, ...others] = leaders();
    assert(leader !== undefined && others.length === 0, `there are ${leaders().length} leaders`);
    return leader;
  };

  for (let count = 0; count < kills; count++) {
    while (running.size < KILLS[name].instances) await start(folder);
    const leader = await nextLeader();
    await sleep(300 + 500 * Math.random());
    const killedAt = sharedNow();
    await end(leader, 'SIGKILL');
    const restarted = running.size === 0 ? await start(folder) : undefined;
    result.leaderlessMs.push(((await nextLeader()).timeOf('leads') ?? Number.NaN) - killedAt);
    if (restarted === undefined || !hasFolder) continue;
    const plain = await start(undefined);
    result.addedMs.push(connectMsOf(restarted) - connectMsOf(plain));
    await end(plain, 'SIGTERM');
  }
}

/** An instance of ours serves as soon as it has connected. */
const connectMsOf = (instance: Instance): number =>
  (instance.timeOf('serves') ?? Number.NaN) - (instance.timeOf('connects') ?? Number.NaN);

const titleOf = ({ system, hasFolder }: Result): string =>
  system === 'redis' ? 'redlock' : `${SYSTEM_TITLES[system]}${hasFolder ? ', crashFolder' : ''}`;

function toRow(result: Result): (string | number)[] {
  const { name, hasFolder, leaderlessMs, addedMs } = result;
  const { title, goal, isMet } = KILLS[name];
  const seconds = (ms: number): string => (ms / 1000).toFixed(3);
  return [
    title,
    titleOf(result),
    leaderlessMs.length,
    seconds(median(leaderlessMs)),
    seconds(Math.max(...leaderlessMs)),
    addedMs.length > 0 ? seconds(median(addedMs)) : '',
    ...(hasFolder ? [goal, isMet(result) ? 'met' : 'missed'] : ['', '']),
  ];
}
