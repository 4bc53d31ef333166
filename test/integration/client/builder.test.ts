import { hostname } from 'node:os';
import { expect, it } from 'vitest';
import { CuratorFramework, CuratorFrameworkFactory, CuratorFrameworkState, RetryNTimes } from 'zookeeper-client-ts';
import { lead } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

it.each([CuratorFramework, CuratorFrameworkFactory])(
  '$name.builder takes options, and later setters win',
  async ({ builder }) => {
    await using server = await TestingServer.start();
    const options = { namespace: 'early', defaultData: 'data' };
    await using client = builder(options).connectString(server.connectString).namespace('late').build().start();
    const { signal, id } = await new Promise((resolve) => lead(client, '/leader', resolve));
    expect([client.zookeeper.sessionTimeoutMs, client.namespace, id]).toEqual([
      40_000,
      'late',
      `${hostname()}:${process.pid}`,
    ]);
    await Promise.all([client.waitForState('RECONNECTED'), server.restart()]);
    expect(signal.aborted).toBe(false);
  },
);

it.each(['retry', 'retryPolicy'])('the builder uses the option %s, unless its setter is called', (option) => {
  const builder = CuratorFramework.builder({ [option]: {} }).connectString('localhost:1');
  expect(() => builder.build()).toThrow('nextDelayMs');
  expect(builder.retryPolicy(new RetryNTimes(0, 0)).build().getState()).toBe('LATENT');
});

it('the builder ignores no argument in silence', () => {
  expect(() => CuratorFramework.builder({ sessionTimeout: 1 })).toThrow('did you mean sessionTimeoutMs');
  expect(() => CuratorFramework.builder({ timeoutMs: 1 })).toThrow('to blockUntilConnected');
  expect(() => CuratorFramework.builder('localhost:1')).toThrow('takes an object with options');
  expect(() => CuratorFrameworkFactory.newClient('localhost:1')).toThrow('(connectString, retryPolicy)');
});

it("newClient has both of Curator's forms, and getState follows its life", async () => {
  await using server = await TestingServer.start();
  const retry = new RetryNTimes(0, 0);
  expect(CuratorFrameworkFactory.newClient(server.connectString, retry).getState()).toBe(CuratorFrameworkState.LATENT);
  const client = CuratorFrameworkFactory.newClient(server.connectString, 20_000, 9_000, retry);
  await client.start().blockUntilConnected();
  expect([client.getState(), client.zookeeper.sessionTimeoutMs, client.connectionTimeoutMs]).toEqual([
    CuratorFrameworkState.STARTED,
    20_000,
    9_000,
  ]);
  await client.close();
  expect(client.getState()).toBe(CuratorFrameworkState.STOPPED);
});
