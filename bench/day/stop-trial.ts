/** One event of `stops.ts` on one system: the servers, the instances, a steady flow of jobs, and the count of the harm. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { sharedNow } from '../jobs-systems.ts';
import { MeasuredEnsemble } from '../measured-ensemble.ts';
import { killAtExit, type Make } from '../servers.ts';
import { sum } from './harm.ts';
import { RedisServer } from './redis-server.ts';
import { INSTANCES } from './service.ts';
import { type Producer, QUEUES, type Report, stoppingSystem } from './stopping-systems.ts';
import type { SystemName } from './system.ts';
import { until } from './until.ts';

/** BullMQ needs up to 90 s to find the jobs of a dead worker. */
export const PATIENCE_MS = 120_000;
/** Keeps half of the workers of the slowest queue busy. */
const ADD_PAUSE_MS = 330;

export interface StopTrial {
  /** Jobs that were running when their instance was told to stop. Without any, the trial would prove nothing. */
  readonly jobsHit: number;
  readonly repeatedJobs: number;
  readonly crashes: number;
  readonly unfinishedJobs: number;
  readonly secondLeaders: number;
  /** The longest time from the end of a term, or from the error, until the next term. */
  readonly leaderlessMs: number;
  readonly story: readonly string[];
}

export class Instance {
  readonly reports: Report[] = [];
  /** What it has printed to stderr. */
  complaints = '';
  stoppedAt = Number.POSITIVE_INFINITY;
  endedAt = Number.POSITIVE_INFINITY;
  readonly #child: ChildProcess;

  constructor(system: SystemName, hosts: string, crashFolder = '') {
    const program = new URL('stopping-process.js', import.meta.url);
    this.#child = killAtExit(fork(program, [system, hosts, crashFolder], { silent: true }));
    const { stdout, stderr } = this.#child;
    if (stdout !== null) createInterface(stdout).on('line', (line) => this.reports.push(JSON.parse(line)));
    stderr?.on('data', (bytes) => (this.complaints += bytes));
    this.#child.on('close', () => (this.endedAt = sharedNow()));
  }

  timeOf(kind: Report['kind']): number | undefined {
    return this.reports.find((report) => report.kind === kind)?.at;
  }

  async until(kind: Report['kind']): Promise<void> {
    const hasReported = () => this.timeOf(kind) !== undefined;
    await until(async () => hasReported() || Number.isFinite(this.endedAt), PATIENCE_MS);
    if (!hasReported()) throw new Error(`an instance has not reported "${kind}": ${this.complaints}`);
  }

  /** Waits until it has a job, and resolves when it is gone. */
  async stop(how: 'SIGTERM' | 'uncaught error'): Promise<void> {
    await until(async () => this.jobsAt(sharedNow()) > 0, 5_000);
    this.stoppedAt = sharedNow();
    if (how === 'SIGTERM') this.#child.kill(how);
    else this.#child.send('throw');
    if (!(await until(async () => Number.isFinite(this.endedAt), PATIENCE_MS)))
      throw new Error(`an instance outlives ${how}`);
  }

  jobsAt(time: number): number {
    const count = (kind: Report['kind']) => this.reports.filter((each) => each.kind === kind && each.at <= time).length;
    return count('starts') - count('ends');
  }

  /** Resolves when it is gone. */
  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    if (this.#child.kill(signal)) await once(this.#child, 'exit');
  }
}

/** The first of the instances leads. `start` resolves when a new one serves. */
export type StopAct = (instances: readonly Instance[], start: () => Promise<Instance>) => Promise<void>;

export const runStopTrial = (act: StopAct, system: SystemName, makes: readonly [Make, ...Make[]]): Promise<StopTrial> =>
  withServers(system, makes, (hosts) => measure(act, system, hosts));

/** One Redis, or three servers of `make`. */
export async function withServers<T>(
  system: SystemName,
  makes: readonly [Make, ...Make[]],
  use: (hosts: string) => Promise<T>,
): Promise<T> {
  if (system === 'redis') {
    await using redis = await RedisServer.create();
    redis.start();
    await redis.untilServing();
    return await use(redis.host);
  }
  await using ensemble = await MeasuredEnsemble.start(makes, { size: 3 });
  return await use(ensemble.members.map(({ host }) => host).join());
}

async function measure(act: StopAct, system: SystemName, hosts: string): Promise<StopTrial> {
  await using producer = await stoppingSystem(system).produce(hosts);
  const instances: Instance[] = [];
  using _instances = { [Symbol.dispose]: () => instances.map((instance) => instance.kill()) };
  const start = async (): Promise<Instance> => {
    const instance = new Instance(system, hosts);
    instances.push(instance);
    await instance.until('serves');
    return instance;
  };
  await (await start()).until('leads');
  while (instances.length < INSTANCES) await start();

  const adding = new AbortController();
  const [jobs] = await Promise.all([
    addJobs(producer, adding.signal),
    sleep(2_000 + 1_000 * Math.random())
      .then(() => act([...instances], start))
      .finally(() => adding.abort()),
  ]);
  const hasLeader = () => termsOf(instances).some(({ to }) => to === Number.POSITIVE_INFINITY);
  const readJobs = () => Promise.all(jobs.map(([queue, id]) => producer.read(queue, id)));
  await until(async () => hasLeader() && (await readJobs()).every(({ isDone }) => isDone), PATIENCE_MS);

  const stored = await readJobs();
  const starts = instances.flatMap(({ reports }) => reports.flatMap(({ kind, id }) => (kind === 'starts' ? [id] : [])));
  const terms = termsOf(instances);
  const handOvers = terms
    .map((term, index) => ({ term, nextAt: terms[index + 1]?.from ?? Number.POSITIVE_INFINITY }))
    .filter(({ term, nextAt }) => Number.isFinite(Math.min(term.to, nextAt)));
  return {
    jobsHit: sum(
      instances.filter(({ stoppedAt }) => Number.isFinite(stoppedAt)).map((each) => each.jobsAt(each.stoppedAt)),
    ),
    repeatedJobs: starts.length - new Set(starts).size,
    crashes: sum(stored.map(({ crashes }) => crashes)),
    unfinishedJobs: stored.filter(({ isDone }) => !isDone).length,
    secondLeaders: handOvers.filter(({ term, nextAt }) => nextAt < term.to).length,
    leaderlessMs: Math.max(0, ...handOvers.map(({ term, nextAt }) => nextAt - term.idleFrom)),
    story: instances.flatMap(
      ({ complaints }, index) => complaints.match(/.+/g)?.map((line) => `instance ${index}: ${line}`) ?? [],
    ),
  };
}

/** @returns the queue and the id of each job */
async function addJobs(producer: Producer, signal: AbortSignal): Promise<(readonly [string, string])[]> {
  const jobs: (readonly [string, string])[] = [];
  for (let count = 0; !signal.aborted; count++) {
    const round = Object.keys(QUEUES).map((queue) => [queue, `${queue}-${count}`] as const);
    await Promise.all([...round.map(([queue, id]) => producer.add(queue, id)), sleep(ADD_PAUSE_MS)]);
    jobs.push(...round);
  }
  return jobs;
}

/** In the order of their starts. An instance leads once at most. A term ends with its signal, or else with its process. */
function termsOf(instances: readonly Instance[]): { from: number; idleFrom: number; to: number }[] {
  const terms = instances.flatMap((instance) => {
    const from = instance.timeOf('leads');
    const to = instance.timeOf('resigns') ?? instance.endedAt;
    return from === undefined ? [] : [{ from, idleFrom: instance.timeOf('throws') ?? to, to }];
  });
  return terms.sort((a, b) => a.from - b.from);
}
