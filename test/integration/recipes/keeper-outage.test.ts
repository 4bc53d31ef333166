/** On ClickHouse Keeper a lost connection ends the session, and its znodes stay until its timeout. */
// @module-tag long
import { expect, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import {
  DistributedQueue,
  GroupMember,
  InterProcessMutex,
  JobQueue,
  LeaderLatch,
  PathChildrenCache,
  string,
} from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { TcpProxy } from '../../support/client/tcp-proxy.fixture.ts';
import { KEEPER_PROFILES } from '../../support/keeper/keeper-profiles.ts';
import { startKeeperRelay } from '../../support/keeper/keeper-relay.fixture.ts';

it.each(Object.entries(KEEPER_PROFILES))(
  'a service on the %s Keeper is whole again after a lost connection',
  async (_, profile) => {
    await using server = await TestingServer.start();
    await using relay = await startKeeperRelay(server, profile);
    const proxy = await TcpProxy.start(Number(relay.connectString.split(':')[1]));
    onTestFinished(() => proxy.close());
    await using other = await connect(relay.connectString);
    await using client = await connect(proxy.connectString, { sessionTimeoutMs: 2000, connectionTimeoutMs: 2000 });
    const [errors, done]: unknown[][] = [[], []];
    client.on('error', (error) => void errors.push(error));
    const mutex = new InterProcessMutex(client, '/lock');
    const held = await mutex.acquire();
    await using latch = new LeaderLatch(client, '/leader', { id: 'a' });
    await latch.start();
    await using member = new GroupMember(client, '/group', 'a', { serializer: string, data: 'here' });
    await member.start();
    await using cache = await new PathChildrenCache(client, '/settings', { serializer: string }).start();
    await using queue = new DistributedQueue(client, '/queue', { serializer: string });
    queue.onMessage((value) => void done.push(value));
    await using jobs = new JobQueue<string>(client, '/jobs');
    jobs.work(({ data }) => void done.push(data));
    // A completion that the outage takes along would be reported.
    await (await jobs.add('before')).result();
    await expect.poll(() => [latch.hasLeadership, done]).toEqual([true, ['before']]);

    const { sessionId } = client;
    proxy.reset();
    await client.waitForState('LOST');
    expect([held.isHeld(), latch.hasLeadership]).toEqual([false, false]);
    await other.create('/settings/a', { parents: true, data: 'new' });
    await queue.put('item');
    await jobs.add('job');
    await expect.poll(() => done.toSorted()).toEqual(['before', 'item', 'job']);
    await expect.poll(() => cache.getCurrentData().map(({ value }) => value)).toEqual(['new']);
    await expect.poll(() => [latch.hasLeadership, server.sessions.includes(sessionId)]).toEqual([true, false]);
    await expect.poll(async () => (await other.checkExists('/group/a'))?.ephemeralOwner).toBe(client.sessionId);
    expect(await mutex.using(({ token }) => token)).toBeGreaterThan(held.token);
    expect([errors, relay.hangUps]).toEqual([[], []]);
  },
);
