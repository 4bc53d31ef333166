/** A client that runs for long keeps nothing of what has ended. */
import { queryObjects } from 'node:v8';
import { expect, it } from 'vitest';
import { connect, ZooKeeper } from 'zookeeper-client-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

it('a client forgets the sessions that it has lost', async () => {
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString);
  for (let count = 0; count < 10; count++) {
    const { sessionId } = client;
    await server.expireSession(sessionId ?? expect.unreachable());
    await expect.poll(() => client.sessionId !== sessionId && client.state, { timeout: 10_000 }).toBe('RECONNECTED');
  }
  // It collects the garbage first. The last lost session may still be in use.
  expect(queryObjects(ZooKeeper, { format: 'count' })).toBeLessThanOrEqual(2);
});
