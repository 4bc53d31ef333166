/**
 * Some real work for each recipe and stream of today, by its public name. A use gets a client, and `disturb`, which takes the
 * connection or the session away, and resolves when the client is connected again. The recipe must then go on.
 */
import { firstValueFrom } from 'rxjs';
import { expect, vi } from 'vitest';
import { z } from 'zod';
import { states, watch } from 'zookeeper-client-ts/rx';
import * as recipes from 'zookeeper-recipes-ts';
import * as rx from 'zookeeper-recipes-ts/rx';
import { untilAborted } from './versions.ts';

const TEXT = { serializer: recipes.string };
const YEARLY = { cron: '0 0 1 1 *' };
const Seats = recipes.model('/r/{name}', z.number());

/** `expect.poll` can't tell concurrent tests apart. */
export const until = (read, expected) =>
  vi.waitFor(async () => expect(await read()).toEqual(expected), { timeout: 60_000, interval: 10 });

const write = (client, path, data) => client.create(path, { data, parents: true, orSetData: true });

/** The values of a stream, which are there until the client closes. An error shows as the last one. */
function valuesOf(stream, read = (value) => value) {
  const values = [];
  stream.subscribe({ next: (value) => values.push(read(value)), error: (error) => values.push(error) });
  return values;
}

/** The work is done once before the disturbance, and once after it. `start` returns the function that does it. */
const twice = (start) => async (client, disturb) => {
  const work = await start(client);
  await work(1);
  await disturb();
  await work(2);
};

/** `start` returns a function that reads the text of `/r/a` from the recipe. */
const follows = (start) =>
  twice(async (client) => {
    await write(client, '/r/a', '0');
    const read = await start(client);
    return async (round) => {
      await write(client, '/r/a', `${round}`);
      await until(read, `${round}`);
    };
  });

const followsInStream = (open, read) =>
  follows((client) => {
    const values = valuesOf(open(client), read);
    return () => values.at(-1);
  });

const excludes = (make, makeRival = make) =>
  twice((client) => async () => {
    const held = await make(client).acquire();
    expect(await makeRival(client).tryAcquire()).toBeUndefined();
    const aborting = new AbortController();
    const abandoned = makeRival(client).acquire({ signal: aborting.signal });
    const next = makeRival(client).using(() => 'next');
    aborting.abort(new Error('no longer needed'));
    await expect(abandoned).rejects.toThrow('no longer needed');
    await held.release();
    expect(await next).toBe('next');
  });

/** `start` joins the election at `/r` under an id. */
const elects = (start) => async (client, disturb) => {
  const first = start(client, 'first');
  await until(() => first.hasLeadership, true);
  await disturb();
  await until(() => first.hasLeadership, true);
  const second = start(client, 'second');
  await until(async () => (await second.getParticipants()).map(({ id }) => id), ['first', 'second']);
  expect(second.hasLeadership).toBe(false);
  await first.close();
  await until(() => second.hasLeadership, true);
};

const delivers = (Queue, ...label) =>
  twice((client) => {
    const queue = new Queue(client, '/r', { ...TEXT, lockPath: '/locks' });
    const taken = new Set();
    queue.onMessage((value) => void taken.add(value));
    return async (round) => {
      await queue.put(`${round}`, ...label);
      await until(() => taken.has(`${round}`), true);
      await until(() => client.getChildren('/r'), []);
    };
  });

const counts = (make, step, toValue) =>
  twice((client) => {
    const counter = make(client);
    return async (round) => expect((await counter[step]()).postValue).toBe(toValue(round));
  });

const ticks = (start) =>
  twice((client) => {
    let count = 0;
    start(client, () => void count++);
    return () => {
      const before = count;
      return until(() => count > before, true);
    };
  });

const startShards = (client, id) =>
  recipes.shards(client, '/r', { keys: ['a', 'b'], id, settleMs: 0, even: true }, (_, { signal }) =>
    untilAborted(signal),
  );

/** `start` gets the discovery, and returns a function that reads the ports of the service. */
const discovers = (start) =>
  twice(async (client) => {
    const discovery = new recipes.ServiceDiscovery(client, '/r').start();
    const read = await start(discovery);
    return async (port) => {
      await discovery.registerService(recipes.makeServiceInstance({ name: 'api', address: '127.0.0.1', port }));
      await until(async () => (await read()).map((instance) => instance.port).sort(), [1, 2].slice(0, port));
    };
  });

export const USES = {
  // Elections.
  lead: elects((client, id) => recipes.lead(client, '/r', () => undefined, { id })),
  LeaderLatch: elects((client, id) => new recipes.LeaderLatch(client, '/r', { id }).start()),
  LeaderSelector: elects((client, id) => {
    const listener = { takeLeadership: (_, { signal }) => untilAborted(signal) };
    return new recipes.LeaderSelector(client, '/r', listener, { id }).autoRequeue().start();
  }),
  leadership$: twice((client) => {
    const leaderships = valuesOf(rx.leadership$(recipes.lead(client, '/r', () => undefined)));
    return () => until(() => leaderships.at(-1)?.isHeld(), true);
  }),
  watchLeader: twice((client) => {
    const ids = valuesOf(rx.watchLeader(client, '/r'), (leader) => leader?.id);
    return async (round) => {
      const latch = new recipes.LeaderLatch(client, '/r', { id: `${round}` }).start();
      await until(() => ids.at(-1), `${round}`);
      await latch.close();
    };
  }),

  // Locks and barriers.
  InterProcessMutex: excludes((client) => new recipes.InterProcessMutex(client, '/r')),
  InterProcessSemaphoreMutex: excludes((client) => new recipes.InterProcessSemaphoreMutex(client, '/r')),
  InterProcessSemaphoreV2: excludes((client) => new recipes.InterProcessSemaphoreV2(client, '/r', 1)),
  InterProcessMultiLock: excludes((client) => new recipes.InterProcessMultiLock(client, ['/r/a', '/r/b'])),
  InterProcessReadWriteLock: excludes(
    (client) => new recipes.InterProcessReadWriteLock(client, '/r').readLock,
    (client) => new recipes.InterProcessReadWriteLock(client, '/r').writeLock,
  ),
  lockManager: twice((client) => async () => {
    const locks = recipes.lockManager(client, '/r');
    const names = Array.from({ length: 40 }, (_, number) => `name ${number}`);
    // So many at once are created and read in batches.
    expect(await Promise.all(names.map((name) => locks.request(name, (lock) => lock.name)))).toEqual(names);
    const tryRival = () => recipes.lockManager(client, '/r').request('b', { ifAvailable: true }, (lock) => lock);
    expect(await locks.request(['a', 'b'], tryRival)).toBe(null);
  }),
  attemptRevoke: twice((client) => async () => {
    const mutex = new recipes.InterProcessMutex(client, '/r');
    const asked = [];
    mutex.on('revoke', () => void asked.push('asked'));
    const held = await mutex.acquire();
    await recipes.attemptRevoke(client, held.path);
    await until(() => asked, ['asked']);
    await held.release();
  }),
  async DistributedBarrier(client, disturb) {
    const barrier = new recipes.DistributedBarrier(client, '/r');
    await barrier.setBarrier();
    const passed = barrier.waitOnBarrier().then(() => client.checkExists('/r'));
    await disturb();
    await barrier.removeBarrier();
    expect(await passed).toBeUndefined();
  },
  DistributedDoubleBarrier: twice((client) => async (round) => {
    const members = [1, 2].map(() => new recipes.DistributedDoubleBarrier(client, `/r/${round}`, 2));
    const places = await Promise.all(members.map((member) => member.enter()));
    expect(places.map((place) => place.isHeld())).toEqual([true, true]);
    await Promise.all(members.map((member) => member.leave()));
    expect(places.map((place) => place.isHeld())).toEqual([false, false]);
  }),

  // Jobs, schedules and shards.
  JobQueue: twice((client) => {
    const queue = new recipes.JobQueue(client, '/r', { partitions: 2 });
    const failed = new Set();
    const work = ({ data }) => {
      if (data !== 'flaky' || failed.delete(data)) return data;
      failed.add(data);
      throw new Error('not now');
    };
    queue.on('error', (error) => error.message === 'not now' || client.reportError(error));
    queue.work(work, { concurrency: 4, attempts: 2, retryPauseMs: 1 });
    return async (round) => {
      const numbers = Array.from({ length: 20 }, (_, number) => number);
      const jobs = await queue.addBulk(numbers.map((data) => ({ data, key: data % 2 ? 'line' : undefined })));
      jobs.push(await queue.add('late', { delayMs: 20 }), await queue.add('flaky'));
      expect(await Promise.all(jobs.map((job) => job.result()))).toEqual([...numbers, 'late', 'flaky']);
      expect(await queue.getJobs('done')).toHaveLength(22);
      expect(await queue.removeAll('done')).toBe(22);
      // Under a limit, a worker follows the tickets itself, and takes no offers.
      if (round === 1) await queue.configure({ concurrency: 2 });
    };
  }),
  jobEvents$: twice((client) => {
    const queue = new recipes.JobQueue(client, '/r');
    const results = valuesOf(rx.jobEvents$(queue), ({ result }) => result);
    queue.work(({ data }) => data);
    return async (round) => {
      await queue.add(round);
      await until(() => results.at(-1), round);
    };
  }),
  async watchJob$(client, disturb) {
    const queue = new recipes.JobQueue(client, '/r');
    const { id } = await queue.add('data');
    const seen = valuesOf(rx.watchJob$(queue, id), (job) => job?.state);
    await until(() => seen, ['waiting']);
    await disturb();
    queue.work(() => undefined);
    await until(() => seen.at(-1), 'done');
  },
  schedule: ticks((client, work) => recipes.schedule(client, '/r', { everyMs: 50 }, work)),
  oncePerPeriod: ticks((client, work) => recipes.oncePerPeriod(client, '/r', 50, work)),
  controlSchedule: twice(async (client) => {
    let runs = 0;
    recipes.schedule(client, '/r', YEARLY, () => void runs++);
    await until(async () => (await recipes.readSchedule(client, '/r'))?.cron, YEARLY.cron);
    return async (round) => {
      await recipes.controlSchedule(client, '/r').runNow();
      await until(async () => (await recipes.readSchedule(client, '/r'))?.runs.length, round);
      expect(runs).toBe(round);
    };
  }),
  readSchedule: twice((client) => {
    recipes.schedule(client, '/r', { ...YEARLY, id: 'me' }, () => undefined);
    return () => until(() => recipes.readSchedule(client, '/r'), expect.objectContaining({ ...YEARLY, leader: 'me' }));
  }),
  shards: twice((client) => {
    const first = startShards(client, 'first');
    return async () => {
      await until(() => first.ownedKeys.size, 2);
      const second = startShards(client, 'second');
      await until(() => [first.ownedKeys.size, second.ownedKeys.size], [1, 1]);
      await second.close();
    };
  }),
  ownedKeys$: twice((client) => {
    const instance = startShards(client, 'me');
    const owned = valuesOf(rx.ownedKeys$(instance), (keys) => [...keys]);
    return (round) => {
      instance.setKeys([`${round}`]);
      return until(() => owned.at(-1), [`${round}`]);
    };
  }),

  // Curator's queues.
  DistributedQueue: delivers(recipes.DistributedQueue),
  DistributedIdQueue: delivers(recipes.DistributedIdQueue, 'id'),
  DistributedPriorityQueue: delivers(recipes.DistributedPriorityQueue, 5),
  DistributedDelayQueue: delivers(recipes.DistributedDelayQueue, new Date(1e12)),
  async SimpleDistributedQueue(client, disturb) {
    const queue = new recipes.SimpleDistributedQueue(client, '/r');
    const taken = queue.take();
    await disturb();
    await queue.offer(Buffer.from('item'));
    expect(String(await taken)).toBe('item');
  },
  messages$: twice((client) => {
    const queue = new recipes.DistributedQueue(client, '/r', { ...TEXT, lockPath: '/locks' });
    const messages = valuesOf(rx.messages$(queue));
    return async (round) => {
      await queue.put(`${round}`);
      await until(() => messages.at(-1)?.value, `${round}`);
      await messages.at(-1).ack();
      expect(await client.getChildren('/r')).toEqual([]);
    };
  }),

  // Values and models.
  DistributedAtomicInteger: counts((client) => new recipes.DistributedAtomicInteger(client, '/r'), 'increment', Number),
  DistributedAtomicLong: counts((client) => new recipes.DistributedAtomicLong(client, '/r'), 'increment', BigInt),
  CachedAtomicInteger: counts(
    (client) => new recipes.CachedAtomicInteger(new recipes.DistributedAtomicInteger(client, '/r'), 1),
    'next',
    Number,
  ),
  CachedAtomicLong: counts(
    (client) => new recipes.CachedAtomicLong(new recipes.DistributedAtomicLong(client, '/r'), 1),
    'next',
    BigInt,
  ),
  DistributedAtomicValue: twice(async (client) => {
    const value = new recipes.DistributedAtomicValue(client, '/r', TEXT);
    await value.initialize('0');
    return async (round) => expect((await value.compareAndSet(`${round - 1}`, `${round}`)).postValue).toBe(`${round}`);
  }),
  SharedValue: follows(async (client) => {
    const value = await new recipes.SharedValue(client, '/r/a', '', TEXT).start();
    return () => value.getValue();
  }),
  SharedCount: twice(async (client) => {
    const [writer, reader] = await Promise.all([1, 2].map(() => new recipes.SharedCount(client, '/r', 0).start()));
    return async (round) => {
      await writer.update((count) => count + 1);
      await until(() => reader.getCount(), round);
    };
  }),
  model: twice(async (client) => {
    const seats = Seats.at(client, { name: 'a' });
    const live = await seats.live({ default: 0 });
    return async (round) => {
      await Promise.all([1, 2, 3].map(() => seats.update((count) => count + 1, { initial: 0 })));
      await until(() => live.value, 3 * round);
      expect(await Seats.all(client).get()).toEqual(new Map([['a', 3 * round]]));
    };
  }),
  values$: followsInStream(
    (client) => rx.values$(Seats.all(client)),
    (all) => String(all.get('a')),
  ),
  migrate: twice((client) => async (round) => {
    const steps = ['1', '2'].map((name) => ({ name, run: () => [client.op.create(`/made-${name}`)] }));
    expect(await recipes.migrate(client, '/r', steps.slice(0, round))).toEqual([`${round}`]);
    expect(await client.checkExists(`/made-${round}`)).toBeDefined();
  }),

  // Caches and watches.
  CuratorCache: follows(async (client) => {
    const cache = await new recipes.CuratorCache(client, '/r', TEXT).start();
    return () => cache.get('/r/a')?.value;
  }),
  NodeCache: follows(async (client) => {
    const cache = await new recipes.NodeCache(client, '/r/a', TEXT).start();
    return () => cache.getCurrentData()?.value;
  }),
  PathChildrenCache: follows(async (client) => {
    const cache = await new recipes.PathChildrenCache(client, '/r', TEXT).start();
    return () => cache.getCurrentData('/r/a')?.value;
  }),
  TreeCache: follows(async (client) => {
    const cache = await new recipes.TreeCache(client, '/r', TEXT).start();
    return () => cache.getCurrentData('/r/a')?.value;
  }),
  PersistentWatcher: twice((client) => {
    const watcher = new recipes.PersistentWatcher(client, '/r', { recursive: true });
    const paths = new Set();
    watcher.on('event', ({ path }) => paths.add(path));
    watcher.start();
    // It misses what is written before its watch is set.
    return (round) => until(() => write(client, `/r/${round}`, '').then(() => paths.has(`/r/${round}`)), true);
  }),
  'watch().data$': followsInStream(
    (client) => watch(client, '/r/a').data$,
    ({ node }) => node?.text(),
  ),
  'watch().values$': followsInStream((client) => watch(client, '/r/a').values$((node) => node.text())),
  'watch().entries$': followsInStream(
    (client) => watch(client, '/r').entries$,
    (entries) => entries.get('a')?.text(),
  ),
  'watch().exists$': twice((client) => {
    const seen = valuesOf(watch(client, '/r').exists$, ({ exists }) => exists);
    return async (round) => {
      await (round === 1 ? client.create('/r') : client.delete('/r'));
      await until(() => seen.at(-1), round === 1);
    };
  }),
  'watch().children$': twice((client) => {
    const lists = valuesOf(watch(client, '/r').children$, ({ children }) => children);
    return async (round) => {
      await write(client, `/r/${round}`, '');
      await until(() => lists.at(-1), ['1', '2'].slice(0, round));
    };
  }),
  'watch().tree$': twice(async (client) => {
    // So many znodes are read in batches, if the client allows that.
    const paths = Array.from({ length: 150 }, (_, number) => `/r/${number}`);
    await client.create('/r');
    await Promise.all(paths.map((path) => client.create(path)));
    const trees = [false, true].map((smallValues) => valuesOf(watch(client, '/r', { smallValues }).tree$));
    return async (round) => {
      await Promise.all(paths.map((path) => client.setData(path, `${round}`)));
      const changed = (tree) => new Set(tree.flatMap(({ path, node }) => (node?.text() === `${round}` ? path : [])));
      for (const tree of trees) await until(() => changed(tree).size, paths.length);
    };
  }),
  async states(client, disturb) {
    expect(await firstValueFrom(states(client))).toBe('CONNECTED');
    const seen = valuesOf(states(client));
    await disturb();
    await until(() => seen.at(-1), 'RECONNECTED');
  },

  // Znodes that are kept, and service discovery.
  PersistentNode: twice((client) => {
    const node = new recipes.PersistentNode(client, '/r/a', { ...TEXT, mode: 'EPHEMERAL', data: 'here' }).start();
    const ownerOf = async () => (await client.checkExists(await node.waitForInitialCreate()))?.ephemeralOwner;
    return () => until(ownerOf, client.sessionId);
  }),
  PersistentTtlNode: twice(async (client) => {
    const node = new recipes.PersistentTtlNode(client, '/r', { ...TEXT, ttlMs: 60_000, data: '0' }).start();
    await node.waitForInitialCreate();
    return async (round) => {
      await node.setData(`${round}`);
      await until(async () => String((await client.getData('/r')).data), `${round}`);
    };
  }),
  GroupMember: twice(async (client) => {
    const join = (id) => new recipes.GroupMember(client, '/r', id, { ...TEXT, data: '0' }).start();
    const [one, other] = [await join('one'), await join('other')];
    return async (round) => {
      await one.setThisData(`${round}`);
      await until(() => other.getCurrentMembers().get('one'), `${round}`);
    };
  }),
  ServiceDiscovery: discovers((discovery) => () => discovery.queryForInstances('api')),
  ServiceCache: discovers(async (discovery) => {
    const cache = await discovery.serviceCache('api').start();
    return () => cache.getInstances();
  }),
  ServiceProvider: discovers(async (discovery) => {
    const provider = await discovery.serviceProvider('api').start();
    return () => provider.getAllInstances();
  }),
};
