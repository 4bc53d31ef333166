/** What recipes cost when many clients compete, on a server in simulated time. */
// @module-tag long
import { expect, it, vi } from 'vitest';
import type { RequestMessage } from 'zookeeper-client-ts';
import { DistributedDoubleBarrier, InterProcessMutex, lockManager, type OnMessageOptions } from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { left, messagesOf, moreClients, newQueue, numbers } from '../../support/recipes/queue.fixture.ts';

// Many simulated clients need a lot of CPU on a busy machine.
vi.setConfig({ testTimeout: 300_000 });

const countRequests = () => messagesOf<RequestMessage>('tracing:zookeeper:request:asyncEnd');

/** Workers with a client each consume a backlog of instant jobs. */
async function consume(workers: number, jobs: number, options: OnMessageOptions) {
  const run = await connected();
  const { queue } = newQueue(run.client);
  await run.perform(() => Promise.all(numbers(jobs).map((value) => queue.put(value))));
  const clients = await moreClients(run, workers);
  const requests = countRequests();
  let [done, locksMax] = [0, 0];
  const got = clients.map((client) => {
    const own: number[] = [];
    newQueue(client).queue.onMessage((value) => {
      own.push(Number(value));
      done++;
      locksMax = Math.max(locksMax, left(run).locks);
    }, options);
    return own;
  });
  await run.runUntil(() => done === jobs, 60_000);
  expect(new Set(got.flat()).size).toBe(jobs);
  expect(got).toEqual(got.map((own) => own.toSorted((a, b) => a - b)));
  return { requests: requests.length / jobs, shares: got.map(({ length }) => length / jobs), locksMax };
}

it('a free lock takes three requests', async () => {
  const run = await connected();
  await run.perform(() => run.client.create('/lock'));
  const mutex = new InterProcessMutex(run.client, '/lock');
  const requests = countRequests();
  await run.perform(async () => (await mutex.acquire()).release());
  expect(requests).toHaveLength(3);
});

const lockForms = {
  mutex: (client, work) => new InterProcessMutex(client, '/lock').using(work),
  lockManager: (client, work) => lockManager(client, '/locks').request('a', work),
};

it.each(Object.entries(lockForms).flatMap(([name, form]) => [2, 3, 8].map((count) => ({ name, form, count }))))(
  'a release grants the next of $count waiters of a $name without another request',
  async ({ form, count }) => {
    const run = await connected();
    const clients = await moreClients(run, count);
    const requests = countRequests();
    const betweenHolders: string[] = [];
    let releasedAt: number | undefined;
    const work = (client) => async () => {
      const since = requests.slice(releasedAt ?? requests.length);
      const own = since.filter(({ sessionId }) => sessionId === client.sessionId);
      betweenHolders.push(...own.map(({ operation }) => operation));
      await new Promise<void>((resolve) => client.clock.after(100, resolve));
      releasedAt = requests.length;
    };
    const takeTurns = async (client) => {
      for (let turn = 0; turn < 3; turn++) await form(client, work(client));
    };
    await run.perform(() => Promise.all(clients.map(takeTurns)));
    expect(requests.filter(({ sessionId }) => sessionId === clients[0]?.sessionId)).not.toEqual([]);
    expect(betweenHolders).toEqual([]);
  },
);

it('a worker acknowledges a job and locks the next in one transaction, and keeps to its prefetch', async () => {
  const { requests, locksMax } = await consume(1, 100, {});
  expect(requests).toBeLessThan(3.1);
  expect(locksMax).toBe(1);
});

it.each<OnMessageOptions>([{ delivery: 'at-least-once' }, { delivery: 'at-most-once' }, { prefetch: 8 }])(
  'ten times as many workers need at most a fifth more requests per job, %o',
  async (options) => {
    const few = await consume(2, 100, options);
    expect((await consume(20, 1000, options)).requests).toBeLessThan(1.2 * few.requests);
  },
);

it('workers with a prefetch of 50 share instant jobs', async () => {
  const { shares } = await consume(3, 3000, { prefetch: 50 });
  expect(Math.max(...shares)).toBeLessThan(0.7);
});

it.each([
  ['LATEST', 4],
  ['ZOOKEEPER_3_5', 8],
] as const)('waiters of six clients alternate, %s: a handover takes less than %d requests', async (servers, max) => {
  const run = await connected();
  const clients = (await moreClients(run, 6, servers)).map((client) => client.usingNamespace('app'));
  const first = await run.perform(() => new InterProcessMutex(run.client, '/app/lock').acquire());
  const givingUp = new AbortController();
  const log: string[] = [];
  const waiters = numbers(20).flatMap(() => clients);
  for (const [index, client] of waiters.entries()) {
    const work = async () => {
      log.push(`${index} holds`);
      // The waiter behind this one wakes up, and must find that others are still before it.
      if (index === 60) client.clock.after(10, () => givingUp.abort());
      await new Promise<void>((resolve) => client.clock.after(50, resolve));
      log.push(`${index} releases`);
    };
    const signal = index === 63 ? givingUp.signal : undefined;
    new InterProcessMutex(client, '/app/lock')
      .using(work, { signal })
      .catch((error) => expect(error).toBe(signal?.reason));
    await run.runFor(20);
  }
  const requests = countRequests();
  await run.perform(() => first.release());
  await run.runFor(10_000);
  const served = numbers(waiters.length).filter((index) => index !== '63');
  expect(log).toEqual(served.flatMap((index) => [`${index} holds`, `${index} releases`]));
  expect(requests.length / served.length).toBeLessThan(max);
  expect(requests.some(({ operation }) => operation === 'multiRead')).toBe(servers === 'LATEST');
});

it('the clients of a double barrier list the members about once each', async () => {
  const run = await connected();
  const members = (await moreClients(run, 20)).map((client) => new DistributedDoubleBarrier(client, '/step', 20));
  const requests = countRequests();
  await run.perform(() => Promise.all(members.map((member) => member.enter())));
  await run.perform(() => Promise.all(members.map((member) => member.leave())));
  expect(requests.filter(({ operation }) => operation.startsWith('getChildren')).length).toBeLessThan(25);
  expect(run.childrenAt('/step')).toEqual([]);
});
