/** A client's close gives an acknowledgement a moment to get a connection. No work may begin in that moment. */
import { map } from 'rxjs';
import { describe, expect, it, vi } from 'vitest';
import { workloadOf } from 'zookeeper-client-ts/internal';
import {
  DistributedBarrier,
  DistributedQueue,
  InterProcessMutex,
  InterProcessSemaphoreV2,
  JobQueue,
  LeaderLatch,
  LeaderSelector,
  lead,
  lockManager,
  SimpleDistributedQueue,
  string,
} from 'zookeeper-recipes-ts';
import { messages$ } from 'zookeeper-recipes-ts/rx';
import { connected } from '../../support/recipes/clients.fixture.ts';

const WAIT_MS = 750;
const ignore = () => undefined;
const queueAt = (client, path) => new DistributedQueue(client, path, { serializer: string });

/** Each lets the client hold one piece of work. `end` finishes that, and closes the recipe. */
const HOLDERS = {
  onMessage: async (client) => {
    const queue = queueAt(client, '/held');
    await queue.put('x');
    const finish = await new Promise((onCall) => queue.onMessage(() => new Promise(onCall)));
    return { recipe: queue, finish, left: (run) => run.childrenAt('/held').length };
  },
  'a loop': async (client) => {
    const queue = queueAt(client, '/held');
    await queue.put('x');
    const { value } = await queue.consume()[Symbol.asyncIterator]().next();
    return { recipe: queue, finish: () => value.ack().catch(ignore), left: (run) => run.childrenAt('/held').length };
  },
  'a worker': async (client) => {
    const jobs = new JobQueue(client, '/held');
    await jobs.add('x');
    const finish = await new Promise((onCall) => jobs.work(() => new Promise(onCall)));
    const left = async (run) => 1 - (await run.performElsewhere(() => new JobQueue(run.other, '/held').counts())).done;
    return { recipe: jobs, finish, left };
  },
};

/** The client has no connection, the work is finished, and its recipe is closed. */
async function unacknowledged(hold, beforeOutage = async (_run, _faults) => undefined) {
  const faults = [];
  const run = await connected({ faults });
  const { recipe, finish, left } = await run.perform(() => hold(run.client));
  for (const each of [run.client, recipe]) each.on('error', ignore);
  await run.runFor(1_500);
  await beforeOutage(run, faults);
  run.wire.refuses = true;
  run.wire.breakAll();
  await run.runUntil(() => run.client.state === 'SUSPENDED', 100);
  await run.perform(() => void finish());
  await run.runFor(1);
  await run.perform(() => recipe.close());
  return { run, left: () => left(run) };
}

async function closingMs(run): Promise<number> {
  const before = run.world.nowMs;
  await run.perform(() => run.client.close());
  return run.world.nowMs - before;
}

describe.each(Object.entries(HOLDERS))('after the close of %s in an outage', (_, hold) => {
  it("the client's close sends the acknowledgement if the server is back", async () => {
    const { run, left } = await unacknowledged(hold);
    run.wire.refuses = false;
    expect(await closingMs(run)).toBeLessThan(WAIT_MS);
    expect([await left(), run.timers]).toEqual([0, 0]);
  });

  it("the client's close waits only 750 ms longer if the server stays away", async () => {
    const idle = await unacknowledged(async (client) => {
      // Only a session that owns something is worth a reconnect.
      await client.create('/owned', { mode: 'EPHEMERAL' });
      return { recipe: queueAt(client, '/held'), finish: ignore };
    });
    const { run, left } = await unacknowledged(hold);
    expect((await closingMs(run)) - (await closingMs(idle.run))).toBeLessThanOrEqual(WAIT_MS + 1);
    expect([await left(), run.timers]).toEqual([1, 0]);
  });
});

/** A settlement that takes its time keeps the close waiting well beyond the reconnect. */
const prolongWait = (run) =>
  run.perform(() =>
    workloadOf(run.client).addLateSettlement(new Promise((resolve) => run.client.clock.after(WAIT_MS, resolve))),
  );

const afterPut = async (client) => () => queueAt(client, '/next').put('x');
const afterRelease = (lockOf) => async (client) => {
  const held = await lockOf(client).acquire();
  return () => held.release();
};
const afterLatch = async (client) => {
  const latch = new LeaderLatch(client, '/next').start();
  await latch.leadership();
  return () => latch.close();
};
const mutexOf = (client) => new InterProcessMutex(client, '/next');
const semaphoreOf = (client) => new InterProcessSemaphoreV2(client, '/next', 1);
const afterRequest = (client) =>
  new Promise((onHeld) => lockManager(client, '/next').request('a', () => new Promise(onHeld)));

/** What waits for work, and how the other client makes it wait. That resolves to what gives it the work. */
const WAITERS = {
  'a consumer': [(client, begin) => queueAt(client, '/next').onMessage(begin), afterPut],
  'an at-most-once consumer': [
    (client, begin) => queueAt(client, '/next').onMessage(begin, { delivery: 'at-most-once' }),
    afterPut,
  ],
  take: [
    (client, begin) => new SimpleDistributedQueue(client, '/next').take().then(begin, ignore),
    async (client) => () => new SimpleDistributedQueue(client, '/next').offer(Buffer.from('x')),
  ],
  'a worker': [
    (client, begin) => new JobQueue(client, '/next').work(begin),
    async (client) => () => new JobQueue(client, '/next').add('x'),
  ],
  'a mutex': [(client, begin) => mutexOf(client).using(begin).catch(ignore), afterRelease(mutexOf)],
  'a semaphore': [(client, begin) => semaphoreOf(client).using(begin).catch(ignore), afterRelease(semaphoreOf)],
  request: [(client, begin) => lockManager(client, '/next').request('a', begin).catch(ignore), afterRequest],
  'a latch': [(client, begin) => new LeaderLatch(client, '/next').start().on('leader', begin), afterLatch],
  'a selector': [
    (client, begin) => new LeaderSelector(client, '/next', { takeLeadership: begin }).start(),
    afterRelease(mutexOf),
  ],
  waitOnBarrier: [
    (client, begin) => new DistributedBarrier(client, '/next').waitOnBarrier().then(begin, ignore),
    async (client) => {
      const barrier = new DistributedBarrier(client, '/next');
      await barrier.setBarrier();
      return () => barrier.removeBarrier();
    },
  ],
  lead: [(client, begin) => lead(client, '/next', begin), afterRelease(mutexOf)],
};

it.each(Object.entries(WAITERS))('%s begins no work while the close waits', async (_, [wait, block]) => {
  const begun = [];
  for (const closes of [false, true]) {
    const begin = vi.fn();
    let unblock = ignore;
    const { run } = await unacknowledged(HOLDERS.onMessage, async (run) => {
      unblock = await run.performElsewhere(() => block(run.other));
      await run.perform(() => void wait(run.client, begin));
      await run.runFor(1_500);
    });
    await run.performElsewhere(unblock);
    await prolongWait(run);
    run.wire.refuses = false;
    await (closes ? closingMs(run) : run.runFor(WAIT_MS));
    begun.push(begin.mock.calls.length > 0);
  }
  expect(begun).toEqual([true, false]);
});

it('a consumer begins no prefetched message while the close waits', async () => {
  const run = await connected();
  const queue = queueAt(run.client, '/next');
  const callback = vi.fn(() => new Promise((resolve) => run.client.clock.after(200, resolve)));
  await run.perform(() => Promise.all([queue.put('first'), queue.put('second')]));
  await run.perform(() => void queue.onMessage(callback, { prefetch: 2 }));
  await run.runFor(100);
  expect(run.childrenAt('/next-locks')).toHaveLength(2);
  await prolongWait(run);
  await closingMs(run);
  expect([callback.mock.calls.length, run.childrenAt('/next').length]).toEqual([1, 1]);
});

it.each(Object.entries(WAITERS))(
  '%s begins no work that comes while a connected client waits to close',
  async (_, [wait, block]) => {
    const run = await connected();
    const begin = vi.fn();
    const unblock = await run.performElsewhere(() => block(run.other));
    await run.perform(() => void wait(run.client, begin));
    await run.runFor(1_500);
    await prolongWait(run);
    await run.perform(() => void run.client.close());
    await run.performElsewhere(unblock);
    await run.runFor(2 * WAIT_MS);
    expect([begin.mock.calls.length, run.client.lifecycle, run.timers]).toEqual([0, 'STOPPED', 0]);
  },
);

const ONE_CRASH = { maxCrashes: 1 };
const lockingAt = (client) => new DistributedQueue(client, '/next', { serializer: string, errorPath: '/failed' });
const simpleAt = (client) => new SimpleDistributedQueue(client, '/next');
const putNext = (client) => queueAt(client, '/next').put('x');

async function poll(client, queue): Promise<void> {
  while ((await queue.poll()) === undefined) await new Promise((resolve) => client.clock.after(20, resolve));
}

/** Those whose take is lost, or counts a crash, unless the work runs: how each takes, and what stores its work. */
const TAKERS = {
  'an at-most-once consumer': [WAITERS['an at-most-once consumer'][0], putNext],
  'a consumer with maxCrashes': [(client, begin) => lockingAt(client).onMessage(begin, ONE_CRASH), putNext],
  'a worker': [
    (client, begin) => new JobQueue(client, '/next').work(begin, ONE_CRASH),
    (client) => new JobQueue(client, '/next').add('x'),
  ],
  take: [WAITERS.take[0], (client) => simpleAt(client).offer(Buffer.from('x'))],
  poll: [
    (client, begin) => poll(client, simpleAt(client)).then(begin, ignore),
    (client) => simpleAt(client).offer(Buffer.from('x')),
  ],
};

/** 1 if the stored work is deleted, has the note of a run, or is claimed. */
function takesAt(run): number {
  const { tree } = run.server.database;
  const [item] = run.childrenAt('/next').filter((name) => /^q\w+-\d+$/.test(name));
  if (run.textAt('/next/running') !== undefined) return run.childrenAt('/next/running').length;
  return item === undefined ? 1 : Number(tree.version(tree.find(`/next/${item}`)) > 0);
}

it.each(Object.entries(TAKERS))(
  '%s does not resend in the close what the outage has cut off',
  async (_, [take, store]) => {
    for (let request = 1; ; request++) {
      const begin = vi.fn(() => new Promise(ignore));
      const { run, left } = await unacknowledged(HOLDERS.onMessage, async (run, faults) => {
        await run.perform(() => void take(run.client, begin));
        await run.runFor(1_500);
        run.wire.refuses = true;
        faults.push({ direction: 'request', message: run.wire.messages.request + request, kind: 'cut before' });
        await run.performElsewhere(() => store(run.other));
        await run.runFor(100);
      });
      // The take has needed fewer requests.
      if (begin.mock.calls.length > 0) return expect(request).toBeGreaterThan(1);
      const before = takesAt(run);
      const seen = new Set([before]);
      await prolongWait(run);
      run.wire.refuses = false;
      await run.perform(() => void run.client.close());
      await run.runUntil(() => seen.add(takesAt(run)) && run.client.lifecycle === 'STOPPED', 2 * WAIT_MS);
      expect([Math.max(...seen), begin.mock.calls.length, await left()], `request ${request}`).toEqual([before, 0, 0]);
    }
  },
);

it("the wait for a failed stream's job holds nothing back, so that the job's dead letter is stored", async () => {
  const run = await connected();
  const [jobs, deadLetters] = ['/jobs', '/dead'].map((path) => new JobQueue(run.client, path));
  jobs.on('error', ignore);
  await run.perform(() => jobs.add('x'));
  const fail = () => {
    throw new Error('the job fails');
  };
  await run.perform(
    () =>
      new Promise((resolve) =>
        messages$(jobs, { attempts: 1, deadLetters })
          .pipe(map(fail))
          .subscribe({ error: () => resolve(run.client.close()) }),
      ),
  );
  const countsAt = (path) => run.performElsewhere(() => new JobQueue(run.other, path).counts());
  expect([await countsAt('/jobs'), await countsAt('/dead')]).toMatchObject([{ failed: 1, running: 0 }, { waiting: 1 }]);
});
