import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { expect, it, onTestFinished } from 'vitest';
import { NoAuthError } from 'zookeeper-client-ts';
import { LeaderLatch } from '../election/leader-latch.ts';
import { LeaderSelector } from '../election/leader-selector.ts';
import { FakeServers, settle } from '../fake-client.fixture.ts';
import { InterProcessMultiLock } from '../lock/multi-lock.ts';
import { InterProcessMutex } from '../lock/mutex.ts';
import { InterProcessReadWriteLock } from '../lock/read-write-lock.ts';
import { InterProcessSemaphoreV2 } from '../lock/semaphore.ts';
import { InterProcessSemaphoreMutex } from '../lock/semaphore-mutex.ts';

const newClient = () => new FakeServers().newClient().start();

function record(channel: string): unknown[] {
  const messages: unknown[] = [];
  const note = (message: unknown) => void messages.push(message);
  subscribe(channel, note);
  onTestFinished(() => void unsubscribe(channel, note));
  return messages;
}

it.each([
  ['InterProcessMutex', (client) => new InterProcessMutex(client, '/a')],
  ['InterProcessMutex', (client) => new InterProcessMultiLock(client, ['/a'])],
  ['InterProcessReadWriteLock.readLock', (client) => new InterProcessReadWriteLock(client, '/a').readLock],
  ['InterProcessReadWriteLock.writeLock', (client) => new InterProcessReadWriteLock(client, '/a').writeLock],
  ['InterProcessSemaphoreV2', (client) => new InterProcessSemaphoreV2(client, '/a', 2)],
  ['InterProcessSemaphoreMutex', (client) => new InterProcessSemaphoreMutex(client, '/a')],
])('%s reports each grant and each end once; only a loss is a warning', async (recipe, lockOf) => {
  const messages = record('zookeeper:ownership');
  const client = newClient();
  const lock = lockOf(client.framework);
  await lock.using(() => client.clock.advance(30));
  await lock.using(() => {
    client.enter('SUSPENDED');
  });
  expect(client.logged.map((line) => line.replace(/token \d+/, 'token'))).toEqual([
    'debug won lock /a (token) after waiting 0 ms',
    'debug released lock /a (token) after 30 ms: it was released',
    'debug won lock /a (token) after waiting 0 ms',
    'warn lost lock /a (token) after 0 ms: the connection to the servers is gone',
  ]);
  expect(JSON.parse(JSON.stringify(messages))).toMatchObject([
    { event: 'won', recipe, kind: 'lock', path: '/a' },
    { event: 'released', durationMs: 30 },
    { event: 'won' },
    { event: 'lost', reason: 'SUSPENDED' },
  ]);
});

it('a lock that is entered again is one grant, which ends with its last handle', async () => {
  const client = newClient();
  const mutex = new InterProcessMutex(client.framework, '/a');
  const owner = await mutex.acquire();
  const again = await mutex.acquire({ owner });
  await owner.release();
  expect(client.logged).toHaveLength(1);
  await again.release();
  expect(client.logged).toHaveLength(2);
});

it('a latch logs how long it waited and led, and why that ended', async () => {
  const client = newClient();
  const latch = new LeaderLatch(client.framework, '/a', { id: 'me' }).start();
  await latch.leadership();
  await client.clock.advance(50);
  client.enter('SUSPENDED');
  await settle();
  await client.clock.advance(70);
  client.reconnect();
  await latch.leadership();
  await latch.pause();
  latch.resume();
  await latch.leadership();
  await latch.close();
  expect(client.logged).toEqual([
    'info won leadership /a (id "me", token 1) after waiting 0 ms',
    'info lost leadership /a (id "me", token 1) after 50 ms: the connection to the servers is gone',
    'info won leadership /a (id "me", token 1) after waiting 70 ms',
    'info released leadership /a (id "me", token 1) after 0 ms: the latch was paused',
    'info won leadership /a (id "me", token 3) after waiting 0 ms',
    'info released leadership /a (id "me", token 3) after 0 ms: the latch was closed',
  ]);
});

it.each([
  ['takeLeadership returned', () => undefined],
  ['takeLeadership threw an error', () => Promise.reject(new Error('a bug'))],
  ['the holder was asked to stop', (selector: LeaderSelector) => selector.interruptLeadership()],
  ['the selector was closed', (selector: LeaderSelector) => selector.close()],
])('a selector logs that %s', async (why, work) => {
  const client = newClient();
  const selector = new LeaderSelector(client.framework, '/a', { takeLeadership: () => work(selector) }).start();
  await settle();
  expect(client.logged.slice(1)).toEqual([`info released leadership /a (token 1) after 0 ms: ${why}`]);
});

it('each wait ends with its outcome', async () => {
  const ends = record('zookeeper:acquire:end');
  const client = newClient();
  const mutex = new InterProcessMutex(client.framework, '/a');
  await mutex.acquire();
  await mutex.tryAcquire();
  await Promise.allSettled([mutex.acquire({ timeoutMs: 10 }), client.clock.advance(10)]);
  await mutex.acquire({ signal: AbortSignal.abort() }).catch(String);
  client.onRequest = () => {
    throw new NoAuthError('not allowed');
  };
  await mutex.acquire().catch(String);
  expect(ends).toMatchObject(['granted', 'busy', 'timeout', 'cancelled', 'failed'].map((outcome) => ({ outcome })));
});
