/**
 * `npm run bench -- day --overload`: whether servers that are only slow drive their clients to and fro.
 *
 * Many clients hold a lock each, and write as fast as three servers let them. On top of that, servers stall by SIGSTOP
 * and run for 2 s, in turns. Each case runs with the default policy `lease`, and again with `standard`.
 * A move is a SUSPENDED. An election moves every client under any policy, so the table counts elections too.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { MeasuredEnsemble, type Member } from '../measured-ensemble.ts';
import { printTable } from '../rates.ts';
import { ask } from '../servers.ts';
import { sum } from './harm.ts';
import type { Options, SlowServers } from './options.ts';
import type { Clients, Counts } from './overload-process.ts';
import { forkAll } from './remote.ts';

const PROCESSES = 3;
const RUNNING_MS = 2_000;
const POLICIES = ['lease', 'standard'] as const;

interface Case {
  readonly slow: SlowServers;
  /** 0 if the load alone slows the servers. */
  readonly stallMs: number;
  readonly policy: (typeof POLICIES)[number];
}

const TITLES = [
  ...['slow servers', 'policy', 'stalls', 'elections', 'moves per client', 'most moves', 'lost locks'],
  ...['lost sessions', 'writes per second', 'failed writes', 'longest write, s'],
];

export async function overload(options: Options): Promise<void> {
  const cases = options.stallsMs.flatMap((stallMs) =>
    (stallMs === 0 ? (['all'] as const) : options.slow).flatMap((slow) =>
      POLICIES.map((policy): Case => ({ slow, stallMs, policy })),
    ),
  );
  const rows = [];
  for (const each of cases) {
    const title = each.stallMs === 0 ? 'only the load' : `${each.slow}, for ${each.stallMs / 1000} s`;
    for (let run = 1; run <= options.runs; run++) {
      const row = [title, each.policy, ...(await measure(each, options))];
      // The table comes last. These lines keep the figures if the user stops the run.
      console.error(`run ${run} of ${options.runs}: ${row.join(' | ')}`);
      rows.push(row);
    }
  }
  console.log(`\n${options.clients} clients, each with a lock and ${options.depth} writes of 1 KB in flight.\n`);
  printTable(TITLES, rows);
}

async function measure({ slow, stallMs, policy }: Case, options: Options): Promise<(string | number)[]> {
  await using ensemble = await MeasuredEnsemble.start('ours');
  const hosts = ensemble.members.map(({ host }) => host).join();
  await using processes = forkAll<Clients>(new URL('overload-process.js', import.meta.url), PROCESSES);
  const names = Array.from({ length: options.clients }, (_, at) => `client-${at}`);
  const shareOf = (index: number) => names.filter((_, at) => at % PROCESSES === index);
  await Promise.all(processes.map((each, index) => each.call('connect', hosts, policy, shareOf(index))));
  const stalling = slow === 'all' ? ensemble.members : [await ensemble[slow]()];
  const firstEpoch = await epochOf(ensemble);

  const startedAt = performance.now();
  await Promise.all(processes.map((each) => each.call('write', options.depth)));
  await sleep(RUNNING_MS);
  // The number of stalls does not depend on the machine's load, so that both policies get the same.
  const cycles = Math.ceil((options.durationMs - RUNNING_MS) / (stallMs + RUNNING_MS));
  for (let cycle = 0; cycle < cycles; cycle++) {
    if (stallMs > 0) await stall(stalling, stallMs);
    await sleep(RUNNING_MS);
  }
  const counts = (await Promise.all(processes.map((each) => each.call('counts')))).flat();
  const seconds = (performance.now() - startedAt) / 1000;
  // Without the load, the servers answer in time.
  await processes[Symbol.asyncDispose]();

  const all = (key: keyof Counts) => counts.map((each) => each[key]);
  return [
    stallMs > 0 ? cycles : 0,
    (await epochOf(ensemble)) - firstEpoch,
    (sum(all('moves')) / counts.length).toFixed(2),
    Math.max(...all('moves')),
    sum(all('lostLocks')),
    sum(all('lostSessions')),
    Math.round(sum(all('writes')) / seconds),
    sum(all('failedWrites')),
    (Math.max(...all('longestWriteMs')) / 1000).toFixed(1),
  ];
}

async function stall(servers: readonly Member[], ms: number): Promise<void> {
  for (const server of servers) server.freeze();
  await sleep(ms);
  for (const server of servers) server.thaw();
}

/** Each new leader raises the epoch, which is the upper half of a zxid. */
async function epochOf(ensemble: MeasuredEnsemble): Promise<number> {
  await ensemble.untilServing();
  const answer = await ask((await ensemble.leader()).clientPort, 'srvr');
  const zxid = /Zxid: (0x[\da-f]+)/.exec(answer ?? '')?.[1];
  return zxid === undefined ? Number.NaN : Number(BigInt(zxid) >> 32n);
}
