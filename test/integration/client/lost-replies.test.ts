import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { testLostReplies } from '../../support/client/lost-replies.fixture.ts';

describe('after a lost request or reply', () => {
  let server: TestingServer;
  beforeAll(async () => {
    server = await TestingServer.start();
  });
  afterAll(() => server.close());

  testLostReplies(() => server.port);
});

it('the orderly restart of a server fails no write, although rivals leave no trace of it', async () => {
  await using server = await TestingServer.start();
  await using first = await connect(server.connectString);
  await using second = await connect(server.connectString);
  await first.create('/counter');
  let [writes, isOver] = [0, false];
  const lanes = [first, second, first, second].map(async (client, lane) => {
    for (; !isOver; writes++) {
      await client.delete(await client.create(`/${lane}`));
      await client.setData('/counter', '');
    }
  });
  const restart = async () => {
    for (let round = 0; round < 5; round++) {
      const before = writes;
      await vi.waitFor(() => expect(writes).toBeGreaterThan(before + 20), { timeout: 10_000, interval: 5 });
      await server.restart();
    }
  };
  await Promise.all([...lanes, restart().finally(() => (isOver = true))]);
  expect(await first.checkExists('/counter')).toMatchObject({ version: writes });
});
