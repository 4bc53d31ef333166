/** The service of `stops.ts` and its producer, on our client and on Redis. */
import { closeOnSignals, connect, type FrameworkOptions } from 'zookeeper-client-ts';
import { JobQueue, LeaderLatch } from 'zookeeper-recipes-ts';
import { peer } from '../peer.ts';
import { type Class, LOCK_MS, LOCK_SETTINGS, type Redlock } from './on-redis.ts';
import type { SystemName } from './system.ts';

/** Name → how long its jobs take. */
export const QUEUES = { mail: 300, images: 1_000, reports: 2_000 } as const;
const CONCURRENCY = 4;

/** A line of an instance's output. `at` is of `sharedNow`. */
export interface Report {
  readonly kind: 'connects' | 'serves' | 'leads' | 'resigns' | 'starts' | 'ends' | 'throws';
  /** Of the job. */
  readonly id: string;
  readonly at: number;
}

interface Duties {
  /** Returns when the signal has fired. */
  lead(signal: AbortSignal): Promise<void>;
  work(id: string, ms: number, signal: AbortSignal): Promise<void>;
}

export interface Producer extends AsyncDisposable {
  add(queue: string, id: string): Promise<unknown>;
  /** What the servers say of a job. */
  read(queue: string, id: string): Promise<{ readonly isDone: boolean; readonly crashes: number }>;
}

interface StoppingSystem {
  /** Works until SIGTERM. */
  serve(hosts: string, duties: Duties): Promise<void>;
  produce(hosts: string): Promise<Producer>;
}

export const stoppingSystem = (name: SystemName, crashFolder?: string): StoppingSystem =>
  name === 'redis' ? onRedis() : onZooKeeper({ crashFolder });

const onZooKeeper = (options: FrameworkOptions): StoppingSystem => ({
  async serve(hosts, { lead, work }) {
    const client = await connect(hosts, options);
    closeOnSignals(client);
    for (const [name, ms] of Object.entries(QUEUES)) {
      new JobQueue(client, `/jobs/${name}`).work(({ id, signal }) => work(id, ms, signal), {
        concurrency: CONCURRENCY,
      });
    }
    const latch = new LeaderLatch(client, '/leader');
    latch.on('leader', ({ signal }) => void lead(signal));
    latch.start();
  },
  async produce(hosts) {
    const client = await connect(hosts, options);
    const queues = new Map(Object.keys(QUEUES).map((name) => [name, new JobQueue(client, `/jobs/${name}`)]));
    return {
      add: async (queue, id) => queues.get(queue)?.add(id, { id }),
      async read(queue, id) {
        const job = await queues.get(queue)?.getJob(id);
        return { isDone: job?.state === 'done', crashes: job?.crashes ?? 0 };
      },
      [Symbol.asyncDispose]: () => client.close(),
    };
  },
});

// The peers are not installed at build time, so their types are declared here.

interface BullWorker {
  close(): Promise<void>;
  waitUntilReady(): Promise<unknown>;
}

interface BullQueue {
  add(name: string, data: string, options: { jobId: string }): Promise<unknown>;
  getJob(id: string): Promise<{ finishedOn?: number; failedReason?: string; stalledCounter: number } | undefined>;
  close(): Promise<void>;
}

function onRedis(): StoppingSystem {
  const { Queue, Worker } = peer('bullmq') as { Queue: Class<BullQueue>; Worker: Class<BullWorker> };
  const toConnection = (hosts: string) => ({ host: hosts.split(':')[0], port: Number(hosts.split(':')[1]) });
  return {
    async serve(hosts, { lead, work }) {
      const Redis = peer('ioredis') as Class<unknown>;
      const redlock = peer('redlock') as { default: Class<Redlock> };
      const connection = toConnection(hosts);
      const workers = Object.entries(QUEUES).map(([name, ms]) => {
        const run = (job: { id: string }, _token: string, signal: AbortSignal) => work(job.id, ms, signal);
        return new Worker(name, run, { connection, concurrency: CONCURRENCY });
      });
      const stopping = new AbortController();
      let isLeader = false;
      const term = new redlock.default([new Redis(connection)]).using(
        ['leader'],
        LOCK_MS,
        LOCK_SETTINGS,
        async (signal) => {
          isLeader = true;
          if (!stopping.signal.aborted) await lead(AbortSignal.any([signal, stopping.signal]));
        },
      );
      process.once('SIGTERM', async () => {
        stopping.abort();
        await Promise.all(workers.map((worker) => worker.close()));
        if (isLeader) await term;
        process.exit();
      });
      await Promise.all(workers.map((worker) => worker.waitUntilReady()));
    },
    async produce(hosts) {
      const connection = toConnection(hosts);
      const queues = new Map(Object.keys(QUEUES).map((name) => [name, new Queue(name, { connection })]));
      return {
        add: async (queue, id) => queues.get(queue)?.add('job', id, { jobId: id }),
        async read(queue, id) {
          const job = await queues.get(queue)?.getJob(id);
          return { isDone: Boolean(job?.finishedOn) && !job?.failedReason, crashes: job?.stalledCounter ?? 0 };
        },
        async [Symbol.asyncDispose]() {
          await Promise.all([...queues.values()].map((queue) => queue.close()));
        },
      };
    },
  };
}
