/** A waiter logs once whom it waits for. The test moves the clock. */
import { expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import {
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  LeaderLatch,
  LeaderSelector,
} from 'zookeeper-recipes-ts';
import { TestingClock, TestingServer } from 'zookeeper-server-ts/testing';
import { orKeeper } from '../../support/keeper/keeper-switch.fixture.ts';

const HOLDER = /^waiting at \/r behind holder; if that process has died, for up to 40 s$/;
const LEASE =
  /^waiting at \/r for a lease: 1 of 1 are taken, the oldest is \/r\/leases\/_c_\S+; if that process has died/;
const NAMELESS = /^waiting at \/r behind the session 0x\w+; if that process has died, for up to 40 s$/;
const select = (client, done) => {
  const takeLeadership = (_client, { signal }) => new Promise((end) => done(signal.addEventListener('abort', end)));
  new LeaderSelector(client, '/r', { takeLeadership }).start();
};

it.each([
  ['a mutex', (client) => new InterProcessMutex(client, '/r').acquire(), HOLDER],
  ['a write lock', (client) => new InterProcessReadWriteLock(client, '/r').writeLock.acquire(), HOLDER],
  ['a multi lock', (client) => new InterProcessMultiLock(client, ['/r']).acquire(), HOLDER],
  ['a semaphore', (client) => new InterProcessSemaphoreV2(client, '/r', 1).acquire(), LEASE],
  ['a semaphore mutex', (client) => new InterProcessSemaphoreMutex(client, '/r').acquire(), LEASE],
  ['a latch', (client) => new LeaderLatch(client, '/r', { id: 'holder' }).start().leadership(), HOLDER],
  ['a latch without an id', (client) => new LeaderLatch(client, '/r', { id: '' }).start().leadership(), NAMELESS],
  ['a selector', (client) => new Promise((done) => select(client, done)), HOLDER],
])('%s logs the holder after three seconds, and only once', async (_, take, expected) => {
  const clock = new TestingClock();
  const lines: string[] = [];
  const ignore = () => undefined;
  let loggedAt = 0;
  const info = (line) => {
    if (!line.startsWith('waiting')) return;
    lines.push(line);
    loggedAt = clock.now();
  };
  await using server = await orKeeper(TestingServer.start({ clock }));
  await using holder = await connect(server.connectString, { clock, defaultData: 'holder' });
  await using waiter = await connect(server.connectString, {
    clock,
    logger: { debug: ignore, info, warn: ignore, error: ignore },
  });
  await take(holder);
  const askedAt = clock.now();
  take(waiter).catch(ignore);
  // Each round trip lets the waiter take at least one step.
  for (let step = 0; step < 20; step++) await waiter.sync('/');
  // The clock also follows real time, so the line may come during any step.
  await clock.advance(3_100);
  expect(loggedAt - askedAt).toBeGreaterThan(2_900);
  expect(lines).toEqual([expect.stringMatching(expected)]);
  await clock.advance(10_000);
  expect(lines).toHaveLength(1);
});

it('a mutex that is taken again inside its own work logs that it waits for this client', async () => {
  const clock = new TestingClock();
  const lines: string[] = [];
  const log = (line) => line.startsWith('waiting') && lines.push(line);
  await using server = await orKeeper(TestingServer.start({ clock }));
  await using client = await connect(server.connectString, {
    clock,
    logger: { debug: log, info: log, warn: log, error: log },
  });
  const mutex = new InterProcessMutex(client, '/r');
  await using _held = await mutex.acquire();
  const signal = new AbortController();
  const again = mutex.acquire({ signal: signal.signal }).catch((reason) => reason);
  for (let step = 0; step < 20; step++) await client.sync('/');
  await clock.advance(3_100);
  signal.abort('enough');
  expect([await again, lines]).toEqual(['enough', ['waiting at /r behind another call of this client']]);
});
