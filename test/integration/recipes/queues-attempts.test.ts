/** A limit of attempts: messages whose consumers fail are tried again after growing pauses, and end at the error path. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type CuratorFramework, connect, InvalidArgumentError, type Ports } from 'zookeeper-client-ts';
import { systemPorts } from 'zookeeper-client-ts/internal';
import { DistributedQueue, type OnMessageOptions, string } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { needs, orKeeper } from '../../support/keeper/keeper-switch.fixture.ts';
import { LossyTransport } from './lossy-transport.fixture.ts';

let server: TestingServer;
const clients: CuratorFramework[] = [];

beforeEach(async () => {
  server = await orKeeper(TestingServer.start());
});
afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close()));
  await server.close();
});

async function newClient(ports: Partial<Ports> = {}) {
  const client = await connect(server.connectString, {
    sessionTimeoutMs: 10_000,
    ports: { ...systemPorts(), ...ports },
  });
  clients.push(client);
  return client;
}

function newQueue(client: CuratorFramework) {
  const queue = new DistributedQueue(client, '/queue', { serializer: string, errorPath: '/errors' });
  // What the callbacks throw is told here.
  queue.on('error', () => undefined);
  return queue;
}

const childrenOf = async (client: CuratorFramework, path: string) => {
  const children: string[] = await client
    .getChildren(path)
    .catch((error) => (error.code === 'NO_NODE' ? [] : Promise.reject(error)));
  return children.sort();
};

/** What the items of a path hold. */
async function valuesIn(client: CuratorFramework, path: string): Promise<string[]> {
  const queue = new DistributedQueue(client, path, { serializer: string });
  const values: string[] = [];
  for (const _ of await childrenOf(client, path)) {
    for await (const message of queue.consume()) {
      values.push(message.value);
      break;
    }
  }
  await queue.close();
  return values;
}

const fail = (): never => {
  throw new Error('not today');
};

it.each(['at-least-once', 'at-most-once'] as const)(
  'a message that fails is tried so often, after growing pauses, and others go on meanwhile, %s',
  { tags: ['measures'] },
  async (delivery) => {
    const client = await newClient();
    const queue = newQueue(client);
    for (const value of ['bad', 'good', 'fine']) await queue.put(value);
    const calls: { value: string; at: number }[] = [];
    const consume = (value: string) => {
      calls.push({ value, at: performance.now() });
      if (value === 'bad') fail();
    };
    queue.onMessage(consume, { delivery, maxAttempts: 3, retryPauseMs: 200 });
    await expect.poll(() => childrenOf(client, '/errors')).toHaveLength(1);
    expect(calls.map(({ value }) => value)).toEqual(['bad', 'good', 'fine', 'bad', 'bad']);
    const [first = 0, second = 0, third = 0] = calls.filter(({ value }) => value === 'bad').map(({ at }) => at);
    // Timers are of whole milliseconds.
    expect(second - first).toBeGreaterThan(198);
    expect(third - second).toBeGreaterThan(398);
    await queue.close();
    expect(await childrenOf(client, '/queue')).toEqual([]);
    expect(await valuesIn(client, '/errors')).toEqual(['bad']);
  },
);

it('the attempts of all consumers count, over lost sessions and closed queues; interrupted ones do not', async () => {
  const watcher = await newClient();
  await newQueue(watcher).put('job');
  const options: OnMessageOptions = { maxAttempts: 3, retryPauseMs: 0 };
  let attempts = 0;
  const once = async (end: (client: CuratorFramework) => Promise<unknown>, run: (signal?: AbortSignal) => unknown) => {
    const client = await newClient();
    const queue = newQueue(client);
    const before = attempts;
    queue.onMessage(async (_value, { held }) => {
      // One for each consumer.
      if (attempts > before) return sleep(60_000, undefined, { signal: held?.signal });
      attempts++;
      await run(held?.signal);
    }, options);
    await expect.poll(() => attempts).toBe(before + 1);
    await end(client);
    await queue.close({ timeoutMs: 0 });
  };
  const expire = (client: CuratorFramework) => server.expireSession(client.sessionId);
  const untilCounted = () =>
    expect.poll(async () => (await childrenOf(watcher, '/queue-locks')).length).toBeLessThan(2);
  const untilAborted = (signal?: AbortSignal) => sleep(60_000, undefined, { signal });
  await once(untilCounted, fail);
  await once(expire, untilAborted);
  await once(async () => undefined, untilAborted);
  expect(await childrenOf(watcher, '/errors')).toEqual([]);
  await once(untilCounted, fail);
  expect(await childrenOf(watcher, '/errors')).toEqual([]);
  await once(() => expect.poll(() => childrenOf(watcher, '/errors')).toHaveLength(1), fail);
  expect([attempts, await childrenOf(watcher, '/queue')]).toEqual([5, []]);
});

it('of several messages in one znode only those are tried again that have failed', async () => {
  const client = await newClient();
  const queue = newQueue(client);
  await queue.putMulti(['a', 'b', 'c']);
  const seen: string[] = [];
  const consume = (value: string) => {
    seen.push(value);
    if (value === 'c' || (value === 'b' && seen.length < 4)) fail();
  };
  queue.onMessage(consume, { maxAttempts: 3, retryPauseMs: 10 });
  await expect.poll(() => valuesIn(client, '/errors')).toEqual(['c']);
  expect(seen).toEqual(['a', 'b', 'c', 'b', 'c', 'c']);
  await queue.close();
});

it('an attempt is counted once when the answer to that was lost', async () => {
  needs('a resumed session');
  const transport = new LossyTransport();
  const client = await newClient({ transport });
  const queue = newQueue(client);
  await queue.put('job');
  const messages = queue.consume({ maxAttempts: 3, retryPauseMs: 10 })[Symbol.asyncIterator]();
  for (const isLast of [false, false, true]) {
    const message = (await messages.next()).value;
    const lost = transport.loseAnswerTo('/queue-locks/queue-');
    await message?.requeue();
    await lost;
    expect(await childrenOf(client, '/errors')).toHaveLength(isLast ? 1 : 0);
  }
  expect(await childrenOf(client, '/queue')).toEqual([]);
  await queue.close();
});

it('what others write to a message meanwhile has not failed', async () => {
  const client = await newClient();
  const queue = newQueue(client);
  await queue.put('job');
  const messages = queue.consume({ maxAttempts: 2, retryPauseMs: 10 })[Symbol.asyncIterator]();
  const { value: message } = await messages.next();
  const path = message?.path ?? '';
  const { data } = await client.getData(path);
  const repaired = Buffer.from(data.toString('latin1').replace('job', 'JOB'), 'latin1');
  await client.setData(path, repaired);
  await message?.requeue();
  for (const _ of [1, 2]) {
    const next = await messages.next();
    expect(next.value?.value).toBe('JOB');
    await next.value?.requeue();
  }
  expect(await childrenOf(client, '/errors')).toHaveLength(1);
  await queue.close();
});

it('a consumer without a limit goes on with the count of one that has a limit', async () => {
  const client = await newClient();
  const queue = newQueue(client);
  await queue.put('job');
  const limited = queue.consume({ maxAttempts: 2, retryPauseMs: 0 })[Symbol.asyncIterator]();
  await (await limited.next()).value?.requeue();
  await limited.return?.();
  const unlimited = queue.consume()[Symbol.asyncIterator]();
  await (await unlimited.next()).value?.requeue();
  const { data } = await client.getData('/queue/queue-0000000000');
  // The note of two failed attempts, before the time.
  expect([...data.subarray(-13, -8)]).toEqual([3, 0, 0, 0, 2]);
  await queue.close();
});

it('a limit needs an error path, and makes sense', async () => {
  const client = await newClient();
  const queue = newQueue(client);
  const without = new DistributedQueue(client, '/other', { serializer: string });
  expect(() => without.onMessage(fail, { maxAttempts: 2 })).toThrow(/maxAttempts.*errorPath/);
  expect(() => without.consume({ maxAttempts: 2 })[Symbol.asyncIterator]()).toThrow(InvalidArgumentError);
  for (const options of [
    { maxAttempts: 0 },
    { maxAttempts: 2, retryPauseMs: -1 },
    { maxAttempts: 2, errorMode: 'delete' },
    { retryPauseMs: 0 },
  ] as const)
    expect(() => queue.onMessage(fail, options)).toThrow(InvalidArgumentError);
  await Promise.all([queue.close(), without.close()]);
});
