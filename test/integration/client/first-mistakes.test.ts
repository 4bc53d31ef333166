/** The mistakes of a first day get a message with the remedy. */

import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { CuratorFramework, connect, RetryOneTime, ZooKeeper } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import * as recipes from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

let server: TestingServer;
let client: CuratorFramework;
beforeAll(async () => {
  server = await TestingServer.start();
  client = await connect(server.connectString);
});
afterAll(async () => {
  await client.close();
  await server.close();
});

const builder = () => CuratorFramework.builder().retryPolicy(new RetryOneTime(1));

describe.each([
  ['connect', (hosts) => connect(hosts)],
  ['the builder', async (hosts) => builder().connectString(hosts).build()],
  ['new ZooKeeper', async (connectString) => new ZooKeeper({ connectString })],
])('%s', (_, open) => {
  it.each([
    [['127.0.0.1:1', '127.0.0.1:2'], "hosts.join(',')"],
    [{ host: '127.0.0.1', port: 1 }, "write 'zk1:2181,zk2:2181'"],
  ])('says how to write %j as a connect string', async (hosts, remedy) => {
    await expect(open(hosts)).rejects.toThrow(remedy);
  });
});

it.each(['/shop/eu', 'shop/eu/', '/shop/eu/'])(
  'the namespace %s is refused with its right spelling',
  async (namespace) => {
    await expect(connect(server.connectString, { namespace })).rejects.toThrow('write "shop/eu"');
    expect(() => builder().connectString(server.connectString).namespace(namespace).build()).toThrow('write "shop/eu"');
    expect(() => client.usingNamespace(namespace)).toThrow('write "shop/eu"');
  },
);

it.each(['PERSISTENT_WITH_TTL', 'PERSISTENT_SEQUENTIAL_WITH_TTL'])(
  '%s names the setting that it needs',
  async (mode) => {
    const refusal = { code: 'UNIMPLEMENTED', message: expect.stringContaining('extendedTypesEnabled=true') };
    await expect(client.create('/a', { mode, ttlMs: 1000 })).rejects.toMatchObject(refusal);
    await expect(client.transaction([client.op.create('/a', { mode, ttlMs: 1000 })])).rejects.toMatchObject(refusal);
  },
);

const classes = { ...recipes };
const withOptions = (name) => (serializer) => new classes[name](client, '/r', { serializer });
const USERS_OF_SERIALIZERS = {
  ...Object.fromEntries(
    [
      ...['CuratorCache', 'NodeCache', 'PathChildrenCache', 'TreeCache', 'PersistentNode', 'ServiceDiscovery'],
      ...['DistributedQueue', 'DistributedIdQueue', 'DistributedPriorityQueue', 'DistributedDelayQueue'],
      'DistributedAtomicValue',
    ].map((name) => [name, withOptions(name)]),
  ),
  PersistentTtlNode: (serializer) => new recipes.PersistentTtlNode(client, '/r', { serializer, ttlMs: 1000, data: 1 }),
  GroupMember: (serializer) => new recipes.GroupMember(client, '/r', 'me', { serializer, data: 1 }),
  SharedValue: (serializer) => new recipes.SharedValue(client, '/r', 1, { serializer }),
  withTrace: (serializer) => recipes.withTrace(serializer, () => ({})),
};

it.each(Object.entries(USERS_OF_SERIALIZERS))('%s says how to make a serializer', (_, use) => {
  expect(() => use(recipes.json)).toThrow('call it: json()');
  expect(() => use(recipes.JsonInstanceSerializer)).toThrow('write new JsonInstanceSerializer()');
  expect(() => use(JSON)).toThrow('an object with serialize and deserialize');
});

it('a producer needs only serialize', async () => {
  await using queue = new recipes.DistributedQueue(client, '/jobs', { serializer: { serialize: Buffer.from } });
  await queue.put('a');
  expect(await client.getChildren('/jobs')).toHaveLength(1);
});

it.each([
  ['in its constructor', (message) => new Error(message)],
  ['later', (message) => Object.assign(new Error('at first'), { message })],
])('an error is printed whole, with its stack, if its lines are set %s', async (when, toError) => {
  vi.stubEnv('DEBUG', '');
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => {
    write.mockRestore();
    vi.unstubAllEnvs();
  });
  const message = `[\n  "${when}",\n    at rateLimit\n]`;
  internalsOf(client).reportError(toError(message));
  const start = `zookeeper:framework in the background: Error: ${message}\n    at `;
  await expect.poll(() => write.mock.calls.map(([text]) => text.slice(0, start.length))).toEqual([start]);
});
