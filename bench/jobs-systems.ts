/** What `jobs.ts` compares: our `JobQueue`, and BullMQ on Redis. Both keep the results of the latest 1,000 jobs. */
import { peer } from './peer.ts';

const KEPT_RESULTS = 1_000;
/** Above the largest backlog that is measured. */
const BACKLOG_MAX = 2_000_000;
const host = '127.0.0.1';

export interface JobData {
  /** How long the job takes. */
  readonly ms: number;
  /** Only for jobs whose wait is measured. */
  readonly addedAt?: number;
  /** Only for a job that waits for others: their number. */
  readonly inputs?: number;
}

/** `inputs` reads the results of the jobs for which this one has waited. */
export type Work = (data: JobData, inputs: () => Promise<unknown[]>) => Promise<string>;

export interface Closable {
  close(): Promise<unknown>;
}

export interface Producer extends Closable {
  add(data: JobData, id?: string): Promise<unknown>;
  /** BullMQ has no keys. */
  addBulk(data: readonly JobData[], key?: string): Promise<unknown>;
  /** Adds the jobs, and one that waits for all of them. */
  fanIn(data: readonly JobData[]): Promise<unknown>;
  /** For all workers together. */
  limitRate(perSecond: number): Promise<unknown>;
  setSchedule(name: string, cron: string, data: JobData): Promise<unknown>;
  counts(): Promise<unknown>;
  pause(): Promise<unknown>;
  resume(): Promise<unknown>;
  /** How many results the queue has stored. */
  doneCount(): Promise<number>;
}

/** A system as one process sees it. */
export interface System extends Closable {
  producer(name: string): Producer;
  worker(name: string, concurrency: number, work: Work): Promise<Closable>;
  /** The bytes of all watch events so far; NaN if it is not counted. */
  eventBytes(): number;
}

type Sdk = typeof import('zookeeper-client-ts') & typeof import('zookeeper-recipes-ts');
/** The bundle that users get. It loads in a third of the time of its parts, which counts with a hundred processes. */
const loadSdk = (): Promise<Sdk> => import(new URL('../../dist/index.js', import.meta.url).href);

async function ours(port: number, countsEvents: boolean): Promise<System> {
  const { connect, JobQueue } = await loadSdk();
  let eventBytes = countsEvents ? 0 : Number.NaN;
  const ports =
    countsEvents &&
    (await import('./event-bytes.ts')).portsCountingEvents((bytes) => {
      eventBytes += bytes;
    });
  const client = await connect(`${host}:${port}`, { sessionTimeoutMs: 40_000, ...(ports && { ports }) });
  const queueAt = (name: string) =>
    new JobQueue<JobData, string>(client, `/${name}`, {
      maxBacklog: BACKLOG_MAX,
      maxBacklogBytes: Number.POSITIVE_INFINITY,
      keepDone: { count: KEPT_RESULTS },
    });
  return {
    close: () => client.close(),
    eventBytes: () => eventBytes,
    producer(name) {
      const queue = queueAt(name);
      return {
        add: (data, id) => queue.add(data, { id }),
        addBulk: (all, key) => queue.addBulk(all.map((data) => ({ data, key }))),
        async fanIn(all) {
          const after = await queue.addBulk(all.map((data) => ({ data })));
          await queue.add({ ms: 0, inputs: all.length }, { after });
        },
        limitRate: (max) => queue.configure({ rate: { max, perMs: 1_000 } }),
        setSchedule: (schedule, cron, data) => queue.setSchedule(schedule, { cron }, data),
        counts: () => queue.counts(),
        pause: () => queue.pause(),
        resume: () => queue.resume(),
        doneCount: async () => (await queue.counts()).done,
        close: () => queue.close(),
      };
    },
    async worker(name, concurrency, work) {
      const queue = queueAt(name);
      queue.work((job) => work(job.data, job.inputs), { concurrency });
      return queue;
    },
  };
}

// BullMQ is not installed at build time, so its types are declared here.

type Class<T> = new (...args: unknown[]) => T;

interface BullQueue extends Pick<Producer, 'pause' | 'resume' | 'close'> {
  add(name: string, data: JobData, options: { readonly jobId: string | undefined }): Promise<unknown>;
  getJobCounts(): Promise<unknown>;
  addBulk(jobs: unknown[]): Promise<unknown>;
  getCompletedCount(): Promise<number>;
  setGlobalRateLimit(max: number, durationMs: number): Promise<unknown>;
  upsertJobScheduler(name: string, repeat: { pattern: string; tz: string }, job: { data: JobData }): Promise<unknown>;
}

interface BullJob {
  readonly data: JobData;
  getChildrenValues(): Promise<Record<string, unknown>>;
}

async function BullMQ(port: number): Promise<System> {
  const { FlowProducer, Queue, Worker } = peer('bullmq') as {
    FlowProducer: Class<Closable & { add(flow: unknown): Promise<unknown> }>;
    Queue: Class<BullQueue>;
    Worker: Class<Closable & { waitUntilReady(): Promise<unknown> }>;
  };
  const connection = { host, port };
  return {
    // Each queue and worker has its own connections.
    close: async () => undefined,
    eventBytes: () => Number.NaN,
    producer(name) {
      const queue = new Queue(name, { connection });
      const flows = new FlowProducer({ connection });
      const toNode = (data: JobData) => ({ name: 'job', queueName: name, data });
      return {
        add: (data, jobId) => queue.add('job', data, { jobId }),
        limitRate: (max) => queue.setGlobalRateLimit(max, 1_000),
        setSchedule: (schedule, pattern, data) => queue.upsertJobScheduler(schedule, { pattern, tz: 'UTC' }, { data }),
        counts: () => queue.getJobCounts(),
        addBulk: (all) => queue.addBulk(all.map((data) => ({ name: 'job', data }))),
        fanIn: (all) => flows.add({ ...toNode({ ms: 0, inputs: all.length }), children: all.map(toNode) }),
        pause: () => queue.pause(),
        resume: () => queue.resume(),
        doneCount: () => queue.getCompletedCount(),
        close: () => Promise.all([queue.close(), flows.close()]),
      };
    },
    async worker(name, concurrency, work) {
      const options = { connection, concurrency, removeOnComplete: { count: KEPT_RESULTS } };
      const perform = (job: BullJob) => work(job.data, () => job.getChildrenValues().then(Object.values));
      const worker = new Worker(name, perform, options);
      await worker.waitUntilReady();
      return worker;
    },
  };
}

/** `on Apache` is our SDK on Apache's server. */
export const SYSTEMS = { ours, 'on Apache': ours, BullMQ };
export type SystemName = keyof typeof SYSTEMS;

/** In ms, on a clock that all processes of the machine share. */
export const sharedNow = (): number => Number(process.hrtime.bigint()) / 1e6;
