/**
 * A busy client with no options closes at a random moment, in every second seed during an outage of under 2 s. A second
 * client does the same work, and takes over.
 * - C-WRITE: each write that was issued before the close, or by work that ran, is stored.
 * - C-ONCE: each job and message is handled once.
 * - C-START: no callback begins after the close, but a lock of running work, and an at-most-once item under way.
 *   While the program's own loop holds a job, nothing shows whether a call for a lock is a part of it.
 * - C-ALONE: no callback overlaps with that of its successor.
 */
import { describe, it } from 'vitest';
import { CuratorFramework } from 'zookeeper-client-ts';
import {
  DistributedQueue,
  InterProcessMutex,
  InterProcessSemaphoreV2,
  JobQueue,
  LeaderLatch,
  LeaderSelector,
  lead,
  lockManager,
  model,
  SimpleDistributedQueue,
  schedule,
  shards,
  string,
} from 'zookeeper-recipes-ts';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import { startServer } from '../../../simulator/src/machine/start-server.ts';
import { settingsForOffers } from '../../support/simulator/offers.fixture.ts';
import { type Marks, runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';
import { World } from '../../support/simulator/world.ts';
import { aborted } from './drain.fixture.ts';

const file = 'test/simulation/stopping/closes.test.ts';
const ITEMS = 24;
const OUTAGES = ['partition', 'reset', 'restart'];
const queueAt = (client, path) => new DistributedQueue(client, path, { serializer: string });
const again = (request) => async (service) => {
  for (;;) await request(service);
};

/** `hold(key)` is work that nobody else may do at the same time, and `handle(item)` is to be done once. */
const RECIPES = {
  jobs: {
    feed: (client, items) => new JobQueue(client, '/jobs').addBulk(items.map((data) => ({ data }))),
    start({ client, handle, hold, write }) {
      const work = async ({ data }) => {
        await lockManager(client, '/inner').request('a', () => hold('inner', { isInner: true, maxMs: 20 }));
        write();
        return data;
      };
      new JobQueue(client, '/jobs').work((job) => handle(job.data, () => work(job)), { concurrency: 3 });
    },
  },
  'loop of jobs': {
    feed: (client, items) => new JobQueue(client, '/loop').addBulk(items.map((data) => ({ data }))),
    async start({ client, handle }) {
      for await (const job of new JobQueue(client, '/loop').consume()) await job.complete(await handle(job.data));
    },
  },
  messages: {
    feed: (client, items) => Promise.all(items.map((item) => queueAt(client, '/mails').put(item))),
    start: ({ client, handle }) => void queueAt(client, '/mails').onMessage((item) => handle(item), { concurrency: 3 }),
  },
  'at most once': {
    mayBeginLate: true,
    feed: (client, items) => Promise.all(items.map((item) => queueAt(client, '/alerts').put(item))),
    start: ({ client, handle }) =>
      void queueAt(client, '/alerts').onMessage((item) => handle(item), { delivery: 'at-most-once' }),
  },
  'simple queue': {
    mayBeginLate: true,
    feed: (client, items) =>
      Promise.all(items.map((item) => new SimpleDistributedQueue(client, '/simple').offer(Buffer.from(item)))),
    async start({ client, handle }) {
      const queue = new SimpleDistributedQueue(client, '/simple');
      for (;;) await handle(String(await queue.take()));
    },
  },
  locks: {
    isLock: true,
    start: (service) =>
      Promise.all(
        [1, 2, 3].map(() =>
          again(({ client, hold }) => lockManager(client, '/locks').request('a', () => hold('lock')))(service),
        ),
      ),
  },
  mutex: {
    isLock: true,
    start: again(({ client, hold }) => new InterProcessMutex(client, '/mutex').using(() => hold('mutex'))),
  },
  lease: {
    isLock: true,
    start: again(({ client, hold }) => new InterProcessSemaphoreV2(client, '/lease', 1).using(() => hold('lease'))),
  },
  lead: { start: ({ client, hold }) => void lead(client, '/lead', ({ signal }) => hold('lead', { signal })) },
  selector: {
    start({ client, hold }) {
      new LeaderSelector(client, '/selector', { takeLeadership: () => hold('selector') }).autoRequeue().start();
    },
  },
  latch: {
    start({ client, hold }) {
      const latch = new LeaderLatch(client, '/latch');
      latch.on('leader', ({ signal }) => hold('latch', { signal }));
      latch.start();
    },
  },
  schedule: { start: ({ client, hold }) => void schedule(client, '/tick', { everyMs: 300 }, () => hold('tick')) },
  shards: {
    start: ({ client, hold }) =>
      void shards(client, '/shards', { keys: ['a', 'b', 'c'], settleMs: 100 }, (key, { signal }) =>
        hold(key, { signal }),
      ),
  },
};

/** Each stores a znode below `/written`. */
const WRITES = {
  create: (client, name) => client.create(`/written/${name}`),
  transaction: (client, name) => client.transaction([client.op.create(`/written/${name}`)]),
  put: (client, name) => queueAt(client, `/written/${name}`).put(name),
  add: (client, name) => new JobQueue(client, `/written/${name}`, { partitions: 1 }).add(name),
  model: (client, name) => model(`/written/${name}`, string).at(client).set(name),
};

async function runSeed(seed: number): Promise<Marks> {
  const world = new World({ seed });
  const random = new SeededRandom(seed, 'closes');
  const below = (max) => Math.floor(random.next() * max);
  const marks = new Map();
  const mark = (name) => marks.set(name, (marks.get(name) ?? 0) + 1);
  const violations = [];
  const boot = () => {
    const process = world.spawn('s1');
    return { process, server: startServer(process, { zooCfg: settingsForOffers(undefined) }) };
  };
  let host = boot();
  const [first, second] = ['c1', 'c2'].map((name) => {
    const process = world.spawn(name, { usesPromises: true });
    const client = CuratorFramework.builder().connectString('s1:2181').ports(process.clientPorts).build();
    return { name, process, client, sleep: (ms) => new Promise((resolve) => process.clock.after(ms, resolve)) };
  });
  const perform = async ({ process }, code) => {
    let isSettled = false;
    const result = process.act(code).finally(() => (isSettled = true));
    await world.runUntil(() => isSettled);
    return await result;
  };
  const chosen = Object.entries(RECIPES).filter(() => random.next() < 0.35);
  const handled = new Map();
  const holders = new Map();
  const writes = [];
  let [isClosing, undelivered] = [false, 0];

  function write() {
    const kinds = Object.keys(WRITES);
    const [kind, name] = [kinds[below(kinds.length)], `w${writes.length}`];
    writes.push({ kind, name, end: WRITES[kind](first.client, name).catch((error) => error) });
  }

  function serve(instance, recipe, { start, mayBeginLate, isLock }) {
    const { name, client, sleep } = instance;
    let lateStarts = 0;
    async function hold(key, { signal, isInner, maxMs = 250, inside } = {}) {
      if (instance === first && isClosing) {
        mark(isInner ? 'an inner lock in the drain' : `${recipe} began in the drain`);
        const mayServeLoop = isLock && [...holders].some(([key, by]) => by === name && key.startsWith('loop'));
        if (!isInner && !mayServeLoop && (!mayBeginLate || lateStarts++ > 0))
          violations.push(`C-START: ${recipe} began ${key}`);
      }
      if (holders.has(key)) violations.push(`C-ALONE: ${name} began ${key} beside ${holders.get(key)}`);
      holders.set(key, name);
      if (signal) await aborted(signal);
      await sleep(below(maxMs));
      await inside?.();
      holders.delete(key);
      if (instance === first && isClosing) mark(`${recipe} ended in the drain`);
    }
    const handle = (item, inside) => hold(item, { inside }).then(() => void handled.set(item, handled.get(item) + 1));
    Promise.resolve(start({ client, hold, handle, write: instance === first ? write : () => undefined })).catch(
      (error) => {
        if (error.code !== 'CLIENT_CLOSED') violations.push(`${recipe} of ${name} threw ${error}`);
      },
    );
  }

  for (const instance of [first, second]) {
    instance.client.on('error', (error) => {
      // After a lost reply, nobody can know who has deleted an at-most-once item.
      if (error.message.startsWith('not delivered')) undelivered++;
      else violations.push(`${instance.name} reported ${error}`);
    });
    await perform(instance, () => instance.client.start().blockUntilConnected());
  }
  await perform(second, async () => {
    await second.client.create('/written');
    for (const [recipe, { feed }] of chosen.filter(([, { feed }]) => feed)) {
      const items = Array.from({ length: ITEMS }, (_, index) => `${recipe} ${index}`);
      for (const item of items) handled.set(item, 0);
      await feed(second.client, items);
    }
  });
  for (const instance of [first, second]) {
    await perform(instance, () => chosen.forEach(([recipe, how]) => void serve(instance, recipe, how)));
    await world.runFor(below(300));
  }
  await world.runFor(below(800));

  if (seed % 2 === 0) {
    const [outage, ms] = [OUTAGES[below(OUTAGES.length)], 1 + below(1999)];
    mark(outage);
    await perform(first, write);
    await world.runFor(below(3));
    if (outage === 'restart') world.kill(host.process);
    if (outage === 'reset') world.network.resetConnections('c1');
    if (outage !== 'restart') world.network.partition(['c1'], ['s1']);
    world.at(world.nowMs + ms, () => {
      if (outage === 'restart') host = boot();
      else world.network.heal();
    });
    await world.runFor(below(ms));
  }
  await perform(first, () => {
    for (let count = below(6); count > 0; count--) write();
    isClosing = true;
    return first.client.close();
  });
  // The client does not know what a program does with an item that it has taken.
  for (const [key, name] of holders)
    if (name === first.name && !key.startsWith('simple')) violations.push(`${key} still runs after the close`);

  const missing = () => [...handled.values()].filter((count) => count === 0).length;
  await world.runUntil(() => missing() <= undelivered, { withinMs: 60_000 }).catch(() => undefined);
  await world.runFor(3000);
  await perform(second, () => second.client.close());
  if (missing() > undelivered) violations.push(`C-ONCE: ${missing()} items were never handled`);
  for (const [item, count] of handled) if (count > 1) violations.push(`C-ONCE: ${item} was handled ${count} times`);
  const { tree } = host.server.database;
  for (const { kind, name, end } of writes) {
    const error = await end;
    // An applied write whose reply was lost may not prove itself.
    const isFailed = error instanceof Error && !(error.code === 'CONNECTION_LOSS' && seed % 2 === 0);
    if (isFailed || tree.find(`/written/${name}`) === undefined)
      violations.push(`C-WRITE: the ${kind} ${name} was dropped: ${error}`);
    mark(error instanceof Error ? 'a write of unknown outcome' : 'a write');
  }
  if (undelivered > 0) mark('an at-most-once item in doubt');
  if (violations.length > 0) throw new Error(violations.join('\n'));
  return marks;
}

describe('closes at random moments', () => {
  it('drop no write, repeat no work, and let none overlap', seeded(200), async () => {
    const covers = [
      ...OUTAGES,
      'an inner lock in the drain',
      ...Object.keys(RECIPES).map((recipe) => `${recipe} ended in the drain`),
    ];
    await runSeeds({ name: 'closes', file, covers, seeds: 200, run: runSeed });
  });

  it('do so in two seeds', () =>
    runSeed(1)
      .then(() => runSeed(2))
      .then(() => undefined));
});
