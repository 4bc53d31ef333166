/** It needs a process of its own: in a shared one, the callbacks of dead simulated processes keep the context on. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, it, vi } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import {
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  LeaderLatch,
  lead,
  lockManager,
} from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

it('the async context is on only while a re-entrant lock is held, or a leader listener runs', async () => {
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString);
  const [on, off] = [vi.spyOn(AsyncLocalStorage.prototype, 'run'), vi.spyOn(AsyncLocalStorage.prototype, 'disable')];
  const counts = () => [on.mock.calls.length, off.mock.calls.length];
  expect(await lockManager(client, '/locks').request('a', counts)).toEqual([0, 0]);
  expect(await new Promise((resolve) => lead(client, '/lead', () => resolve(counts())))).toEqual([0, 0]);
  const options = { reentrant: false };
  for (const lock of [
    new InterProcessMutex(client, '/mutex', options),
    new InterProcessReadWriteLock(client, '/both', options).writeLock,
    new InterProcessMultiLock(client, ['/other', '/mutex', '/mutex'], options),
    new InterProcessSemaphoreMutex(client, '/lease', options),
  ])
    expect(await lock.using(counts)).toEqual([0, 0]);
  expect(await new InterProcessMutex(client, '/mutex').using(counts)).toEqual([1, 0]);
  expect(off).toHaveBeenCalledOnce();

  await using latch = new LeaderLatch(client, '/leader');
  latch.on('leader', async () => undefined);
  await latch.start().leadership();
  await expect.poll(() => off.mock.calls.length).toBe(3);
  expect(latch.hasLeadership).toBe(true);
});
