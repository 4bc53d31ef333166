/** Measures each performance goal of the server, in turns with Apache ZooKeeper, and prints one table of medians. */
import { execFileSync } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { atLeast, atMost, GoalTable, NO_GOAL, partOfTheirs, timesTheirs } from './goal-table.ts';
import {
  createMillion,
  LoadConnection,
  prepare,
  runLoad,
  sendAll,
  setRequest,
  type Workload,
  watchRequest,
} from './load.ts';
import { type LoadTarget, runLoad as runProgram } from './load-program.ts';
import { echoRate, TIME_SCALE, watchNoise } from './machine.ts';
import { MeasuredEnsemble } from './measured-ensemble.ts';
import { cpuSecondsOf, type Make, MeasuredServer, makes, untilIdle } from './servers.ts';

const MAKES = makes();
/** The baseline shows whether latency got worse. It skips the other measures, which saves a third of the time. */
const WITH_BASELINE: readonly Make[] = process.env.BASELINE ? [...MAKES, 'baseline'] : MAKES;

type Group = (table: GoalTable, rounds: number) => Promise<void>;
const SINGLE = { connections: 1, window: 1 };
const PIPELINED = { connections: 1, window: 100 };
const MANY = { connections: 50, window: 20 };
type Shape = typeof SINGLE;

const portsOf = ({ hosts }: LoadTarget): number[] => hosts.split(',').map((host) => Number(host.split(':')[1]));

async function ownLoad(target: LoadTarget, operation: Workload, shape: Shape, seconds = 1) {
  await untilIdle();
  const ports = portsOf(target);
  const times = { seconds: seconds * TIME_SCALE, warmUpSeconds: 0.2 * TIME_SCALE };
  return runLoad({
    port: ports[0] ?? 0,
    ports,
    operation,
    ...shape,
    ...times,
    cpuSeconds: () => cpuSecondsOf(target.pids),
  });
}

async function load(target: LoadTarget, op: Workload, shape: Shape, seconds = 1) {
  // The generator in C needs epoll.
  if (process.platform !== 'linux') return ownLoad(target, op, shape, seconds);
  await untilIdle();
  // Without the clean-up, the faster server would run the later loads with a larger tree.
  const tree = op === 'create' && ({ root: '/created', cleanup: true } as const);
  const report = await runProgram(target, {
    op,
    ...shape,
    ...tree,
    seconds: seconds * TIME_SCALE,
    warmup: 0.2 * TIME_SCALE,
  });
  const p99Ms = (report.latency_us[op]?.p99 ?? Number.NaN) / 1000;
  return { operationsPerSecond: report.ops_per_s, operationsPerCpuSecond: report.ops_per_cpu_s, p99Ms };
}

const WARM_UP_SECONDS = 20;

/** Keeps one server or ensemble of each make running during `use`. */
async function withAll<T extends AsyncDisposable>(
  makes: readonly Make[],
  start: (make: Make) => Promise<T>,
  use: (all: T[]) => Promise<void>,
): Promise<void> {
  const all: T[] = [];
  try {
    for (const make of makes) all.push(await start(make));
    await use(all);
  } finally {
    for (const each of all) await each[Symbol.asyncDispose]();
  }
}

const inTurns = <T>(rounds: number, all: readonly T[]): T[] => Array.from({ length: rounds }, () => all).flat();

const startUp: Group = async (table, rounds) => {
  for (const make of inTurns(rounds, MAKES)) {
    await using server = await MeasuredServer.start(make);
    const { residentMb } = await server.usage();
    table.add(make, server.startUpMs, { name: 'empty server: start to the first reply', unit: 'ms', ...atMost(250) });
    table.add(make, residentMb, { name: 'empty server: resident memory', unit: 'MB', ...atMost(60) });
  }
};

type Case = readonly [operation: Workload, shape: Shape, timesTheirs: number];
const CASES: readonly Case[] = [
  ['set', MANY, 4],
  ['create', MANY, 4],
  ['set', PIPELINED, 4],
  ['create', PIPELINED, 4],
  ['get', MANY, 6],
  ['get', PIPELINED, 8],
  ['get', SINGLE, 1.6],
  ['set', SINGLE, 1.3],
];

const takesPart = ({ make }: MeasuredServer, shape?: Shape): boolean => make !== 'baseline' || shape === MANY;

async function measure(table: GoalTable, make: Make, target: LoadTarget, [op, shape, goal]: Case): Promise<void> {
  const result = await load(target, op, shape);
  const name = `${target.pids.length > 1 ? 'three servers: ' : ''}${op}, ${shape.connections} x ${shape.window}`;
  if (shape !== MANY)
    return table.add(make, result.operationsPerSecond, { name, unit: 'per second', ...timesTheirs(goal) });
  table.add(make, result.operationsPerCpuSecond, { name, unit: 'per CPU second', ...timesTheirs(goal) });
  table.add(make, result.operationsPerSecond, { name: `${name}: rate`, unit: 'per second', ...NO_GOAL });
  table.add(make, result.p99Ms, { name: `${name}: p99`, unit: 'ms', ...partOfTheirs(op === 'get' ? 1 / 3 : 1 / 2) });
}

const throughput: Group = (table, rounds) =>
  withAll(WITH_BASELINE, MeasuredServer.start, async (servers) => {
    for (const server of servers) {
      await prepare(server.port);
      const seconds = WARM_UP_SECONDS / (CASES.length + 1);
      await ownLoad(server, 'quota-multi', MANY, seconds);
      for (const [op, shape] of CASES) if (takesPart(server, shape)) await load(server, op, shape, seconds);
    }
    for (let round = 0; round < rounds; round++) {
      for (const each of CASES) {
        for (const server of servers) if (takesPart(server, each[1])) await measure(table, server.make, server, each);
      }
      for (const server of servers.filter((each) => takesPart(each))) {
        const plain = await ownLoad(server, 'set', MANY);
        const mixed = await ownLoad(server, 'quota-multi', MANY);
        const goal = { name: 'set, 50 x 20, with a quota and 1 multi in 100', unit: '% of plain', ...atLeast(66.7) };
        table.add(server.make, (100 * mixed.operationsPerSecond) / plain.operationsPerSecond, goal);
        // The generator may limit the plain rate, which would flatter the row above.
        const share = (100 * mixed.operationsPerCpuSecond) / plain.operationsPerCpuSecond;
        table.add(server.make, share, { ...goal, name: 'the same per CPU second', ...NO_GOAL });
      }
      for (const sync of [false, true]) {
        const name = `floor: Node echo${sync ? ' with write and fdatasync' : ''}, 1 x 1`;
        table.add('ours', await echoRate(sync, 0.4 * TIME_SCALE), { name, unit: 'per second', ...NO_GOAL });
      }
    }
  });

const threeServers: Group = (table, rounds) =>
  withAll(WITH_BASELINE, MeasuredEnsemble.start, async (ensembles) => {
    for (const ensemble of ensembles) {
      await prepare((await ensemble.leader()).clientPort);
      for (const shape of [MANY, SINGLE]) await load(await ensemble.target(), 'set', shape, WARM_UP_SECONDS / 2);
    }
    for (const ensemble of inTurns(rounds, ensembles)) {
      await measure(table, ensemble.make, await ensemble.target(), ['set', MANY, 5]);
      await measure(table, ensemble.make, await ensemble.target(), ['set', SINGLE, 1.1]);
    }
  });

async function openSessions(port: number, count: number): Promise<LoadConnection[]> {
  const all: LoadConnection[] = [];
  while (all.length < count)
    all.push(...(await Promise.all(Array.from({ length: 100 }, () => LoadConnection.open(port)))));
  return all;
}

/** With Java's default backlog of 50, a burst of 100 connections waits a second for retransmissions. */
const startForSessions = (make: Make) => MeasuredServer.start(make, undefined, { clientPortListenBacklog: 511 });

const sessions: Group = async (table, rounds) => {
  for (const make of inTurns(rounds, MAKES)) {
    await using server = await startForSessions(make);
    const startedAt = performance.now();
    const connections = await openSessions(server.port, 10_000);
    const rate = (1000 * connections.length) / (performance.now() - startedAt);
    await pause(2500 * TIME_SCALE);
    const { residentMb } = await server.usage();
    table.add(make, residentMb, { name: '10,000 idle sessions: resident memory', unit: 'MB', ...atMost(120) });
    table.add(make, rate, { name: 'new sessions, 100 at a time', unit: 'per second', ...NO_GOAL });
    for (const connection of connections) connection.close();
  }
};

const watchers: Group = async (table, rounds) => {
  for (const count of [1000, 10_000]) {
    for (const make of MAKES) {
      await using server = await startForSessions(make);
      await prepare(server.port);
      const connections = await openSessions(server.port, count);
      const setter = await LoadConnection.open(server.port);
      for (let round = 0; round < rounds; round++) {
        await Promise.all(connections.map((each) => each.sendAll([watchRequest('/bench')])));
        const events = connections.map((each) => each.nextEvent());
        const startedAt = performance.now();
        await Promise.all([setter.sendAll([setRequest('/bench')]), ...events]);
        const name = `${count.toLocaleString('en')} watchers: set to the last event`;
        table.add(make, performance.now() - startedAt, { name, unit: 'ms', ...partOfTheirs(1) });
      }
      for (const connection of [setter, ...connections]) connection.close();
    }
  }
};

const million: Group = (table, rounds) =>
  withAll(WITH_BASELINE, MeasuredServer.start, async (servers) => {
    const addResident = async (server: MeasuredServer, after: string): Promise<void> => {
      const name = `1,000,000 znodes: resident after ${after}`;
      table.add(server.make, (await server.usage()).residentMb, { name, unit: 'MB', ...atMost(400) });
    };
    for (const server of servers) await createMillion(server.port);
    await pause(5000 * TIME_SCALE);
    for (const server of servers) await addResident(server, 'creation');
    // The creation has warmed up our server already.
    for (const server of servers)
      await ownLoad(server, 'million', MANY, server.make === 'Apache ZooKeeper' ? WARM_UP_SECONDS : 4);
    for (const server of inTurns(rounds, servers)) {
      // The servers share a disk: one's unwritten snapshot must not stall another's log.
      await untilIdle();
      execFileSync('sync');
      // In a shorter round, only the fastest server would write much of a snapshot.
      const { gapMs } = await ownLoad(server, 'million', MANY, 5);
      table.add(server.make, gapMs, { name: '1,000,000 znodes: longest pause', unit: 'ms', ...partOfTheirs(1) });
    }
    const sets = Array.from({ length: 40_000 }, (_, i) => setRequest(`/d${i % 1000}/n${Math.floor(i / 1000)}`));
    for (let round = 0; round < rounds; round++) {
      for (const [i, old] of servers.entries()) {
        if (!takesPart(old)) continue;
        // Both servers take a snapshot when they start. Without new writes, later rounds would replay no log.
        await sendAll(old.port, sets, { window: 500 });
        await untilIdle();
        const server = await old.restart();
        servers[i] = server;
        const name = '1,000,000 znodes: restart after a kill';
        table.add(server.make, server.startUpMs, { name, unit: 'ms', ...partOfTheirs(1 / 1.5) });
        await addResident(server, 'the restart');
      }
    }
  });

export const GROUPS = { 'start-up': startUp, sessions, watchers, throughput, 'three-servers': threeServers, million };

/** Measures the groups, and prints the table. */
export async function goals(rounds: number, groups: readonly Group[] = Object.values(GROUPS)): Promise<void> {
  const table = new GoalTable();
  const noise = watchNoise();
  table.printHead();
  for (const group of groups) {
    await group(table, rounds).catch((error: unknown) => {
      console.error(`${group.name} failed, so its rows are incomplete:`, error);
      process.exitCode = 1;
    });
    table.printRows();
  }
  console.log(`\n${noise()}\n`);
}
