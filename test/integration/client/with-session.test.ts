/** Whatever the client of `withSession` has begun ends with its session, so that the work can start again. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { DistributedBarrier, DistributedQueue, InterProcessMutex, LeaderLatch } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

let server: TestingServer;
let other: CuratorFramework;
beforeAll(async () => {
  server = await TestingServer.start();
  other = await connect(server.connectString);
  await new InterProcessMutex(other, '/lock').acquire();
  await new LeaderLatch(other, '/latch').start().leadership();
  await other.create('/barrier');
});
afterAll(async () => {
  await other.close();
  await server.close();
});

const WAITS: Record<string, (client: CuratorFramework) => Promise<unknown>> = {
  'a lock': (client) => new InterProcessMutex(client, '/lock').acquire(),
  'a leadership': (client) => new LeaderLatch(client, '/latch').start().leadership(),
  'a barrier': (client) => new DistributedBarrier(client, '/barrier').waitOnBarrier(),
  'a message': async (client) => {
    for await (const message of new DistributedQueue(client, '/queue').consume()) return message;
  },
  'a state': (client) => client.waitForState('READ_ONLY'),
  'a nested withSession': (client) => client.withSession(({ client: inner }) => inner.waitForState('READ_ONLY')),
};

it.each(Object.entries(WAITS))('the wait for %s ends with the session, without an error event', async (_, wait) => {
  const client = await connect(server.connectString);
  onTestFinished(() => client.close());
  const heard: unknown[] = [];
  client.on('error', (error) => heard.push(error));
  const attempts = await client.withSession(async ({ client: inSession, attemptNumber }) => {
    if (attemptNumber > 1) return attemptNumber;
    inSession.on('state', (state) => heard.push(state));
    inSession.on('lifecycle', (lifecycle) => heard.push(lifecycle));
    const waiting = wait(inSession);
    // Each round trip lets the recipe take a step.
    for (let step = 0; step < 10; step++) await client.sync('/');
    client.zookeeper.abandon();
    await waiting;
  });
  expect([attempts, heard]).toEqual([2, ['LOST', 'STOPPED']]);
  expect(await client.zookeeper.getEphemerals()).toEqual([]);
});
