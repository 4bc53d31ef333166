/** Every place where a recipe reads, changes and writes, and could lose each race to a quicker client. */

import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import {
  type AtomicResult,
  CachedAtomicInteger,
  CachedAtomicLong,
  DistributedAtomicInteger,
  DistributedAtomicLong,
  DistributedAtomicValue,
  DistributedIdQueue,
  json,
  migrate,
  model,
  SharedCount,
  SharedValue,
  string,
  type TypedZnode,
} from 'zookeeper-recipes-ts';

export const PATH = '/folder/count';
export const Count = model(PATH, json<number>());
const plusOne = (count: number) => count + 1;

/** Prepares a client, and returns a function that makes one change. */
export type Writer = (client: CuratorFramework) => Promise<() => Promise<unknown>>;

export interface Place {
  /** The file with the loop. */
  readonly file: string;
  readonly writer: Writer;
  /** Default: the same as `writer`. */
  readonly rival?: Writer;
  /** Present if each change of both adds one. */
  readonly count?: ((data: Buffer) => number) | undefined;
  /** The first value. */
  readonly data: string | Buffer;
}

const TEXT = { data: '0', count: (data: Buffer) => Number(String(data)) };
const INTEGER = { data: Buffer.alloc(4), count: (data: Buffer) => data.readInt32BE() };
const LONG = { data: Buffer.alloc(8), count: (data: Buffer) => Number(data.readBigInt64BE()) };
const UNCOUNTED = { count: undefined };

async function read(count: TypedZnode<number>) {
  const found = await count.read();
  if (found === undefined) throw new Error('the value is missing');
  return found;
}

async function succeeded(change: Promise<AtomicResult<unknown>>): Promise<void> {
  if (!(await change).succeeded) throw new Error('the change has given up');
}

const atomic =
  <T>(make: (client: CuratorFramework) => T, change: (value: T) => Promise<AtomicResult<unknown>>): Writer =>
  async (client) => {
    const value = make(client);
    return () => succeeded(change(value));
  };

const integer = (client: CuratorFramework) => new DistributedAtomicInteger(client, PATH);
const long = (client: CuratorFramework) => new DistributedAtomicLong(client, PATH);
const increment = atomic(integer, (value) => value.increment());
export const update: Writer = async (client) => () => Count.at(client).update(plusOne);

const sharedUpdate: Writer = async (client) => {
  const shared = await new SharedCount(client, PATH, 0).start();
  return () => shared.update(plusOne);
};

const MODEL = 'model/typed-znode.ts';
const SHARED = 'value/shared-value.ts';
const ATOMIC = 'value/atomic-znode.ts';

export const places: Record<string, Place> = {
  "a model's update": { file: MODEL, ...TEXT, writer: update },
  "a model's update, beside set": {
    ...{ file: MODEL, ...TEXT, ...UNCOUNTED, writer: update },
    rival: async (client) => () => Count.at(client).set(1),
  },
  "a loop around a model's set with a version": {
    ...{ file: MODEL, ...TEXT },
    async writer(client) {
      const count = Count.at(client);
      return async () => {
        for (;;) {
          const { value, stat } = await read(count);
          try {
            return await count.set(value + 1, { version: stat.version });
          } catch (error) {
            if (!hasCode(error, 'BAD_VERSION')) throw error;
          }
        }
      };
    },
  },
  "a model's delete": {
    ...{ file: MODEL, ...TEXT, ...UNCOUNTED },
    writer: async (client) => () => Count.at(client).delete(),
    rival: async (client) => () => Count.at(client).update(plusOne, { initial: 0 }),
  },
  'a step of migrate': {
    ...{ file: 'model/migrate.ts', ...TEXT, rival: update },
    async writer(client) {
      const count = Count.at(client);
      async function run() {
        const { value, stat } = await read(count);
        await new Promise<void>((resolve) => client.clock.after(200, resolve));
        return [count.op.set(value + 1, { version: stat.version })];
      }
      return () => migrate(client, `/migrations/${internalsOf(client).random()}`, [{ name: 'add', run }]);
    },
  },
  'SharedValue.update': {
    ...{ file: SHARED, ...TEXT },
    async writer(client) {
      const shared = await new SharedValue(client, PATH, 0, { serializer: json<number>() }).start();
      return () => shared.update(plusOne);
    },
  },
  'SharedCount.update': { file: SHARED, ...INTEGER, writer: sharedUpdate },
  'SharedCount.update, beside setCount': {
    ...{ file: SHARED, ...INTEGER, ...UNCOUNTED, writer: sharedUpdate },
    async rival(client) {
      const shared = await new SharedCount(client, PATH, 0).start();
      return () => shared.setCount(1);
    },
  },
  'a loop around trySetCount': {
    ...{ file: SHARED, ...INTEGER },
    async writer(client) {
      const shared = await new SharedCount(client, PATH, 0).start();
      return async () => {
        while (!(await shared.trySetCount(shared.getVersionedValue(), shared.getCount() + 1)));
      };
    },
  },
  'DistributedAtomicInteger.increment': { file: ATOMIC, ...INTEGER, writer: increment },
  'DistributedAtomicLong.add': { file: ATOMIC, ...LONG, writer: atomic(long, (value) => value.add(1n)) },
  trySet: { file: ATOMIC, ...INTEGER, ...UNCOUNTED, writer: atomic(integer, (value) => value.trySet(1)) },
  forceSet: { file: ATOMIC, ...INTEGER, ...UNCOUNTED, writer: async (client) => () => integer(client).forceSet(1) },
  'a change that is promoted to a lock': {
    ...{ file: ATOMIC, ...INTEGER, rival: increment },
    async writer(client) {
      const options = { retry: { nextDelayMs: () => undefined }, promotedToLock: { path: '/lock' } };
      const value = new DistributedAtomicInteger(client, PATH, options);
      return async () => {
        while (!(await value.increment()).succeeded);
      };
    },
  },
  'a loop around compareAndSet': {
    ...{ file: ATOMIC, ...TEXT },
    async writer(client) {
      const value = new DistributedAtomicValue(client, PATH, { serializer: json<number>() });
      return async () => {
        for (let { preValue = 0 } = await value.get(); ;) {
          const result = await value.compareAndSet(preValue, preValue + 1);
          if (result.succeeded) return;
          preValue = result.preValue ?? 0;
        }
      };
    },
  },
  'a loop around get and compareAndSet, with a pause after each loss': {
    ...{ file: ATOMIC, ...INTEGER, rival: increment },
    async writer(client) {
      const value = integer(client);
      return async () => {
        for (;;) {
          const { preValue } = await value.get();
          if ((await value.compareAndSet(preValue, preValue + 1)).succeeded) return;
          await new Promise<void>((resolve) => client.clock.after(100, resolve));
        }
      };
    },
  },
  CachedAtomicInteger: {
    ...{ file: ATOMIC, ...INTEGER },
    writer: atomic(
      (client) => new CachedAtomicInteger(integer(client), 1),
      (ids) => ids.next(),
    ),
  },
  CachedAtomicLong: {
    ...{ file: ATOMIC, ...LONG },
    writer: atomic(
      (client) => new CachedAtomicLong(long(client), 1),
      (ids) => ids.next(),
    ),
  },
  'a put with uniqueIds': {
    ...{ file: 'queue/producer/unique-ids.ts', data: '' },
    async writer(client) {
      const queue = new DistributedIdQueue(client, '/queue', { serializer: string, uniqueIds: true });
      return () => queue.put('', `${internalsOf(client).random()}`);
    },
  },
};

/** The other files that meet version conflicts, or folders of them, and why they need no right of way. */
export const withoutRightOfWay: Record<string, string> = {
  'barrier/double-barrier.ts': 'whoever wins opens the barrier for all',
  'discovery/registration.ts': 'an instance has one owner',
  'container/keep-znode.ts': "another client's write has the same effect",
  'jobs/': 'a change spans many znodes, and has the right of way of the job queue',
  'queue/consumer/': 'any consumer may take an item',
  'queue/producer/capacity.ts': 'a small batch requires no version, and follows each refusal',
  'queue/producer/producer.ts': 'passes conflicts on to capacity.ts and unique-ids.ts',
  'queue/simple-queue.ts': 'any consumer may take an item',
  'schedule/controls.ts': 'a second conflict proves that a run follows',
  'schedule/scheduler.ts': 'only the leader writes',
  'shards/roster.ts': "another instance's write has the same effect",
  'telemetry/': 'writes nothing',
  'value/conditional-write.ts': 'one attempt',
  'work/exactly-once.ts': 'only its own client writes a mark',
  'znode/persistent-node.ts': 'the znode has one owner',
};
