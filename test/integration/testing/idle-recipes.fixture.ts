/** What services keep running on a client while nothing happens. Each returns the signals that must not fire meanwhile. */
import diagnostics from 'node:diagnostics_channel';
import { onTestFinished } from 'vitest';
import type { CuratorFramework } from 'zookeeper-client-ts';
import * as recipes from 'zookeeper-recipes-ts';

export const DAY = 86_400_000;
const YEAR = 365 * DAY;
const { string: serializer } = recipes;

const untilAborted = (signal: AbortSignal) => new Promise((resolve) => signal.addEventListener('abort', resolve));

/** `name` differs among the clients of a test. */
type Start = (client: CuratorFramework, name: string, signals: AbortSignal[]) => unknown;

export const IDLE_RECIPES: Record<string, Start> = {
  'a held lock': async (client, name, signals) => {
    signals.push((await new recipes.InterProcessMutex(client, `/locks/${name}`).acquire()).signal);
  },
  'a lock with waiters': (client, _name, signals) => {
    const acquired = new recipes.InterProcessMutex(client, '/contended').acquire();
    acquired.then(
      ({ signal }) => signals.push(signal),
      () => 'the test has closed the client',
    );
  },
  'a leader latch': (client) => void new recipes.LeaderLatch(client, '/latch').start(),
  'a leader selector': (client, _name, signals) => {
    const takeLeadership = async (_client: unknown, { signal }: { signal: AbortSignal }) => {
      signals.push(signal);
      await untilAborted(signal);
    };
    new recipes.LeaderSelector(client, '/selector', { takeLeadership }).start();
  },
  shards: (client, name, signals) =>
    void recipes.shards(client, `/shards/${name}`, { keys: ['a', 'b', 'c'] }, async (_key, { signal }) => {
      signals.push(signal);
      await untilAborted(signal);
    }),
  'a schedule': (client, name) =>
    void recipes.schedule(client, '/yearly', { cron: '0 0 1 12 *', id: name }, () => undefined),
  'a job worker': (client) => void new recipes.JobQueue(client, '/jobs/empty').work(() => undefined),
  'a delayed job': async (client) => {
    const queue = new recipes.JobQueue(client, '/jobs/delayed');
    queue.work(() => undefined);
    await queue.add(1, { delayMs: YEAR });
  },
  'a job in its pause': async (client) => {
    const queue = new recipes.JobQueue(client, '/jobs/paused');
    queue.work((job) => Promise.reject(job.snooze(YEAR)));
    await queue.add(1);
  },
  'a job that waits for the clock': async (client) => {
    const queue = new recipes.JobQueue(client, '/jobs/sleeping');
    queue.work(({ signal }) => {
      const timer = client.clock.after(YEAR, () => undefined);
      return untilAborted(signal).then(timer.cancel);
    });
    await queue.add(1);
  },
  'a finished job that is kept': async (client) => {
    const queue = new recipes.JobQueue(client, '/jobs/kept', { keepDone: { ageMs: YEAR } });
    queue.work(() => undefined);
    await (await queue.add(1)).result();
  },
  'a stored schedule': async (client) => {
    const queue = new recipes.JobQueue(client, '/jobs/scheduled');
    queue.work(() => undefined);
    await queue.setSchedule('yearly', { cron: '0 0 1 12 *' }, 1);
  },
  'a rate for each key': async (client, name) => {
    const queue = new recipes.JobQueue(client, '/jobs/limited');
    await queue.configure({ perKey: { rate: { max: 1, perMs: DAY } } });
    queue.work(() => undefined);
    await (await queue.add(1, { key: name })).result();
  },
  'the gauge of a queue': (client) => {
    const ignore = () => undefined;
    diagnostics.subscribe('zookeeper:queue-depth', ignore);
    onTestFinished(() => void diagnostics.unsubscribe('zookeeper:queue-depth', ignore));
    new recipes.JobQueue(client, '/jobs/measured').work(() => undefined);
  },
  'a queue consumer': (client) =>
    void new recipes.DistributedQueue(client, '/queue', { serializer }).onMessage(() => undefined),
  'a delayed message': async (client) => {
    const queue = new recipes.DistributedDelayQueue(client, '/delay-queue', { serializer });
    queue.onMessage(() => undefined);
    await queue.put('later', client.clock.wallTime() + YEAR);
  },
  'a cache': (client) => new recipes.CuratorCache(client, '/cached').start(),
  "a model's watch": async (client) => {
    const values = recipes.model('/settings', serializer).at(client).watch({ default: '' })[Symbol.asyncIterator]();
    await values.next();
    values.next().catch(() => 'the test has closed the client');
  },
  'a group member': (client, name) => new recipes.GroupMember(client, '/group', name).start(),
  'a shared count': (client) => new recipes.SharedCount(client, '/count', 0).start(),
  'a registered service': async (client) => {
    const thisInstance = recipes.makeServiceInstance({ name: 'greeter', address: '127.0.0.1', port: 1 });
    await new recipes.ServiceDiscovery(client, '/services', { thisInstance })
      .start()
      .serviceProvider('greeter')
      .start();
  },
};
