/** The rounds of `jobs.ts`. Server and workers have processes of their own; this process is the producer. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Order, Report } from './jobs-process.ts';
import { type JobData, type Producer, SYSTEMS, type System, type SystemName, sharedNow } from './jobs-systems.ts';
import { TIME_SCALE } from './machine.ts';
import { median } from './rates.ts';

export interface Load {
  readonly workers: number;
  readonly concurrency: number;
  readonly jobs: number;
  /** Jobs take 20 to 50 ms. Otherwise they return at once. */
  readonly isTimed?: boolean;
  /** The key of all jobs. */
  readonly key?: string;
  /** A limit for the starts of all workers together. */
  readonly perSecond?: number;
  /** Ends the round early. */
  readonly limitMs?: number;
}

export interface Drained {
  readonly jobs: number;
  readonly rate: number;
  /** With one worker, the mean time from the end of a job to that of the next. */
  readonly gapMs: number;
  /** The most starts in any second. 0 without a limit. */
  readonly burst: number;
  /** Per job, from the start of the workers to their end. */
  readonly requests: number;
  readonly eventBytes: number;
  readonly peakMb: number;
}

/** What schedules cost while none is due. */
export interface Quiet {
  readonly writes: number;
  readonly requests: number;
  /** What the worker that has grown most has more than with an empty queue. */
  readonly heapMb: number;
  readonly rssMb: number;
}

/** A queue whose workers are running, each with one job at a time. */
export interface Fleet {
  readonly producer: Producer;
  /** Closes a worker, and starts another in its process. */
  restart(worker: number): Promise<unknown>;
  /** Measures from the call of `cause` until so many jobs have ended. */
  measure(jobs: number, cause: () => Promise<unknown>): Promise<Served>;
}

export interface Served {
  /** From the call of `add` to the start, for the jobs that carry their time. */
  readonly waitsMs: readonly number[];
  readonly rate: number;
  /** The server's replies and events per job, to workers and producer. */
  readonly sent: number;
}

export interface Server {
  readonly port: number;
  requestCount?(): Promise<number>;
  sentCount?(): Promise<number>;
  writeCount?(): Promise<number>;
}

const BULK_JOBS = 1_000;
/** Workers connect and fall asleep in this time. */
const SETTLE_MS = 300;
const POLL_MS = 250;
const STALL_MS = 60_000;
const TIMED_CALLS = 9;
/** The writes with which workers join a queue are over after this time. */
const JOIN_MS = 3_000;

/** One system's server, with worker processes that live as long as it. */
export class Contestant implements AsyncDisposable {
  readonly name: SystemName;
  readonly #server: Server;
  readonly #system: System;
  readonly #children: readonly ChildProcess[];
  readonly #exits: readonly Promise<unknown>[];
  readonly #failure: Promise<never>;

  private constructor(name: SystemName, server: Server, system: System, children: readonly ChildProcess[]) {
    this.name = name;
    this.#server = server;
    this.#system = system;
    this.#children = children;
    this.#exits = children.map((child) => once(child, 'exit'));
    this.#failure = Promise.race(this.#exits).then(() => Promise.reject(new Error(`a worker of ${name} has exited`)));
  }

  static async start(
    name: SystemName,
    server: Server,
    { workers, countsEvents = false }: { readonly workers: number; readonly countsEvents?: boolean },
  ): Promise<Contestant> {
    const system = await SYSTEMS[name](server.port, false);
    const program = new URL('jobs-process.js', import.meta.url);
    // JSON would turn NaN into null.
    const options = { serialization: 'advanced' as const, execArgv: [...process.execArgv, '--expose-gc'] };
    const start = () => fork(program, [name, `${server.port}`, `${countsEvents}`], options);
    const contestant = new Contestant(name, server, system, Array.from({ length: workers }, start));
    await contestant.#answersOf(contestant.#children);
    return contestant;
  }

  /**
   * Fills a new queue, and lets the workers drain it. They start while it is paused, so the rate does not measure how
   * they connect. It counts from the call of `resume` to the end of the last job.
   */
  drain(load: Load): Promise<Drained> {
    return this.#withQueue(async (producer, name) => {
      await fill(producer, load);
      if (load.perSecond !== undefined) await producer.limitRate(load.perSecond);
      await producer.pause();
      const requestsBefore = await this.#requestCount();
      await this.#startWorkers(load, name);
      const startedAt = sharedNow();
      await producer.resume();
      const working = await this.#untilDone(load);
      const stopped = await this.#send(load.workers, { kind: 'stop' });
      const jobs = sumOf(stopped, 'jobs');
      if (jobs > load.jobs) throw new Error(`${this.name} ran ${jobs} of ${load.jobs} jobs`);
      return {
        jobs,
        rate: (1000 * sumOf(working, 'jobs')) / (maxOf(working, 'lastEndedAt') - startedAt),
        gapMs: (maxOf(working, 'lastEndedAt') - maxOf(working, 'firstEndedAt')) / (jobs - 1),
        burst: mostInASecond(stopped.flatMap(({ startTimes }) => startTimes)),
        requests: ((await this.#requestCount()) - requestsBefore) / jobs,
        eventBytes: sumOf(stopped, 'eventBytes') / jobs,
        peakMb: maxOf(stopped, 'peakMb'),
      };
    });
  }

  /** Starts all workers on a new queue, and keeps them running during `round`. */
  withFleet<T>(round: (fleet: Fleet) => Promise<T>): Promise<T> {
    const load = { workers: this.#children.length, concurrency: 1, jobs: 1 };
    return this.#withQueue(async (producer, name) => {
      // This creates the queue and connects the producer, which the first job should not pay for.
      await producer.add({ ms: 0 });
      await this.#startWorkers(load, name);
      await this.#untilDone(load);
      await sleep(JOIN_MS);
      const result = await round({
        producer,
        restart: (worker) => this.#send(1, { kind: 'restart', name, concurrency: load.concurrency }, worker),
        measure: (jobs, cause) => this.#measure({ ...load, jobs }, cause),
      });
      await this.#send(load.workers, { kind: 'stop' });
      return result;
    });
  }

  /**
   * Lets the workers idle on a queue without schedules, and then on one with so many. Each has a cron expression of its
   * own, and is due in about half a year. Call it with new processes, because their memory counts.
   */
  async quiet(workers: number, schedules: number, windowMs: number): Promise<Quiet> {
    const load = { workers, concurrency: 1, jobs: 1 };
    const month = 1 + ((new Date().getUTCMonth() + 6) % 12);
    const cronOf = (index: number) =>
      `${index % 60} ${Math.floor(index / 60) % 24} ${1 + (Math.floor(index / 1440) % 28)} ${month} *`;
    const idle = (count: number, idleMs: number) =>
      this.#withQueue(async (producer, name) => {
        for (let stored = 0; stored < count; stored += BULK_JOBS) {
          const indexes = Array.from({ length: Math.min(BULK_JOBS, count - stored) }, (_, index) => stored + index);
          await Promise.all(indexes.map((index) => producer.setSchedule(`user-${index}`, cronOf(index), { ms: 0 })));
        }
        // This job shows that the workers are at work.
        await producer.add({ ms: 0 });
        await this.#startWorkers(load, name);
        await this.#untilDone(load);
        await sleep(JOIN_MS);
        const [writesBefore, requestsBefore] = [await this.#writeCount(), await this.#requestCount()];
        await sleep(idleMs);
        const requests = (await this.#requestCount()) - requestsBefore;
        const writes = (await this.#writeCount()) - writesBefore;
        const reports = await this.#send(workers, { kind: 'weigh' });
        await this.#send(workers, { kind: 'stop' });
        return { writes, requests, reports };
      });
    const without = await idle(0, 0);
    const { reports, ...traffic } = await idle(schedules, windowMs);
    const growthOf = (figure: Figure) =>
      Math.max(...reports.map((report, index) => report[figure] - (without.reports[index]?.[figure] ?? Number.NaN)));
    return { ...traffic, heapMb: growthOf('heapMb'), rssMb: growthOf('rssMb') };
  }

  /**
   * The time from the first call of the producer until the job that waits for all others has read their results.
   * @param isBacklog no job starts before all are added. Otherwise the workers are idle.
   */
  fanIn(load: Load, isBacklog: boolean): Promise<{ readonly ms: number }> {
    return this.#withQueue(async (producer, name) => {
      await this.#startWorkers(load, name);
      // The first use of a queue, and of this feature, is not timed.
      await this.#measure({ ...load, jobs: 2 }, () => producer.fanIn([{ ms: 0 }]));
      if (isBacklog) await producer.pause();
      const jobs = load.jobs + 1;
      const { rate } = await this.#measure({ ...load, jobs }, async () => {
        await producer.fanIn(Array.from({ length: load.jobs }, () => ({ ms: 0 })));
        if (isBacklog) await producer.resume();
      });
      await this.#send(load.workers, { kind: 'stop' });
      return { ms: (1000 * jobs) / rate };
    });
  }

  /** The median time of a producer's call, in ms, in a queue that exists and has no workers. */
  async time(call: (producer: Producer, number: number) => Promise<unknown>): Promise<number> {
    const producer = this.#system.producer(newName());
    try {
      await producer.add({ ms: 0 });
      const timesMs: number[] = [];
      for (let number = 0; number < TIMED_CALLS; number++) {
        const startedAt = sharedNow();
        await call(producer, number);
        timesMs.push(sharedNow() - startedAt);
      }
      return median(timesMs);
    } finally {
      await producer.close();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children) if (child.connected) child.disconnect();
    await Promise.all([this.#system.close(), ...this.#exits]);
  }

  async #withQueue<T>(round: (producer: Producer, name: string) => Promise<T>): Promise<T> {
    const name = newName();
    const producer = this.#system.producer(name);
    try {
      const result = await round(producer, name);
      if ((await producer.doneCount()) === 0) throw new Error(`${this.name} has kept no result`);
      return result;
    } finally {
      await producer.close();
    }
  }

  async #measure(load: Load, cause: () => Promise<unknown>): Promise<Served> {
    const sentCount = async () => (await this.#server.sentCount?.()) ?? Number.NaN;
    await this.#send(load.workers, { kind: 'reset' });
    const sentBefore = await sentCount();
    const startedAt = sharedNow();
    await cause();
    const reports = await this.#untilDone(load);
    const jobs = sumOf(reports, 'jobs');
    if (jobs > load.jobs) throw new Error(`${this.name} ran ${jobs} of ${load.jobs} jobs`);
    // The ends of the last jobs are still being stored.
    await sleep(SETTLE_MS);
    return {
      waitsMs: reports.flatMap(({ waitsMs }) => waitsMs),
      rate: (1000 * jobs) / (maxOf(reports, 'lastEndedAt') - startedAt),
      sent: ((await sentCount()) - sentBefore) / jobs,
    };
  }

  async #startWorkers({ workers, concurrency, perSecond }: Load, name: string): Promise<void> {
    await this.#send(workers, { kind: 'work', name, concurrency, notesStarts: perSecond !== undefined });
    await sleep(SETTLE_MS);
  }

  async #untilDone({ workers, jobs, limitMs = Number.POSITIVE_INFINITY }: Load): Promise<Report[]> {
    const startedAt = sharedNow();
    for (;;) {
      await sleep(POLL_MS);
      const reports = await this.#send(workers, { kind: 'report' });
      const done = sumOf(reports, 'jobs');
      if (done >= jobs || (done > 0 && sharedNow() - startedAt >= limitMs)) return reports;
      if (sharedNow() - Math.max(startedAt, maxOf(reports, 'lastEndedAt')) > STALL_MS)
        throw new Error(`${this.name} has stalled after ${done} of ${jobs} jobs`);
    }
  }

  async #requestCount(): Promise<number> {
    return (await this.#server.requestCount?.()) ?? Number.NaN;
  }

  async #writeCount(): Promise<number> {
    return (await this.#server.writeCount?.()) ?? Number.NaN;
  }

  #send(count: number, order: Order, first = 0): Promise<Report[]> {
    const children = this.#children.slice(first, first + count);
    for (const child of children) child.send(order);
    return this.#answersOf(children);
  }

  #answersOf(children: readonly ChildProcess[]): Promise<Report[]> {
    return Promise.race([Promise.all(children.map(async (child) => (await once(child, 'message'))[0])), this.#failure]);
  }
}

/** A number of jobs, under TIME_SCALE. */
export const scaled = (jobs: number): number => Math.max(2, Math.round(jobs * TIME_SCALE));

/** The length of a timed job: 20 to 50 ms. */
export const timedMs = (index: number): number => 20 + ((index * 13) % 31);

export async function fill(producer: Producer, load: Pick<Load, 'jobs' | 'isTimed' | 'key'>): Promise<void> {
  for (let added = 0; added < load.jobs; added += BULK_JOBS) {
    const length = Math.min(BULK_JOBS, load.jobs - added);
    const toJob = (_: unknown, index: number): JobData => ({ ms: load.isTimed ? timedMs(added + index) : 0 });
    await producer.addBulk(Array.from({ length }, toJob), load.key);
  }
}

const newName = (): string => crypto.randomUUID().slice(0, 8);

function mostInASecond(times: readonly number[]): number {
  const sorted = times.toSorted((a, b) => a - b);
  let [first, most] = [0, 0];
  for (const [last, time] of sorted.entries()) {
    while (time - (sorted[first] ?? time) >= 1_000) first++;
    most = Math.max(most, last - first + 1);
  }
  return most;
}

type Figure = Exclude<keyof Report, 'waitsMs' | 'startTimes'>;
const sumOf = (reports: readonly Report[], figure: Figure) => reports.reduce((sum, report) => sum + report[figure], 0);
const maxOf = (reports: readonly Report[], figure: Figure) => Math.max(...reports.map((report) => report[figure]));
