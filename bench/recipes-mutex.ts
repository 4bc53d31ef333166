/**
 * `npm run bench -- mutex`: pairs of acquire and release per second on a free mutex. Our recipe, its requests written
 * by hand, and Java Curator alternate on the same server.
 */
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { loadavg } from 'node:os';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { ClientProcesses, median, printTable } from './rates.ts';
import { CURATOR_JARS } from './recipes.ts';
import { MeasuredServer, makes } from './servers.ts';

const ROUND_MS = 800;
const JAVA_WARM_UP_MS = 20_000;
const WARM_UP_MS = 5_000;

/** Runs for `ms`, and returns the pairs per second. */
type Runner = (ms: number) => Promise<number>;

export async function mutex(rounds: number): Promise<void> {
  if (!CURATOR_JARS.every(existsSync)) return console.log('without the mutex: it needs libcurator-recipes-java');
  console.log(`Medians of ${rounds} rounds. Load average at the start: ${loadavg()[0]?.toFixed(1)}.\n`);
  using curator = startCurator();
  const rows: (string | number)[][] = [];
  // Apache's server comes first, and shares the long warm-up with Curator.
  for (const make of makes().toReversed()) {
    await using server = await MeasuredServer.start(make);
    await using recipe = await ClientProcesses.start('ours', server.port, 1);
    await using byHand = await ClientProcesses.start('by hand', server.port, 1);
    const runners = [runnerOf(recipe, 'recipe'), runnerOf(byHand, 'hand'), curator.runnerOn(server.hosts)];
    await Promise.all(runners.map((run) => run(rows.length === 0 ? JAVA_WARM_UP_MS : WARM_UP_MS)));
    const results = runners.map((run) => ({ run, rates: [] as number[] }));
    for (let round = 0; round < rounds; round++) for (const { run, rates } of results) rates.push(await run(ROUND_MS));
    const [ours = 0, hand = 0, theirs = 0] = results.map(({ rates }) => median(rates));
    rows.push([make === 'ours' ? 'our server' : 'Apache ZooKeeper', ours, hand, theirs, (ours / theirs).toFixed(2)]);
  }
  printTable(['pairs per second', 'ours', 'by hand', 'Java Curator', 'ours / Curator'], rows);
}

function runnerOf(client: ClientProcesses, name: string): Runner {
  return async (ms) => {
    const [report] = await client.send(1, { kind: 'lock', name, inFlight: 1, ms });
    return report === undefined ? Number.NaN : (1000 * report.operations) / report.elapsedMs;
  };
}

function startCurator(): Disposable & { runnerOn(hosts: string): Runner } {
  const source = fileURLToPath(new URL('../MutexPairs.java', import.meta.url));
  const args = ['-Xmx512m', '-Dzookeeper.sasl.client=false', '-cp', CURATOR_JARS.join(':'), source];
  const child = spawn('java', args, { stdio: ['pipe', 'pipe', 'inherit'] });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return {
    runnerOn: (hosts) => async (ms) => {
      child.stdin.write(`${hosts} ${ms}\n`);
      const { done, value } = await lines.next();
      if (done) throw new Error('MutexPairs.java has exited');
      return Number(value);
    },
    [Symbol.dispose]: () => void child.kill(),
  };
}
