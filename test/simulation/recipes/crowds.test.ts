/** Many contenders of one client on one path: what they cost, and that a list which grows misses nobody. */
// @module-tag long
import { describe, expect, it, vi } from 'vitest';
import type { RequestMessage } from 'zookeeper-client-ts';
import { InterProcessReadWriteLock, InterProcessSemaphoreV2, LeaderLatch, lockManager } from 'zookeeper-recipes-ts';
import { CROWDS } from '../../../bench/growth-crowds.ts';
import { CallOrder } from '../../../recipes/src/ownership/call-order.ts';
import { lineOf, SHORT_LIST_MAX } from '../../../recipes/src/ownership/line.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { messagesOf } from '../../support/recipes/queue.fixture.ts';

vi.setConfig({ testTimeout: 300_000 });

const PATH = '/locks/a';
const MANY = SHORT_LIST_MAX + 10;
const KAZOO = `${PATH}/3f2b8c1d9e7a4b6c8d0e1f2a3b4c5d6e__lock__`;
const countRequests = () => messagesOf<RequestMessage>('tracing:zookeeper:request:asyncEnd');

it.each(Object.entries(CROWDS))('three times as many cost less than four times the bytes: %s', async (_, crowd) => {
  const run = await connected();
  const requests = countRequests();
  const bytesOf = async (count) => {
    await run.perform(() => crowd(run.client, run.other, `/of-${count}`, count));
    return requests
      .splice(0)
      .filter(({ sessionId }) => sessionId === run.client.sessionId)
      .reduce((sum, { requestBytes = 0, responseBytes = 0 }) => sum + requestBytes + responseBytes, 0);
  };
  const few = await bytesOf(100);
  expect(await bytesOf(300)).toBeLessThan(4 * few);
});

describe.each(
  Object.entries({
    'a read lock': (client, work) => new InterProcessReadWriteLock(client, PATH).readLock.using(work),
    lockManager: (client, work) => lockManager(client, '/locks').request('a', { mode: 'shared' }, work),
  }),
)('after many readers of %s', (_, read) => {
  async function setUp() {
    const run = await connected();
    const ending = Promise.withResolvers<void>();
    const join = async (forMs = 20) => {
      const seen = { holds: false, error: undefined };
      const work = () => {
        seen.holds = true;
        return ending.promise;
      };
      await run.perform(() => void read(run.client, work).catch((error) => (seen.error = error)));
      await run.runFor(forMs);
      return seen;
    };
    await join(100);
    for (let count = 1; count < MANY; count++) await join();
    const create = (path) => run.performElsewhere(() => run.other.create(path, { mode: 'EPHEMERAL_SEQUENTIAL' }));
    return { run, join, create, releaseAll: ending.resolve };
  }

  it('the next one needs no list, and the line is forgotten with the last', async () => {
    const { run, join, releaseAll } = await setUp();
    const requests = countRequests();
    expect((await join()).holds).toBe(true);
    expect(requests.filter(({ operation }) => operation.startsWith('getChildren'))).toEqual([]);
    releaseAll();
    await run.runFor(1_000);
    expect(lineOf(run.client, PATH)).toBeUndefined();
  });

  it('the next one waits for a writer that has come between', async () => {
    const { run, join, create } = await setUp();
    const writer = await create(`${PATH}/__WRIT__`);
    const reader = await join(500);
    expect(reader.holds).toBe(false);
    await run.performElsewhere(() => run.other.delete(writer));
    await run.runFor(100);
    expect(reader.holds).toBe(true);
  });

  it('a writer that has given up refuses no reader that may not wait', async () => {
    const { run } = await setUp();
    const { readLock, writeLock } = new InterProcessReadWriteLock(run.client, PATH);
    expect(await run.perform(() => writeLock.tryAcquire())).toBeUndefined();
    await run.runFor(100);
    for (let count = 0; count < 3; count++) expect(await run.perform(() => readLock.tryAcquire())).toBeDefined();
  });

  it('the next one is refused beside a rival that has come between', async () => {
    const { join, create } = await setUp();
    await create(KAZOO);
    expect(await join(500)).toMatchObject({ holds: false, error: { code: 'UNKNOWN_CONTENDER' } });
  });

  it('the next one waits for the writers of a path that was made anew, although it has the next number', async () => {
    const { run, join } = await setUp();
    const { op } = run.other;
    const old = run.childrenAt(PATH).map((name) => op.delete(`${PATH}/${name}`));
    const writers = old.map(() => op.create(`${PATH}/__WRIT__`, { mode: 'EPHEMERAL_SEQUENTIAL' }));
    await run.performElsewhere(() => run.other.transaction([...old, op.delete(PATH), op.create(PATH), ...writers]));
    const reader = await join(500);
    expect(run.childrenAt(PATH).find((name) => name.includes('__READ__'))).toMatch(new RegExp(`0${MANY}$`));
    expect(reader.holds).toBe(false);
  });
});

it('the next of many latches does not lead beside a rival that has come while it waited', async () => {
  const run = await connected();
  const errors: unknown[] = [];
  const latches = Array.from({ length: MANY }, () => new LeaderLatch(run.client, PATH));
  for (const latch of latches) latch.on('error', (error) => errors.push(error));
  await run.perform(() => latches.map((latch) => latch.start()));
  await run.runFor(500);
  await run.perform(() => latches[0].close());
  await run.runFor(100);
  expect(latches[1].hasLeadership).toBe(true);
  await run.performElsewhere(() => run.other.create(KAZOO, { mode: 'EPHEMERAL_SEQUENTIAL' }));
  await run.perform(() => latches[1].close());
  await run.runFor(3_000);
  expect(latches.filter((latch) => latch.hasLeadership)).toEqual([]);
  expect(errors[0]).toMatchObject({ code: 'UNKNOWN_CONTENDER' });
});

it.each(['acquire', 'tryAcquire'])('a semaphore with a high limit grants just that many to %s', async (method) => {
  const run = await connected();
  const leases: unknown[] = [];
  for (const client of [run.client, run.other]) client.on('error', () => undefined);
  await run.perform(() => run.client.create(`${PATH}/leases/unknown`, { parents: true }));
  const take = (client) => new InterProcessSemaphoreV2(client, PATH, MANY)[method]();
  for (let count = 0; count < MANY + 4; count++) {
    await run.perform(() => void take(count % 2 ? run.client : run.other).then((held) => held && leases.push(held)));
    await run.runFor(100);
  }
  expect(leases).toHaveLength(MANY);
});

it('a waiter of a full semaphore with a high limit keeps its place when its permit is deleted', async () => {
  const run = await connected();
  const acquire = (client) => new InterProcessSemaphoreV2(client, PATH, MANY).acquire();
  const leases = await run.perform(() => Promise.all(Array.from({ length: MANY }, () => acquire(run.other))));
  const order: string[] = [];
  for (const [name, client] of Object.entries({ first: run.client, second: run.other })) {
    await run.perform(
      () =>
        void acquire(client).then(
          () => order.push(name),
          () => undefined,
        ),
    );
    await run.runFor(200);
  }
  const waiting = run.childrenAt(`${PATH}/leases`).sort((a, b) => a.slice(-10).localeCompare(b.slice(-10)));
  await run.performElsewhere(() => run.other.delete(`${PATH}/leases/${waiting.at(-1)}`));
  await run.runFor(500);
  expect(order).toEqual([]);
  await run.performElsewhere(() => leases[0].release());
  await run.runFor(500);
  expect(order).toEqual(['first']);
});

it('an attempt that many later ones have overtaken does not look again after each of them', async () => {
  const run = await connected();
  const looks = vi.spyOn(CallOrder.prototype, 'overtakersOf');
  const manager = lockManager(run.client, '/new');
  const attempt = () => manager.request('a', { mode: 'shared', ifAvailable: true }, (lock) => lock !== null);
  const granted = await run.perform(() => Promise.all(Array.from({ length: 700 }, attempt)));
  expect(granted.filter(Boolean)).toHaveLength(700);
  expect(looks.mock.results.some(({ value }) => value.length > 100)).toBe(true);
  expect(looks.mock.calls.length).toBeLessThan(10 * 700);
});
