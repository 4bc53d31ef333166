/** Elections as those see them who don't take part, on a server of ours. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { LeaderLatch, LeaderSelector } from 'zookeeper-recipes-ts';
import { watchLeader } from 'zookeeper-recipes-ts/rx';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { orKeeper } from '../../support/keeper/keeper-switch.fixture.ts';

let server: TestingServer;
const clients: CuratorFramework[] = [];

beforeEach(async () => {
  server = await orKeeper(TestingServer.start());
});
afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close()));
  await server.close();
});

async function newClient(): Promise<CuratorFramework> {
  const client = await connect(server.connectString, { sessionTimeoutMs: 10_000 });
  clients.push(client);
  return client;
}

describe('watchLeader', () => {
  it('tells who leads, over changes of the leader and a restart of the server, until the client is closed', async () => {
    const observer = await newClient();
    const told: (string | undefined)[] = [];
    let isComplete = false;
    watchLeader(observer, '/master').subscribe({
      next: (leader) => told.push(leader?.id),
      complete: () => {
        isComplete = true;
      },
    });
    await expect.poll(() => told).toEqual([undefined]);

    const first = new LeaderLatch(await newClient(), '/master', { id: 'first' }).start();
    await first.leadership();
    const second = new LeaderSelector(
      await newClient(),
      '/master',
      {
        takeLeadership: (_client, { signal }) =>
          new Promise((resolve) => signal.addEventListener('abort', () => resolve())),
      },
      { id: 'second' },
    ).start();
    await expect.poll(() => second.getParticipants()).toHaveLength(2);
    expect(told).toEqual([undefined, 'first']);

    await first.close();
    await expect.poll(() => told).toEqual([undefined, 'first', 'second']);
    await server.restart();
    await second.close();
    await expect.poll(() => told.at(-1), { timeout: 10_000 }).toBeUndefined();

    await observer.close();
    await expect.poll(() => isComplete).toBe(true);
  });
});
