/**
 * `npm run bench -- rates`: locks and jobs per second on our server. It also measures Redis and etcd, if their servers
 * are on the PATH and the folder PEERS has their packages. All three sync each write to disk. RECIPES selects measures
 * by a regular expression.
 */
import { type ChildProcess, fork, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Order, Report } from './rates-process.ts';
import type { SystemName } from './rates-systems.ts';
import { freePort, MeasuredServer } from './servers.ts';

/** Rounds of locks take a fixed time. Rounds of jobs end with their backlog. */
const ROUND_MS = 600;
/** For locks, and again for jobs. Eight processes share the cores, and each compiles its own code. */
const WARM_UP_MS = 15_000;
const PROCESSES = 8;
const WORKERS = 4;
const SELECTED = new RegExp(process.env.RECIPES ?? '');

interface Measure {
  readonly title: string;
  readonly processes: number;
  readonly inFlight: number;
  /** The backlog of each round. Without it, the measure is one of locks. */
  readonly jobs?: number;
  /** Of a round of locks. */
  readonly roundMs?: number;
}

const MEASURES: readonly Measure[] = [
  { title: 'one lock, taken and released', processes: 1, inFlight: 1 },
  { title: '100 locks at once', processes: 1, inFlight: 100 },
  { title: '8 processes contending for one lock', processes: PROCESSES, inFlight: 1 },
  { title: 'jobs consumed with default settings', processes: 1, inFlight: 1, jobs: 1_200 },
  { title: 'jobs consumed, 50 in flight', processes: 1, inFlight: 50, jobs: 4_000 },
  { title: 'jobs consumed by 4 workers, 50 in flight', processes: WORKERS, inFlight: 50, jobs: 4_000 },
];

/** Processes that wait for one lock run so little code that the JIT compiler would need minutes. */
const WARM_UP: Measure = { title: 'warm-up', processes: PROCESSES, inFlight: 20 };

interface Server extends AsyncDisposable {
  readonly port: number;
  requestCount?(): Promise<number>;
}

type Count = Exclude<keyof Report, 'waitsMs'>;
type Round = Record<'rate' | 'cpuUs' | 'requests' | 'share', number>;

const SYSTEMS = ['ours', 'by hand', 'Redis', 'etcd'] as const;

/** etcd has no queue, and only our workers are measured for how they share. */
const takesPart = (system: SystemName, { jobs, processes }: Measure): boolean =>
  jobs === undefined || system === 'ours' || (system !== 'etcd' && processes === 1);

export async function rates(rounds: number): Promise<void> {
  console.log(`Medians of ${rounds} rounds. Load average at the start: ${loadavg()[0]?.toFixed(1)}.\n`);
  const rows = MEASURES.filter(({ title }) => SELECTED.test(title)).map((measure) => ({
    measure,
    results: new Map<SystemName, Round[]>(),
  }));
  await using ours = await MeasuredServer.start('ours');
  for (const system of SYSTEMS) {
    const isPeer = system === 'Redis' || system === 'etcd';
    await using peer = isPeer ? await startPeer(system) : undefined;
    const server = isPeer ? peer : ours;
    if (server === undefined) continue;
    await using clients = await ClientProcesses.start(system, server.port, PROCESSES);
    // Jobs have their own processes, so that they leave nothing behind for the other rows.
    await using workers = await ClientProcesses.start(system, server.port, WORKERS);
    const ownRows = rows.filter(({ measure }) => takesPart(system, measure));
    const ofJobs = ownRows.map(({ measure }) => measure).filter(({ jobs }) => jobs !== undefined);
    if (ofJobs.length < ownRows.length) await warmUp([WARM_UP, WARM_UP, { ...WARM_UP, processes: 1 }], server, clients);
    if (ofJobs.length > 0) await warmUp(ofJobs, server, workers);
    // The measures alternate, so that a noisy moment spoils one round of each. The first round is a warm-up, too.
    for (let round = 0; round <= rounds; round++) {
      for (const { measure, results } of ownRows) {
        const result = await runRound(measure, server, measure.jobs === undefined ? clients : workers);
        if (round > 0) results.set(system, [...(results.get(system) ?? []), result]);
      }
    }
  }
  printTable(
    ['per second', ...SYSTEMS, 'ours: client CPU, µs', 'requests', 'largest share, %'],
    rows.map(({ measure, results }) => {
      const of = (figure: keyof Round, system: SystemName = 'ours') =>
        median(results.get(system)?.map((round) => round[figure]) ?? []);
      const rates = SYSTEMS.map((system) => of('rate', system));
      return [measure.title, ...rates, of('cpuUs'), of('requests').toFixed(1), of('share')];
    }),
  );
}

export const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN;

/** Prints Markdown. Numbers are rounded. */
export function printTable(titles: readonly string[], rows: readonly (string | number)[][]): void {
  const toText = (cell: string | number) =>
    Number.isNaN(cell) ? '–' : cell.toLocaleString('en', { maximumFractionDigits: 0 });
  const lines = rows.map((row) => row.map(toText));
  const widths = titles.map((_title, at) => Math.max(...[titles, ...lines].map((line) => line[at]?.length ?? 0)));
  for (const line of [titles, widths.map((width) => '-'.repeat(width)), ...lines]) {
    console.log(`| ${line.map((text, at) => text.padEnd(widths[at] ?? 0)).join(' | ')} |`);
  }
}

async function warmUp(measures: readonly Measure[], server: Server, clients: ClientProcesses): Promise<void> {
  for (const endsAt = performance.now() + WARM_UP_MS; performance.now() < endsAt;) {
    for (const measure of measures) await runRound(measure, server, clients);
  }
}

export async function runRound(
  measure: Measure,
  server: Pick<Server, 'requestCount'>,
  clients: ClientProcesses,
): Promise<Round> {
  const { processes, inFlight, jobs, roundMs = ROUND_MS } = measure;
  // Locks keep their paths, so that a round does not measure their creation.
  const name = jobs === undefined ? 'lock' : crypto.randomUUID().slice(0, 8);
  if (jobs !== undefined) await clients.send(1, { kind: 'fill', name, count: jobs });
  const before = (await server.requestCount?.()) ?? 0;
  let reports = await clients.send(
    processes,
    jobs === undefined ? { kind: 'lock', name, inFlight, ms: roundMs } : { kind: 'consume', name, inFlight },
  );
  const sum = (field: Count) => reports.reduce((total, report) => total + report[field], 0);
  const max = (field: Count) => Math.max(...reports.map((report) => report[field]));
  if (jobs !== undefined) {
    while (sum('operations') < jobs) {
      await sleep(100);
      reports = await clients.send(processes, { kind: 'report' });
    }
    reports = await clients.send(processes, { kind: 'stop' });
  }
  const operations = sum('operations');
  return {
    rate: (1000 * operations) / max('elapsedMs'),
    cpuUs: sum('cpuUs') / operations,
    requests: (((await server.requestCount?.()) ?? 0) - before) / operations,
    share: (100 * max('operations')) / operations,
  };
}

/** Processes of `rates-process.ts`, each with one connection. */
export class ClientProcesses implements AsyncDisposable {
  readonly #children: readonly ChildProcess[];
  readonly #exits: readonly Promise<unknown>[];
  readonly #failure: Promise<never>;

  private constructor(system: SystemName, port: number, length: number) {
    const program = new URL('rates-process.js', import.meta.url);
    this.#children = Array.from({ length }, () => fork(program, [system, `${port}`]));
    this.#exits = this.#children.map((child) => once(child, 'exit'));
    this.#failure = Promise.race(this.#exits).then(() => Promise.reject(new Error(`a client of ${system} has exited`)));
  }

  static async start(system: SystemName, port: number, count: number): Promise<ClientProcesses> {
    const clients = new ClientProcesses(system, port, count);
    await clients.#answersOf(clients.#children);
    return clients;
  }

  /** Sends the order to the first `count` processes. */
  send(count: number, order: Order): Promise<Report[]> {
    const children = this.#children.slice(0, count);
    for (const child of children) child.send(order);
    return this.#answersOf(children);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children) if (child.connected) child.disconnect();
    await Promise.all(this.#exits);
  }

  #answersOf(children: readonly ChildProcess[]): Promise<Report[]> {
    return Promise.race([Promise.all(children.map(async (child) => (await once(child, 'message'))[0])), this.#failure]);
  }
}

export const PEER_COMMANDS = { Redis: 'redis-server', etcd: 'etcd' } as const;

/** Prints the reason if the peer is not installed. */
export function hasPeer(system: keyof typeof PEER_COMMANDS): boolean {
  const command = PEER_COMMANDS[system];
  if (process.env.PEERS !== undefined && spawnSync(command, ['--version']).error === undefined) return true;
  console.log(`without ${system}: it needs PEERS and ${command}`);
  return false;
}

/** Redis syncs each write to disk, as our server does. With `REDIS_SYNC=no` it has its defaults, and only takes snapshots. */
export const redisFlags = (port: number): string =>
  `--bind 127.0.0.1 --port ${port}${process.env.REDIS_SYNC === 'no' ? '' : ' --appendonly yes --appendfsync always'}`;

/** Undefined, with a printed reason, if the peer is not installed. */
export async function startPeer(system: keyof typeof PEER_COMMANDS): Promise<Server | undefined> {
  if (!hasPeer(system)) return undefined;
  const command = PEER_COMMANDS[system];
  const port = await freePort();
  const [clients, members] = [port, await freePort()].map((each) => `http://127.0.0.1:${each}`);
  const flags =
    system === 'Redis'
      ? redisFlags(port)
      : `--listen-client-urls ${clients} --advertise-client-urls ${clients} --listen-peer-urls ${members} ` +
        `--initial-advertise-peer-urls ${members} --initial-cluster default=${members}`;
  const cwd = await mkdtemp(join(tmpdir(), 'bench-peer-'));
  const child = spawn(command, flags.split(' '), { cwd });
  const ended = once(child, 'exit').then(() => rm(cwd, { recursive: true }));
  await new Promise<void>((resolve, reject) => {
    for (const output of [child.stdout, child.stderr])
      output.on('data', (text) => /ready to (accept|serve)/i.test(`${text}`) && resolve());
    ended.then(() => reject(new Error(`${command} has exited with code ${child.exitCode}`)), reject);
  });
  return {
    port,
    [Symbol.asyncDispose]() {
      child.kill('SIGKILL');
      return ended;
    },
  };
}
