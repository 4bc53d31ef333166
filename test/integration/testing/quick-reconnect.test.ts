/** A test that breaks a connection doesn't wait for the client's full pause, which is more than a second. */
import { describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { TestingCluster, TestingServer } from 'zookeeper-server-ts/testing';

const SOON = { timeoutMs: 900 };

describe('a client with one server is back within a fraction of a second', { tags: ['measures'] }, () => {
  it.each(['dropConnections', 'restart'] as const)('after %s', async (fault) => {
    await using server = await TestingServer.start();
    await using client = await connect(server.connectString);
    const { sessionId } = client;
    for (let round = 0; round < 3; round++) {
      await server[fault]();
      await client.waitForState('SUSPENDED', SOON);
      await client.waitForState('RECONNECTED', SOON);
    }
    expect(client.sessionId).toBe(sessionId);
  });

  it.each([
    ['a server', () => TestingServer.start()],
    ['a cluster', () => TestingCluster.start(3)],
  ])('after expireSession of %s, which returns in time to wait for LOST', async (_, start) => {
    await using servers = await start();
    await using client = await connect(servers.connectString.replace(/,.*/, ''));
    for (let round = 0; round < 5; round++) {
      await servers.expireSession(client.sessionId);
      await client.waitForState('LOST', SOON);
      await client.waitForState('RECONNECTED', SOON);
    }
  });
});
