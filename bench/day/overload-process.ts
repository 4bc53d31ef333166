/** A process of `overload.ts` with many clients. Each holds a lock, and keeps many writes in flight. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ConnectionStateErrorPolicy, type CuratorFramework, connect } from 'zookeeper-client-ts';
import { lockManager } from 'zookeeper-recipes-ts';
import { toLogger } from './on-zookeeper.ts';
import { serve } from './remote.ts';

const DATA = Buffer.alloc(1_000);
const RETRY_PAUSE_MS = 100;
const logger = toLogger(() => undefined);

const newCounts = () => ({ moves: 0, lostSessions: 0, lostLocks: 0, writes: 0, failedWrites: 0, longestWriteMs: 0 });
/** Of one client. */
export type Counts = ReturnType<typeof newCounts>;

const writers: { readonly client: CuratorFramework; readonly path: string; readonly counts: Counts }[] = [];

/** Takes the lock again after each loss. Resolves when it first holds it. */
function holdLock(client: CuratorFramework, name: string, counts: Counts): Promise<void> {
  const locks = lockManager(client, '/locks');
  return new Promise((onHeld) => {
    const hold = async ({ signal }: { readonly signal: AbortSignal }) => {
      onHeld();
      if (!signal.aborted) await once(signal, 'abort');
      counts.lostLocks++;
    };
    void (async () => {
      for (;;) await locks.request(name, hold).catch(() => sleep(RETRY_PAUSE_MS));
    })();
  });
}

async function writeForever({ client, path, counts }: (typeof writers)[number]): Promise<never> {
  for (;;) {
    const startedAt = performance.now();
    try {
      await client.setData(path, DATA);
      counts.writes++;
      counts.longestWriteMs = Math.max(counts.longestWriteMs, performance.now() - startedAt);
    } catch {
      counts.failedWrites++;
      await sleep(RETRY_PAUSE_MS);
    }
  }
}

async function addWriter(hosts: string, policy: ConnectionStateErrorPolicy, name: string): Promise<void> {
  const client = await connect(hosts, { connectionStateErrorPolicy: policy, logger });
  const counts = newCounts();
  client.on('state', (state) => {
    if (state === 'SUSPENDED') counts.moves++;
    if (state === 'LOST') counts.lostSessions++;
  });
  await holdLock(client, name, counts);
  writers.push({ client, path: await client.create(`/${name}`), counts });
}

const clients = {
  async connect(hosts: string, policy: ConnectionStateErrorPolicy, names: readonly string[]): Promise<void> {
    await Promise.all(names.map((name) => addWriter(hosts, policy, name)));
  },
  write(depth: number): void {
    for (const writer of writers) for (let count = 0; count < depth; count++) void writeForever(writer);
  },
  counts: (): Counts[] => writers.map(({ counts }) => counts),
};

export type Clients = typeof clients;
serve(clients);
