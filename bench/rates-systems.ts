/** What `rates.ts` compares: our recipes, `redlock` and `bullmq` on Redis, and the locks of `etcd3` on etcd. */
import { connect } from 'zookeeper-client-ts';
import { DistributedQueue, InterProcessMutex, string } from 'zookeeper-recipes-ts';
import { peer } from './clients.ts';

interface Held {
  release(): Promise<unknown>;
}

/** One connection to a system. It ends with its process. */
export interface System {
  acquire(name: string): Promise<Held>;
  readonly queue?: {
    fill(name: string, count: number): Promise<unknown>;
    consume(name: string, inFlight: number, onJob: () => void): { close(): Promise<unknown> };
  };
}

type Class<T> = new (...args: unknown[]) => T;
const host = '127.0.0.1';
const LOCK_MS = 10_000;

async function ours(port: number): Promise<System> {
  const client = await connect(`${host}:${port}`);
  const queueAt = (name: string) => new DistributedQueue(client, `/${name}`, { serializer: string });
  return {
    acquire: (name) => new InterProcessMutex(client, `/${name}`).acquire(),
    queue: {
      async fill(name, length) {
        await using queue = queueAt(name);
        await Promise.all(Array.from({ length }, () => queue.put('job')));
      },
      consume(name, prefetch, onJob) {
        const queue = queueAt(name);
        queue.onMessage(onJob, { prefetch });
        return queue;
      },
    },
  };
}

// The peers are not installed at build time, so their types are declared here.

async function Redis(port: number): Promise<System> {
  const Connection = peer('ioredis') as Class<unknown>;
  const redlock = peer('redlock') as { default: Class<{ acquire(names: string[], ms: number): Promise<Held> }> };
  const { Queue, Worker } = peer('bullmq') as {
    Queue: Class<{ addBulk(jobs: unknown[]): Promise<unknown> }>;
    Worker: Class<{ close(): Promise<unknown> }>;
  };
  const connection = { host, port };
  const locks = new redlock.default([new Connection(connection)], { retryCount: -1, retryDelay: 5, retryJitter: 5 });
  const job = { name: 'job', data: 'job', opts: { removeOnComplete: true } };
  return {
    acquire: (name) => locks.acquire([name], LOCK_MS),
    queue: {
      fill: (name, length) => new Queue(name, { connection }).addBulk(Array.from({ length }, () => job)),
      consume: (name, concurrency, onJob) => new Worker(name, async () => onJob(), { connection, concurrency }),
    },
  };
}

async function etcd(port: number): Promise<System> {
  const { Etcd3, EtcdLockFailedError } = peer('etcd3') as {
    Etcd3: Class<{ lock(name: string): { acquire(): Promise<Held> } }>;
    EtcdLockFailedError: Class<Error>;
  };
  const client = new Etcd3({ hosts: `${host}:${port}` });
  return {
    async acquire(name) {
      for (;;) {
        try {
          return await client.lock(name).acquire();
        } catch (error) {
          // This lock does not wait for its holder.
          if (!(error instanceof EtcdLockFailedError)) throw error;
        }
      }
    },
  };
}

export const SYSTEMS = { ours, Redis, etcd };
export type SystemName = keyof typeof SYSTEMS;
