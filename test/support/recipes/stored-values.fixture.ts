/** Each call by which a recipe stores something at its own path, for tests in which that path is a container. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import {
  CachedAtomicLong,
  DistributedAtomicLong,
  DistributedAtomicValue,
  json,
  model,
  PersistentNode,
  SharedCount,
  SharedValue,
  string,
} from 'zookeeper-recipes-ts';

/** Stores something, and resolves to the data that the znode must have then. */
type Store = (client: CuratorFramework, path: string) => Promise<Buffer>;

const [ONE, FIVE] = [Buffer.from('0000000000000001', 'hex'), Buffer.from('0000000000000005', 'hex')];

const counting =
  (data: Buffer, change: (counter: DistributedAtomicLong) => Promise<unknown>): Store =>
  (client, path) =>
    change(new DistributedAtomicLong(client, path)).then(() => data);

const sharing =
  (text: string, write: (value: SharedValue<string>) => Promise<unknown>): Store =>
  async (client, path) => {
    await using value = await new SharedValue(client, path, 'seed', { serializer: string }).start();
    await write(value);
    return Buffer.from(text);
  };

const at = (client: CuratorFramework, path: string) => model(path, json<number>()).at(client);
const modelling =
  (write: (znode: ReturnType<typeof at>) => Promise<unknown>): Store =>
  (client, path) =>
    write(at(client, path)).then(() => Buffer.from('5'));

export const STORES: Record<string, Store> = {
  increment: counting(ONE, (counter) => counter.increment()),
  forceSet: counting(FIVE, (counter) => counter.forceSet(5n)),
  trySet: counting(FIVE, (counter) => counter.trySet(5n)),
  compareAndSet: counting(FIVE, (counter) => counter.compareAndSet(0n, 5n)),
  'a cached number': counting(FIVE, (counter) => new CachedAtomicLong(counter, 5).next()),
  'an empty atomic value': async (client, path) => {
    await new DistributedAtomicValue(client, path).trySet(Buffer.alloc(0));
    return Buffer.alloc(0);
  },
  "a shared count's seed": async (client, path) => {
    await using _count = await new SharedCount(client, path, 5).start();
    return FIVE.subarray(4);
  },
  setValue: sharing('new', (value) => value.setValue('new')),
  'setValue, and then an empty text': sharing('', (value) => value.setValue('new').then(() => value.setValue(''))),
  trySetValue: sharing('new', (value) => value.trySetValue(value.getVersionedValue(), 'new')),
  "a shared value's update": sharing('new', (value) => value.update(() => 'new')),
  'a node that is kept': async (client, path) => {
    const options = { mode: 'PERSISTENT', keepOnClose: true, serializer: string, data: 'new' } as const;
    await using node = new PersistentNode(client, path, options).start();
    await node.waitForInitialCreate();
    return Buffer.from('new');
  },
  "a model's set": modelling((znode) => znode.set(5)),
  "a model's set with a version": modelling((znode) => znode.set(5, { version: 0 })),
  "a model's create": modelling((znode) => znode.create(5)),
  "a model's update": modelling((znode) => znode.update((value) => value + 1, { initial: 4 })),
};

/** The ways in which a container comes about. Each resolves to what takes its last child away. */
export const CONTAINERS: Record<string, (client: CuratorFramework, path: string) => Promise<() => Promise<unknown>>> = {
  'a parent': async (client, path) => {
    const child = await client.create(`${path}/child`, { containers: true });
    return () => client.delete(child);
  },
  'a container without a child so far': async (client, path) => {
    await client.createContainers(path);
    return async () => client.delete(await client.create(`${path}/child`));
  },
};

/** Each store in each container. */
export const STORES_IN_CONTAINERS = Object.entries(STORES).flatMap(([call, store]) =>
  Object.entries(CONTAINERS).map(([container, make]) => ({ call, container, store, make })),
);
