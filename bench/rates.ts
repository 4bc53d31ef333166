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
const ROUND_MS = 1_000;
const WARM_UP_MS = 3_000;
const SELECTED = new RegExp(process.env.RECIPES ?? '');

interface Measure {
  readonly title: string;
  readonly processes: number;
  readonly inFlight: number;
  /** The backlog of each round. Without it, the measure is one of locks. */
  readonly jobs?: number;
}

const MEASURES: readonly Measure[] = [
  { title: 'one lock, taken and released', processes: 1, inFlight: 1 },
  { title: '100 locks at once', processes: 1, inFlight: 100 },
  { title: '8 processes contending for one lock', processes: 8, inFlight: 1 },
  { title: 'jobs consumed with default settings', processes: 1, inFlight: 1, jobs: 2_000 },
  { title: 'jobs consumed, 50 in flight', processes: 1, inFlight: 50, jobs: 5_000 },
  { title: 'jobs consumed by 4 workers, 50 in flight', processes: 4, inFlight: 50, jobs: 5_000 },
];

interface Server extends AsyncDisposable {
  readonly port: number;
  requestCount?(): Promise<number>;
}

export async function rates(rounds: number): Promise<void> {
  console.log(`Medians of ${rounds} rounds. Load average at the start: ${loadavg()[0]?.toFixed(1)}.\n`);
  console.log(
    `| measure | system | per second | client CPU, µs | requests | largest share, % |\n${'| --- '.repeat(6)}|`,
  );
  for (const system of ['ours', 'Redis', 'etcd'] as const) {
    await using server = system === 'ours' ? await MeasuredServer.start('ours') : await startPeer(system);
    if (server === undefined) continue;
    for (const measure of MEASURES) {
      if (!SELECTED.test(measure.title) || (system === 'etcd' && measure.jobs !== undefined)) continue;
      console.log(
        `| ${measure.title} | ${system} | ${(await figuresOf(measure, system, server, rounds)).join(' | ')} |`,
      );
    }
  }
}

async function figuresOf(measure: Measure, system: SystemName, server: Server, rounds: number): Promise<string[]> {
  const program = new URL('rates-process.js', import.meta.url);
  const children = Array.from({ length: measure.processes }, () => fork(program, [system, `${server.port}`]));
  const exits = children.map((child) => once(child, 'exit'));
  const failure = Promise.race(exits).then(() => Promise.reject(new Error(`a client of ${system} has exited`)));
  const results: Awaited<ReturnType<typeof runRound>>[] = [];
  const runAll = async () => {
    await Promise.all(children.map((child) => once(child, 'message')));
    await runRound(measure, server, children, WARM_UP_MS);
    while (results.length < rounds) results.push(await runRound(measure, server, children, ROUND_MS));
  };
  try {
    await Promise.race([runAll(), failure]);
  } finally {
    for (const child of children) if (child.connected) child.disconnect();
    await Promise.all(exits);
  }
  return (['rate', 'cpuUs', 'requests', 'share'] as const).map((figure) => {
    const median = results.map((result) => result[figure]).sort((a, b) => a - b)[rounds >> 1];
    return median ? median.toFixed(figure === 'requests' ? 1 : 0) : '–';
  });
}

async function runRound({ inFlight, jobs }: Measure, server: Server, children: readonly ChildProcess[], ms: number) {
  const name = crypto.randomUUID().slice(0, 8);
  if (jobs !== undefined) await send(children.slice(0, 1), { kind: 'fill', name, count: jobs });
  const before = (await server.requestCount?.()) ?? 0;
  const reports = await (jobs === undefined
    ? send(children, { kind: 'lock', name, inFlight, ms })
    : drain(children, { kind: 'consume', name, inFlight }, jobs));
  const sum = (field: keyof Report) => reports.reduce((total, report) => total + report[field], 0);
  const max = (field: keyof Report) => Math.max(...reports.map((report) => report[field]));
  const operations = sum('operations');
  return {
    rate: (1000 * operations) / max('elapsedMs'),
    cpuUs: sum('cpuUs') / operations,
    requests: (((await server.requestCount?.()) ?? 0) - before) / operations,
    share: (100 * max('operations')) / operations,
  };
}

async function drain(children: readonly ChildProcess[], order: Order, jobs: number): Promise<Report[]> {
  let reports = await send(children, order);
  while (reports.reduce((done, { operations }) => done + operations, 0) < jobs) {
    await sleep(100);
    reports = await send(children, { kind: 'report' });
  }
  return send(children, { kind: 'stop' });
}

const send = (children: readonly ChildProcess[], order: Order): Promise<Report[]> =>
  Promise.all(
    children.map(async (child) => {
      child.send(order);
      return (await once(child, 'message'))[0];
    }),
  );

/** Undefined, with a printed reason, if the peer is not installed. */
async function startPeer(system: 'Redis' | 'etcd'): Promise<Server | undefined> {
  const command = system === 'Redis' ? 'redis-server' : 'etcd';
  if (process.env.PEERS === undefined || spawnSync(command, ['--version']).error !== undefined) {
    console.log(`without ${system}: it needs PEERS and ${command}`);
    return undefined;
  }
  const port = await freePort();
  const [clients, members] = [port, await freePort()].map((each) => `http://127.0.0.1:${each}`);
  const flags =
    system === 'Redis'
      ? `--bind 127.0.0.1 --port ${port} --appendonly yes --appendfsync always`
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
