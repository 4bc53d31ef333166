/**
 * Compares an ensemble of three of our servers with one of Apache ZooKeeper, in turns, on loopback and one disk. It
 * measures operations per CPU second, write latency, failover time, a follower's catch-up time, and memory. Five rounds
 * take about a quarter of an hour.
 *
 * The load comes from `zkload.c` (`load-program.ts`). A single connection goes to a follower;
 * several are spread over all three servers.
 */
import { atMost, GoalTable, partOfTheirs, timesTheirs } from './goal-table.ts';
import { type LoadOptions, runLoad } from './load-program.ts';
import { MeasuredEnsemble } from './measured-ensemble.ts';
import { makes } from './servers.ts';

const MANY = { connections: 50, window: 20 };
const TIMES: LoadOptions = { seconds: 2, warmup: 0.5 };

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Starts one ensemble per implementation. They run side by side, because an idle one costs almost nothing. */
async function withEnsembles(
  tickTimeMs: number,
  work: (ensembles: readonly MeasuredEnsemble[]) => Promise<void>,
): Promise<void> {
  const ensembles: MeasuredEnsemble[] = [];
  try {
    for (const make of makes()) ensembles.push(await MeasuredEnsemble.start(make, { tickTimeMs }));
    await work(ensembles);
  } finally {
    for (const ensemble of ensembles) await ensemble[Symbol.asyncDispose]();
  }
}

async function throughput(ensemble: MeasuredEnsemble, table: GoalTable): Promise<void> {
  const { make } = ensemble;
  const target = await ensemble.target();
  for (const { op, factor } of [
    { op: 'set', factor: 2.5 },
    { op: 'get', factor: 4 },
  ]) {
    const report = await runLoad(target, { op, ...MANY, ...TIMES });
    const name = `three servers: ${op}, 50 x 20`;
    table.add(make, report.ops_per_cpu_s, { name, unit: 'a CPU second of all three', ...timesTheirs(factor) });
    table.add(make, report.ops_per_s, { name: `${name}: rate`, unit: 'a second', ...timesTheirs(1) });
  }
  for (const { window, factor } of [
    { window: 1, factor: 1.4 },
    { window: 100, factor: 4 },
  ]) {
    const report = await runLoad(target, { op: 'set', connections: 1, window, ...TIMES });
    const name = `three servers: set, 1 x ${window}`;
    table.add(make, report.ops_per_s, { name, unit: 'a second', ...timesTheirs(factor) });
  }
}

const ENDS = { killed: 'SIGKILL', stopped: 'SIGTERM' } as const;

/** Measures the time from the leader's end to the next acknowledged write. One session starts on each server. */
async function failover(
  ensemble: MeasuredEnsemble,
  how: keyof typeof ENDS,
  tickTimeMs: number,
  table: GoalTable,
): Promise<void> {
  const leader = await ensemble.leader();
  const load = runLoad(await ensemble.target(), {
    ...{ op: 'set', connections: 3, nodes: 10, 'no-prefill': true, reconnect: true },
    ...{ seconds: 4, warmup: 0.5 },
  });
  await pause(2000);
  await leader.kill(ENDS[how]);
  const name = `leader ${how}, to the next write (tickTime ${tickTimeMs})`;
  table.add(ensemble.make, (await load).max_gap_ms, { name, unit: 'ms', ...atMost(350) });
  leader.start();
  await ensemble.untilServing();
  await pause(1000);
}

const BEHIND = 100_000;

async function behind(ensemble: MeasuredEnsemble, table: GoalTable): Promise<void> {
  const follower = await ensemble.follower();
  await follower.kill();
  await runLoad(ensemble.targetWithout(follower), { op: 'set', ...MANY, ops: BEHIND, warmup: 0 });
  const startedAt = performance.now();
  follower.start();
  await follower.untilServing();
  const name = `a follower ${BEHIND.toLocaleString('en')} transactions behind: start to serving`;
  table.add(ensemble.make, performance.now() - startedAt, { name, unit: 'ms', ...partOfTheirs(1) });
}

async function memory(ensemble: MeasuredEnsemble, when: string, table: GoalTable): Promise<void> {
  const name = `three servers, ${when}: resident memory of each`;
  table.add(ensemble.make, await ensemble.residentMb(), { name, unit: 'MB', ...partOfTheirs(1) });
}

/** Warms up the JIT compiler, equally long for both implementations. */
async function warmUp(ensemble: MeasuredEnsemble): Promise<void> {
  for (const op of ['get', 'set']) await runLoad(await ensemble.target(), { op, ...MANY, seconds: 6 });
}

/** Runs a measurement of each ensemble, in turns, and prints what came out. */
async function inTurns(
  rounds: number,
  ensembles: readonly MeasuredEnsemble[],
  table: GoalTable,
  measure: (ensemble: MeasuredEnsemble) => Promise<void>,
): Promise<void> {
  for (let round = 0; round < rounds; round++) for (const ensemble of ensembles) await measure(ensemble);
  table.printRows();
}

/** Measures everything, and prints the table. */
export async function ensembles(rounds: number): Promise<void> {
  const table = new GoalTable();
  table.printHead();
  await withEnsembles(2000, async (each) => {
    await inTurns(1, each, table, (ensemble) => memory(ensemble, 'just started', table));
    for (const ensemble of each) await warmUp(ensemble);
    await inTurns(rounds, each, table, (ensemble) => throughput(ensemble, table));
    await inTurns(1, each, table, (ensemble) => memory(ensemble, 'after the load', table));
    await inTurns(Math.min(rounds, 3), each, table, (ensemble) => behind(ensemble, table));
  });
  for (const tickTimeMs of [2000, 200]) await failovers(rounds, tickTimeMs, table);
}

/** Only the part about a leader's end. */
export async function failovers(rounds: number, tickTimeMs = 2000, table = new GoalTable()): Promise<void> {
  await withEnsembles(tickTimeMs, async (each) => {
    for (const ensemble of each) {
      await runLoad(await ensemble.target(), { op: 'set', connections: 6, window: 10, nodes: 10, seconds: 5 });
    }
    await inTurns(rounds, each, table, async (ensemble) => {
      await failover(ensemble, 'killed', tickTimeMs, table);
      await failover(ensemble, 'stopped', tickTimeMs, table);
    });
  });
}

/** Starts five of our servers together, again and again. A member that is left out would wait for 20 s. */
export async function parallelStarts(count: number): Promise<void> {
  await using ensemble = await MeasuredEnsemble.start('ours', { size: 5 });
  const spans: number[] = [];
  for (let i = 0; i < count; i++) spans.push(Math.round(await ensemble.restartTogether()));
  spans.sort((a, b) => a - b);
  console.log(
    `${count} starts; from the first server that serves to the last: median ${spans[count >> 1]} ms, longest ${spans.at(-1)} ms`,
  );
}
