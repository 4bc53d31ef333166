/**
 * What one call or change costs while many others wait. Each row is a place where that cost once grew with their number,
 * so that all of them together took quadratic time. Counting requests can't show that, so this compares CPU times.
 */
// @module-tag measures
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { DistributedIdQueue, DistributedQueue, SimpleDistributedQueue, string } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

interface Row {
  readonly name: string;
  readonly few: number;
  readonly many: number;
  /** The CPU time of one operation among `count` members, in microseconds. */
  readonly measure: (client: CuratorFramework, count: number) => Promise<number>;
}

const SIZES = { few: 1_000, many: 40_000 };
const ROUNDS = 8;
const CALLS_PER_ROUND = 100;
const GIVEN_UP = new Error('given up');

const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, index) => make(index));

function cpuUs(): number {
  const { user, system } = process.cpuUsage();
  return user + system;
}

/** The server is in this process, so nothing is under way when that uses no CPU. */
async function untilIdle(): Promise<void> {
  for (let from = Number.NEGATIVE_INFINITY; cpuUs() - from > 20_000; await sleep(500)) from = cpuUs();
  // Otherwise the collection of a large heap, which goes in small steps, could last through a whole measurement.
  setFlagsFromString('--expose-gc');
  runInNewContext('gc()');
}

/** The cheapest round counts, because a garbage collection or the compiler may fall into any one. */
async function usPerCall(call: (index: number) => Promise<unknown>): Promise<number> {
  await untilIdle();
  let least = Number.POSITIVE_INFINITY;
  for (let round = 0; round < ROUNDS; round++) {
    const from = cpuUs();
    for (let index = 0; index < CALLS_PER_ROUND; index++) await call(round * CALLS_PER_ROUND + index);
    least = Math.min(least, cpuUs() - from);
  }
  return least / CALLS_PER_ROUND;
}

/** Starts calls that wait. Returns for each a function that aborts it, and awaits its rejection. */
function startWaiting(count: number, call: (signal: AbortSignal, index: number) => Promise<unknown>) {
  return times(count, (index) => {
    const controller = new AbortController();
    const ended = call(controller.signal, index).catch((error: unknown) => error);
    return async () => {
      controller.abort(GIVEN_UP);
      if ((await ended) !== GIVEN_UP) throw new Error(`call ${index} did not wait for its signal`);
    };
  });
}

const abortsPuts =
  (placeOf: (index: number) => number): Row['measure'] =>
  async (client, count) => {
    await using queue = new DistributedQueue(client, '/queue', { serializer: string, maxItems: 1 });
    await queue.put('fills the queue');
    const aborts = startWaiting(count, (signal) => queue.put('waits', { signal }));
    return await usPerCall(async (index) => aborts.at(placeOf(index))?.());
  };

const ROWS: Row[] = [
  { name: 'aborting the oldest waiting put', ...SIZES, measure: abortsPuts((index) => index) },
  { name: 'aborting the newest waiting put', ...SIZES, measure: abortsPuts((index) => -1 - index) },
  {
    name: 'removing an id beside waiting puts',
    ...SIZES,
    async measure(client, count) {
      await using queue = new DistributedIdQueue(client, '/queue', { serializer: string, maxItems: 1 });
      await queue.put('fills the queue', 'first');
      startWaiting(count, (signal, index) => queue.put('waits', `${index}`, { signal }));
      return await usPerCall(() => queue.remove('absent'));
    },
  },
  {
    name: 'polling an empty simple queue beside waiting takes',
    ...SIZES,
    async measure(client, count) {
      await using queue = new SimpleDistributedQueue(client, '/queue');
      startWaiting(count, (signal) => queue.take({ signal }));
      return await usPerCall(() => queue.poll());
    },
  },
  {
    name: 'setting and firing a watch of a view that records many for the same watcher',
    ...SIZES,
    async measure(client, count) {
      const view = client.newWatcherRemoveCuratorFramework();
      const watcher = () => undefined;
      await Promise.all(times(count, (index) => view.checkExists(`/absent-${index}`, { watcher })));
      await client.create('/watched');
      return await usPerCall(() =>
        Promise.all([view.getData('/watched', { watcher }), client.setData('/watched', '')]),
      );
    },
  },
  {
    name: 'taking a change of a tree that waits for a slow loop',
    few: 10_000,
    many: 200_000,
    async measure(client, count) {
      await client.create('/tree');
      for (const folder of times(count / 1_000, (index) => `/tree/${index}`)) {
        const paths = [folder, ...times(999, (leaf) => `${folder}/${leaf}`)];
        await client.transaction(paths.map((path) => client.op.create(path)));
      }
      // The cost depends on how many changes were taken before, so a round is a whole loop.
      const loop = async () => {
        let from: number | undefined;
        for await (const { kind } of client.watch('/tree', { recursive: true })) {
          if (kind === 'synced') break;
          from ??= await untilIdle().then(cpuUs);
        }
        return (cpuUs() - (from ?? Number.NaN)) / count;
      };
      return Math.min(await loop(), await loop());
    },
  },
];

it.for(ROWS)('many members do not triple the cost of $name', async (row) => {
  const among = async (count: number) => {
    await using server = await TestingServer.start();
    await using client = await connect(server.connectString, { sessionTimeoutMs: 60_000 });
    return await row.measure(client, count);
  };
  // The first run lets V8 compile the code.
  await among(row.few);
  const [fewUs, manyUs] = [await among(row.few), await among(row.many)];
  console.info(`${row.name}: ${fewUs.toFixed(1)} µs among ${row.few}, ${manyUs.toFixed(1)} µs among ${row.many}`);
  expect(manyUs).toBeLessThan(3 * fewUs);
});
