/** What `rates.ts` and `locks.ts` compare: our recipes, `redlock` and `bullmq` on Redis, and the locks of `etcd3` on etcd. */
import { CreateMode, connect, hasCode, nameOf } from 'zookeeper-client-ts';
import { DistributedQueue, InterProcessMutex, lockManager, string } from 'zookeeper-recipes-ts';
import { peer } from './peer.ts';

interface Held {
  release(): Promise<unknown>;
}

/** One connection to a system. It ends with its process. */
export interface System {
  /** Takes a lock, and releases it. */
  lock(name: string): Promise<unknown>;
  /** Runs `work` under a lock. With signals, it also looks whether it still has the lock. */
  hold?(name: string, work: () => unknown, hasSignals: boolean): Promise<unknown>;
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
    lock: async (name) => (await new InterProcessMutex(client, `/${name}`).acquire()).release(),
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

/** The forms that the manual teaches, with a time limit and both signals. */
const limit = { timeoutMs: LOCK_MS, signal: new AbortController().signal };
const work = ({ signal }: { readonly signal: AbortSignal }) => signal.throwIfAborted();

function runUnlessAborted(run: () => unknown, signal: AbortSignal): unknown {
  signal.throwIfAborted();
  return run();
}

async function using(port: number): Promise<System> {
  const client = await connect(`${host}:${port}`, { reentrant: false });
  return { lock: (name) => new InterProcessMutex(client, `/${name}`).using(work, limit) };
}

async function webLocks(port: number): Promise<System> {
  const locks = lockManager(await connect(`${host}:${port}`), '/');
  return {
    lock: (name) => locks.request(name, limit, work),
    hold: (name, run, hasSignals) =>
      hasSignals ? locks.request(name, limit, (lock) => runUnlessAborted(run, lock.signal)) : locks.request(name, run),
  };
}

/**
 * The recipes' requests without retries, ownership or error handling. This shows what server and machine take.
 * @param readsOwn whether a lock watches its own znode by a read, and not by its list
 */
async function byHand(port: number, readsOwn = false): Promise<System> {
  const client = await connect(`${host}:${port}`);
  const zk = client.zookeeper;
  const folders = new Set<string>();
  const numberOf = (name: string) => Number(name.slice(-10));
  const whenGone = (path: string) =>
    new Promise((resolve, reject) => {
      zk.getData(path, { watcher: resolve }).catch((error) => (hasCode(error, 'NO_NODE') ? resolve : reject)(error));
    });
  const ignore = () => undefined;

  async function consume(name: string, inFlight: number, onJob: () => void): Promise<void> {
    const pathsOf = (item: string) => ({ item: `/${name}/${item}`, lock: `/${name}-locks/${item}` });
    const waiting = (await zk.getChildren(`/${name}`)).children.sort().map(pathsOf);
    for (let done: typeof waiting = []; done.length + waiting.length > 0;) {
      const next = waiting.splice(0, inFlight);
      await Promise.all([
        zk.multi([
          ...done.flatMap(({ item, lock }) => [lock, item].map((path) => ({ kind: 'delete', path }) as const)),
          ...next.map(({ item }) => ({ kind: 'check', path: item }) as const),
          ...next.map(({ lock }) => ({ kind: 'create', path: lock, mode: CreateMode.EPHEMERAL }) as const),
        ]),
        ...next.flatMap(({ item, lock }) => [zk.getData(lock, { watcher: ignore }), zk.getData(item).then(onJob)]),
      ]);
      done = next;
    }
  }

  return {
    async lock(name) {
      // The recipe's folders are containers, which the server deletes when they are empty.
      const folder = `/hand-${name}`;
      if (!folders.has(name)) await client.ensurePath(folder);
      folders.add(name);
      let [{ path }, { children }] = await Promise.all([
        zk.create(`${folder}/_c_${crypto.randomUUID()}-lock-`, { mode: CreateMode.EPHEMERAL_SEQUENTIAL }),
        zk.getChildren(folder, { watcher: readsOwn ? undefined : ignore }),
      ]);
      for (;;) {
        children.sort((a, b) => numberOf(a) - numberOf(b));
        const ahead = children[children.indexOf(nameOf(path)) - 1];
        if (ahead === undefined) {
          return readsOwn ? Promise.all([zk.getData(path, { watcher: ignore }), zk.delete(path)]) : zk.delete(path);
        }
        await whenGone(`${folder}/${ahead}`);
        ({ children } = await zk.getChildren(folder));
      }
    },
    queue: {
      async fill(name, length) {
        await Promise.all([zk.create(`/${name}`), zk.create(`/${name}-locks`)]);
        const job = { mode: CreateMode.PERSISTENT_SEQUENTIAL, data: 'job' };
        await Promise.all(Array.from({ length }, () => zk.create(`/${name}/queue-`, job)));
      },
      consume(name, inFlight, onJob) {
        const done = consume(name, inFlight, onJob);
        return { close: () => done };
      },
    },
  };
}

// The peers are not installed at build time, so their types are declared here.

async function Redis(port: number): Promise<System> {
  const Connection = peer('ioredis') as Class<unknown>;
  const redlock = peer('redlock') as {
    default: Class<{
      acquire(names: string[], ms: number): Promise<Held>;
      using(names: string[], ms: number, work: (signal: AbortSignal) => unknown): Promise<unknown>;
    }>;
  };
  const { Queue, Worker } = peer('bullmq') as {
    Queue: Class<{ addBulk(jobs: unknown[]): Promise<unknown> }>;
    Worker: Class<{ close(): Promise<unknown> }>;
  };
  const connection = { host, port };
  const locks = new redlock.default([new Connection(connection)], { retryCount: -1, retryDelay: 5, retryJitter: 5 });
  const job = { name: 'job', data: 'job', opts: { removeOnComplete: true } };
  return {
    lock: async (name) => (await locks.acquire([name], LOCK_MS)).release(),
    async hold(name, run, hasSignals) {
      if (hasSignals) return locks.using([name], LOCK_MS, (signal) => runUnlessAborted(run, signal));
      const held = await locks.acquire([name], LOCK_MS);
      await run();
      return held.release();
    },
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
    async lock(name) {
      for (;;) {
        try {
          return await (await client.lock(name).acquire()).release();
        } catch (error) {
          // This lock does not wait for its holder.
          if (!(error instanceof EtcdLockFailedError)) throw error;
        }
      }
    },
  };
}

export const SYSTEMS = {
  ours,
  using,
  lockManager: webLocks,
  'by hand': byHand,
  'by hand, with a read': (port: number) => byHand(port, true),
  Redis,
  etcd,
};
export type SystemName = keyof typeof SYSTEMS;
