import { describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { DistributedDelayQueue, InterProcessMutex, string } from 'zookeeper-recipes-ts';
import { TestingClock, TestingCluster, TestingServer } from 'zookeeper-server-ts/testing';

const MINUTE = 60_000;

describe('a testing clock', () => {
  it('makes a delayed job due, and not before its time', async () => {
    const clock = new TestingClock();
    await using server = await TestingServer.start({ clock });
    await using client = await connect(server.connectString, { clock });
    await using queue = new DistributedDelayQueue(client, '/reminders', { serializer: string });
    const received = [];
    queue.onMessage((text) => void received.push(text));
    await queue.put('call back', clock.wallTime() + 10 * MINUTE);
    await clock.advance(8 * MINUTE);
    expect(received).toEqual([]);
    await clock.advance(2 * MINUTE + 1000);
    expect(received).toEqual(['call back']);
  });

  it.each([
    ['a server', (clock) => TestingServer.start({ clock })],
    ['a cluster', (clock) => TestingCluster.start(3, { clock, tickTimeMs: 2000 })],
  ])('ends a time limit, while the holder keeps its lock on %s', async (_name, start) => {
    const clock = new TestingClock();
    await using server = await start(clock);
    await using holder = await connect(server.connectString, { clock });
    await using waiter = await connect(server.connectString, { clock });
    const held = await new InterProcessMutex(holder, '/lock').acquire();
    const failures = [];
    new InterProcessMutex(waiter, '/lock').acquire({ timeoutMs: 3 * MINUTE }).catch((error) => failures.push(error));
    await clock.advance(4 * MINUTE);
    expect(failures.map(({ name }) => name)).toEqual(['AcquireTimeoutError']);
    expect(held.signal.aborted).toBe(false);
  });

  it('expires TTL znodes, and the session of a client with a real clock', async () => {
    const clock = new TestingClock();
    await using server = await TestingServer.start({ clock, extendedTypesEnabled: true });
    await using client = await connect(server.connectString, { clock });
    await using frozen = await connect(server.connectString);
    await frozen.create('/member', { mode: 'EPHEMERAL' });
    await client.create('/token', { mode: 'PERSISTENT_WITH_TTL', ttlMs: MINUTE });
    await clock.advance(3 * MINUTE);
    expect(await client.getChildren('/')).toEqual(['zookeeper']);
  });

  it('runs timers in their order, adds up calls that overlap, and goes on in real time', async () => {
    const clock = new TestingClock();
    const order = [];
    clock.after(20 * MINUTE, () => order.push('second'));
    clock.after(10 * MINUTE, () => order.push('first'));
    clock.after(15 * MINUTE, () => order.push('cancelled')).cancel();
    await Promise.all([clock.advance(11 * MINUTE), clock.advance(11 * MINUTE)]);
    await new Promise((resolve) => clock.after(5, resolve));
    expect(order).toEqual(['first', 'second']);
  });

  it('refuses what it cannot follow', async () => {
    const clock = new TestingClock();
    for (const ms of [-1, Number.NaN, Number.POSITIVE_INFINITY, '5', undefined]) {
      await expect(clock.advance(ms)).rejects.toThrow(RangeError);
    }
    await expect(TestingServer.start({ clock, dataDir: 'unused' })).rejects.toThrow('leave out dataDir');
    await expect(TestingCluster.start(3, { clock: Date })).rejects.toThrow('not a TestingClock');
    await expect(connect('127.0.0.1:1', { clock: Date })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  });
});
