/**
 * `npm run bench -- interfaces`: the cost of each feature through each of its interfaces, on a server and in a folder,
 * with n and with 10 n operations. RECIPES selects cases by a regular expression.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Case, FEATURES, load, sdk } from './interfaces-cases.ts';
import { MeasuredServer } from './servers.ts';

const SELECTED = new RegExp(process.env.RECIPES ?? '');
const REQUESTS = 'tracing:zookeeper:request:start';
/** The small input runs so often, and its cheaper run counts. That also warms the code up. */
const SMALL_RUNS = 2;
const GROWTH_MAX = 1.5;

/** In µs. The process has the threads of the compiler, the garbage collector and a folder's host too. */
const MEASURES = ['wall', 'thread', 'process', 'requests'] as const;
type Cost = Record<(typeof MEASURES)[number], number>;

let requests = 0;
const countRequest = () => void requests++;
const total = ({ user, system }: NodeJS.CpuUsage) => user + system;
const readMeters = (): Cost => ({
  wall: performance.now() * 1000,
  thread: total(process.threadCpuUsage()),
  process: total(process.cpuUsage()),
  requests,
});

/** All paths have the same length. */
let serial = 10_000;

/** The cost per operation. Each run has a new client, so that nothing of an earlier one goes on. */
async function measure(prepare: Case, address: string, n: number): Promise<Cost> {
  await using client = await sdk.connect(address);
  const path = await client.create(`/i${serial++}`);
  const run = await prepare({ client, path, n });
  const before = readMeters();
  await run();
  const cost = readMeters();
  for (const name of MEASURES) cost[name] = (cost[name] - before[name]) / n;
  return cost;
}

async function toCells(prepare: Case, address: string, n: number): Promise<string[]> {
  const runs: Cost[] = [];
  while (runs.length < SMALL_RUNS) runs.push(await measure(prepare, address, n));
  const large = await measure(prepare, address, 10 * n);
  return MEASURES.map((name) => {
    const small = Math.min(...runs.map((cost) => cost[name]));
    const text = [small, large[name]].map((each) => each.toFixed(name === 'requests' ? 2 : 0)).join(' → ');
    return large[name] > small * GROWTH_MAX ? `**${text}**` : text;
  });
}

export async function interfaces(): Promise<void> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'bench-folder-'));
  const { embedded } = await load<{ embedded(folder: string): string }>('embedded.js');
  subscribe(REQUESTS, countRequest);
  console.log('Per operation, with n → 10 n of them. Times are in µs. Bold: grows by more than half.\n');
  console.log("| feature | interface | n | place | wall | CPU, client's thread | CPU, process | requests |");
  console.log(`${'| --- '.repeat(MEASURES.length + 4)}|`);
  for (const [index, { feature, n, cases }] of FEATURES.entries()) {
    const selected = Object.entries(cases).filter(([name]) => SELECTED.test(`${feature}: ${name}`));
    if (selected.length === 0) continue;
    // Each feature starts with an empty tree. The idle client keeps the folder's host running.
    await using server = await MeasuredServer.start('ours');
    const places = { server: server.hosts, folder: embedded(join(folder.path, `${index}`)) };
    await using _idle = await sdk.connect(places.folder);
    for (const [place, address] of Object.entries(places)) {
      for (const [name, prepare] of selected)
        console.log(`| ${[feature, name, n, place, ...(await toCells(prepare, address, n))].join(' | ')} |`);
    }
  }
  unsubscribe(REQUESTS, countRequest);
}
