/**
 * The service on Redis: redlock for locks and for the leader, BullMQ for jobs and the schedule, and a subscription for
 * the watch. A lock lasts as long as our session. BullMQ and ioredis keep their defaults.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { peer } from '../peer.ts';
import type { Placement, Remark, System, Work } from './system.ts';

export const LOCK_MS = 40_000;
export const LOCK_SETTINGS = {
  retryCount: -1,
  retryDelay: 50,
  retryJitter: 50,
  // By default redlock renews in a lock's last 500 ms, so a short outage could end it by chance.
  automaticExtensionThreshold: Math.round((2 * LOCK_MS) / 3),
};
const VALUE = 'value';

// The peers are not installed at build time, so their types are declared here.

export type Class<T> = new (...args: unknown[]) => T;

interface Emitter {
  on(event: 'error', listener: Remark): unknown;
}

interface Connection {
  on(event: 'error' | 'message' | 'close' | 'ready', listener: Remark): unknown;
  call(...command: string[]): Promise<unknown>;
  subscribe(channel: string): Promise<unknown>;
}

export interface Redlock {
  using(names: string[], ms: number, settings: typeof LOCK_SETTINGS, work: Work): Promise<unknown>;
}

interface BullQueue extends Emitter {
  add(name: string, data: string, options: { jobId: string }): Promise<unknown>;
  getJobCountByTypes(...types: string[]): Promise<number>;
  upsertJobScheduler(id: string, repeat: { every: number }): Promise<unknown>;
}

interface BullWorker {
  on(event: 'error', listener: Remark): unknown;
  on(event: 'lockRenewalFailed', listener: (ids: string[]) => void): unknown;
  cancelJob(id: string): unknown;
}

export async function onRedis({ firstHost }: Placement, remark: Remark): Promise<System> {
  const Redis = peer('ioredis') as Class<Connection>;
  const redlock = peer('redlock') as { default: Class<Redlock> };
  const { Queue, Worker } = peer('bullmq') as { Queue: Class<BullQueue>; Worker: Class<BullWorker> };
  const [host, port] = firstHost.split(':');
  const connection = { host, port: Number(port) };

  function open(): Connection {
    const opened = new Redis(connection);
    opened.on('error', remark);
    return opened;
  }

  function openQueue(name: string, concurrency: number, workOf: (id: string) => Work): BullQueue {
    const run = (job: { id: string }, _token: string, signal: AbortSignal) => workOf(job.id)(signal);
    const worker = new Worker(name, run, { connection, concurrency });
    worker.on('error', remark);
    // BullMQ fires a job's signal only if the program asks for it.
    worker.on('lockRenewalFailed', (ids) => {
      for (const id of ids) worker.cancelJob(id);
    });
    const queue = new Queue(name, { connection, defaultJobOptions: { attempts: 3 } });
    queue.on('error', remark);
    return queue;
  }

  const redis = open();
  let hasClosed = false;
  redis.on('close', () => {
    hasClosed = true;
  });
  redis.on('ready', () => hasClosed && remark('reconnected'));
  const locks = new redlock.default([redis]);
  const lock = (name: string, work: Work) => locks.using([name], LOCK_MS, LOCK_SETTINGS, work);
  return {
    leaseMs: LOCK_MS,
    hasLostConnection: () => hasClosed,
    async lead(work) {
      for (;;) {
        await lock('leader', work).catch(remark);
        await sleep(LOCK_SETTINGS.retryDelay);
      }
    },
    lock,
    queue(name, concurrency, workOf) {
      const queue = openQueue(name, concurrency, workOf);
      return {
        add: (id) => queue.add('job', id, { jobId: id }),
        backlog: () => queue.getJobCountByTypes('waiting', 'delayed', 'active', 'failed'),
      };
    },
    async schedule(every, workOf) {
      // The id of a scheduled job ends with the time of its tick.
      const queue = openQueue('schedule', 1, (id) => workOf(Number(id.split(':').at(-1))));
      await queue.upsertJobScheduler('tick', { every });
    },
    write: (value) => Promise.all([redis.call('SET', VALUE, value), redis.call('PUBLISH', VALUE, value)]),
    read: () => redis.call('GET', VALUE),
    async watch(onChange) {
      const subscriber = open();
      subscriber.on('message', onChange);
      await subscriber.subscribe(VALUE);
    },
  };
}
