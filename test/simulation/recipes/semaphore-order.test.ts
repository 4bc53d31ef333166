import { expect, it } from 'vitest';
import { InterProcessMutex, InterProcessSemaphoreV2 } from 'zookeeper-recipes-ts';
import { Stage } from '../grace/stage.fixture.ts';

it('a semaphore waits for a new turn if its lease is created in a later session', async () => {
  const stage = await new Stage({ voters: 1 }).start();
  const { world, ensemble } = stage;
  const [taker, other] = [await stage.connect(), await stage.connect()];
  const leasing = taker.process.act(() => new InterProcessSemaphoreV2(taker.client, '/limit', 1).acquire());
  // It has its turn, and has made the folder, but not yet its lease.
  await world.runUntil(() => ensemble.server('s1').database.tree.find('/limit/leases') !== undefined);
  world.network.block(taker.name, 's1');
  const waiting = other.process.act(() => new InterProcessMutex(other.client, '/limit/locks').acquire());
  await world.runFor(100);
  await taker.run(async () => taker.client.zookeeper.abandon());
  world.network.resetConnections(taker.name);
  world.network.heal();
  const turn = await other.run(() => waiting);
  await world.runFor(5000);
  await other.run(() => turn.release());
  const lease = await taker.run(() => leasing);
  expect(lease.token).toBeGreaterThan(other.client.zookeeper.lastZxid);
});

it.each([1, 3, 12])('twelve calls of tryAcquire at once from %d clients get all eight leases', async (clients) => {
  const stage = await new Stage().start();
  const callers: Awaited<ReturnType<Stage['connect']>>[] = [];
  while (callers.length < clients) callers.push(await stage.connect());
  // The first round has to make the folders.
  for (let round = 0; round < 3; round++) {
    const granted: (() => Promise<void>)[] = [];
    let refused = 0;
    for (const { process, client, run } of callers) {
      const call = async () => {
        const lease = await new InterProcessSemaphoreV2(client, '/limit', 8).tryAcquire();
        if (lease === undefined) refused++;
        else granted.push(() => run(() => lease.release()));
      };
      for (let calls = 0; calls < 12 / clients; calls++) void process.act(call);
    }
    await stage.world.runFor(500);
    expect([granted.length, refused]).toEqual([8, 4]);
    for (const release of granted) await release();
  }
});

it.each([0, 2])(
  'a tryAcquire gets its lease before the later calls of its client that wait, beside %d unknown children',
  async (unknown) => {
    const stage = await new Stage().start();
    const { client, run } = await stage.connect();
    const semaphore = new InterProcessSemaphoreV2(client, '/limit', 2);
    semaphore.on('error', () => undefined);
    await run(() => semaphore.acquire());
    for (let child = 0; child < unknown; child++)
      await run(() => client.create(`/limit/leases/notes-${'x'.repeat(child)}`));
    const lease = await run(() => {
      const trying = semaphore.tryAcquire();
      for (let calls = 0; calls < 3; calls++) semaphore.acquire().catch(() => undefined);
      return trying;
    });
    expect(lease?.isHeld()).toBe(true);
  },
);

it('a tryAcquire gets the last lease if its program releases that in the same turn', async () => {
  const stage = await new Stage().start();
  const { client, run } = await stage.connect();
  const semaphore = new InterProcessSemaphoreV2(client, '/limit', 2);
  const { parts } = await run(() => semaphore.acquireMany(2));
  const [lease] = await run(() => Promise.all([semaphore.tryAcquire(), parts[0].release()]));
  expect(lease?.isHeld()).toBe(true);
});

it('a tryAcquire gets the last lease in place of a call that its program has just cancelled', async () => {
  const stage = await new Stage().start();
  const { client, run } = await stage.connect();
  const semaphore = new InterProcessSemaphoreV2(client, '/limit', 2);
  await run(() => semaphore.acquire());
  const lease = await run(async () => {
    const stop = new AbortController();
    semaphore.acquire({ signal: stop.signal }).catch(() => undefined);
    // Its request is sent, and not answered yet.
    await new Promise<void>((resolve) => client.clock.soon(resolve));
    stop.abort();
    return semaphore.tryAcquire();
  });
  expect(lease?.isHeld()).toBe(true);
});
