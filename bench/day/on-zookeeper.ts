/** The service's recipes on our client, as the guides use them. */

import { type CuratorFramework, connect, type FrameworkOptions, type Logger } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { JobQueue, LeaderLatch, lockManager, schedule } from 'zookeeper-recipes-ts';
import type { Placement, Remark, System } from './system.ts';

const VALUE = '/value';

export async function onZooKeeper(placement: Placement, remark: Remark): Promise<System> {
  const client = await connectAt(placement, { logger: toLogger(remark) });
  const { stateChanges } = internalsOf(client);
  client.on('error', remark);
  // The logger reports the other states.
  client.on('state', (state) => state === 'RECONNECTED' && remark(`${state} to ${client.zookeeper.server}`));
  await client.create(VALUE, { orSetData: true });
  const locks = lockManager(client, '/locks');
  return {
    leaseMs: client.zookeeper.sessionTimeoutMs,
    hasLostConnection: () => internalsOf(client).stateChanges > stateChanges,
    lead(work) {
      const latch = new LeaderLatch(client, '/leader');
      latch.on('leader', ({ signal }) => void work(signal).catch(remark));
      latch.on('error', remark);
      latch.start();
    },
    lock: (name, work) => locks.request(name, ({ signal }) => work(signal)),
    queue(name, concurrency, workOf) {
      const queue = new JobQueue<string, void>(client, `/jobs/${name}`);
      queue.on('error', remark);
      queue.work(({ id, signal }) => workOf(id)(signal), { concurrency });
      return {
        add: (id) => queue.add(id, { id }),
        async backlog() {
          const { waiting, delayed, dependent, running, failed } = await queue.counts();
          return waiting + delayed + dependent + running + failed;
        },
      };
    },
    async schedule(everyMs, workOf) {
      schedule(client, '/schedule', { everyMs }, ({ signal }, tick) => workOf(tick.getTime())(signal));
    },
    write: (value) => client.setData(VALUE, value),
    read: () => client.getData(VALUE),
    async watch(onChange) {
      const follow = async () => {
        for await (const _change of client.watch(VALUE)) onChange();
      };
      // A watch that has failed shows as a pause without end.
      follow().catch(remark);
    },
  };
}

/** A client picks its server at random. An event must hit the same clients in each run, so this tries until it fits. */
async function connectAt({ hosts, firstHost }: Placement, options: FrameworkOptions): Promise<CuratorFramework> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const client = await connect(hosts, options);
    if (client.zookeeper.server === firstHost) return client;
    await client.close();
  }
  throw new Error(`no client has connected to ${firstHost}`);
}

/** Passes on warnings and errors. Without a logger, each long wait for a lock would be printed. */
export const toLogger = (remark: Remark): Logger => ({
  debug: () => undefined,
  info: () => undefined,
  warn: remark,
  error: remark,
  isLevelEnabled: (level) => level === 'warn' || level === 'error',
});
