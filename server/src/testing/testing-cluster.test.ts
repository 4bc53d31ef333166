// @module-tag long
import { describe, expect, it } from 'vitest';
import { TestingCluster, TestingClusterStateError } from './testing-cluster.ts';
import type { TestingSnapshot } from './testing-tree.ts';

describe('a testing cluster', () => {
  it('has one leader, followers and observers, and elects another leader when that one is killed', async () => {
    await using cluster = await TestingCluster.start(3, { observers: 1 });
    const first = cluster.leader;
    expect([1, 2, 3].filter((id) => cluster.roleOf(id) === 'follower')).toHaveLength(2);
    expect(cluster.roleOf(4)).toBe('observer');
    await cluster.kill(first);
    await cluster.established();
    expect(cluster.leader).not.toBe(first);
    await cluster.restart(first);
    await cluster.established();
    expect(cluster.roleOf(first)).toBe('follower');
  });

  it('has no leader in the smaller part of a partition, and one leader when that has healed', async () => {
    await using cluster = await TestingCluster.start(3);
    const cutOff = cluster.leader;
    const others = [1, 2, 3].filter((id) => id !== cutOff);
    cluster.partition([cutOff], others);
    await expect.poll(() => cluster.roleOf(cutOff)).toBe(undefined);
    await expect.poll(() => others.map((id) => cluster.roleOf(id)).sort()).toEqual(['follower', 'leader']);
    cluster.heal();
    await cluster.established();
    expect(cluster.roleOf(cutOff)).toBe('follower');
  });

  it('is established only when those that are left have a leader', async () => {
    await using cluster = await TestingCluster.start(3);
    const losses = {
      killed: (leader: number) => cluster.kill(leader),
      paused: (leader: number) => cluster.pause(leader),
      'cut off': (leader: number) =>
        cluster.partition(
          [leader],
          [1, 2, 3].filter((id) => id !== leader),
        ),
    };
    for (const [loss, lose] of Object.entries(losses)) {
      const { leader } = cluster;
      await lose(leader);
      await cluster.established();
      expect(cluster.leader, loss).not.toBe(leader);
      expect(await cluster.newLeader({ not: leader }), loss).toBe(cluster.leader);
      cluster.heal();
      await cluster.restart(leader);
      await cluster.established();
      expect(cluster.roleOf(leader), loss).toBe('follower');
    }
  });

  it('waits for another leader, also while the old one has not noticed anything', async () => {
    await using cluster = await TestingCluster.start(3);
    const old = cluster.leader;
    const next = cluster.newLeader({ not: old });
    expect(await Promise.race([next, new Promise((resolve) => setTimeout(resolve, 50, 'none yet'))])).toBe('none yet');
    cluster.partition([1, 2, 3].filter((id) => id !== old));
    expect(await next).not.toBe(old);
    await expect(cluster.newLeader({ not: 4 })).rejects.toThrow('the testing cluster has no server 4');
    const none = cluster.newLeader({ not: await next });
    await cluster.close();
    await expect(none).rejects.toThrow('the testing cluster is closed');
    await expect(cluster.established()).rejects.toThrow('the testing cluster is closed');
  });

  it('gets another tree on all servers, and the former one back', async () => {
    await using cluster = await TestingCluster.start(3);
    await cluster.reset({ '/config/limit': '10' });
    const saved = cluster.snapshot();
    const pathsOf = ({ znodes }: TestingSnapshot) => znodes.map(({ path }) => path);
    expect(pathsOf(saved)).toContain('/config/limit');
    // One that hears nothing is not waited for.
    const [paused = 0] = cluster.servers.filter((id) => id !== cluster.leader);
    cluster.pause(paused);
    await cluster.reset();
    cluster.resume(paused);
    expect(pathsOf(cluster.snapshot())).not.toContain('/config');
    await cluster.restore(saved);
    await cluster.kill(cluster.leader);
    await cluster.established();
    expect(pathsOf(cluster.snapshot())).toEqual(pathsOf(saved));
  });

  it('says what is not there: a leader without a quorum, a server, a running server', async () => {
    await using cluster = await TestingCluster.start(3);
    await cluster.kill(1);
    await cluster.kill(2);
    await expect.poll(() => cluster.roleOf(3)).toBe(undefined);
    expect(() => cluster.leader).toThrow(TestingClusterStateError);
    expect(() => cluster.pause(1)).toThrow('server 1 of the testing cluster does not run');
    expect(() => cluster.partition([4])).toThrow('the testing cluster has no server 4');
  });

  it.each([
    [[0], 'voters: a whole number of at least 1 is needed, not 0'],
    [[0, { observers: 1 }], 'voters: a whole number of at least 1'],
    [[-1], 'not -1'],
    [[2.5], 'not 2.5'],
    [[Number.NaN], 'not NaN'],
    [[Number.POSITIVE_INFINITY], 'not Infinity'],
    [['3'], 'voters: a number is needed, not a value of type string'],
    [[{ observers: 1 }], 'type object. Call it like TestingCluster.start(3, { observers: 1 })'],
    [[3, { observers: -1 }], 'observers: a whole number of at least 0 is needed, not -1'],
    [[3, { observers: 0.5 }], 'not 0.5'],
    [[3, { observers: '1' }], 'observers: a number is needed'],
    [[2181], '2181 servers are too many: start at most 255'],
    [[3, { observers: 253 }], '256 servers are too many'],
  ])('refuses the size %j', async (args, message) => {
    const started = TestingCluster.start(...(args as [number]));
    await expect(started).rejects.toMatchObject({ code: 'CONFIG', message: expect.stringContaining(message) });
  });

  it('refuses impossible partitions, and stays as it was', async () => {
    await using cluster = await TestingCluster.start(3);
    const { leader } = cluster;
    for (const [groups, code, message] of [
      [[[1], [1, 2, 3]], 'CONFIG', 'server 1 is in two groups'],
      [[[1], [2, 3], [3]], 'CONFIG', 'server 3 is in two groups'],
      [[[1], []], 'CONFIG', 'group 2 is empty'],
      [[1, 2], 'CONFIG', 'group 1 is not a list of server numbers'],
      [[[[1], [2, 3]]], 'CONFIG', 'partition([1], [2, 3])'],
      [[[1], ['2', '3']], 'CONFIG', 'group 2 is not a list of server numbers'],
      [[[undefined]], 'CONFIG', 'group 1 is not a list of server numbers'],
      [[[0], [1, 2]], 'TESTING_CLUSTER_STATE', 'no server 0: use 1 to 3'],
      [[[1.5]], 'TESTING_CLUSTER_STATE', 'no server 1.5'],
    ] as const) {
      expect(() => cluster.partition(...(groups as unknown as number[][]))).toThrow(
        expect.objectContaining({ code, message: expect.stringContaining(message) }),
      );
    }
    await cluster.established([1, 2, 3]);
    expect(cluster.leader).toBe(leader);
  });

  it('delivers what a partition held back when the next one joins the servers', async () => {
    // No ping comes in time to push the data through.
    await using cluster = await TestingCluster.start(3, { tickTimeMs: 20_000 });
    cluster.partition();
    const reset = cluster.reset({ '/held': '' });
    await new Promise((resolve) => setTimeout(resolve, 20));
    expect(cluster.snapshot().znodes.map(({ path }) => path)).not.toContain('/held');
    cluster.partition([1, 2, 3]);
    await reset;
  });

  it('may be closed twice, and starts nothing afterwards', async () => {
    const cluster = await TestingCluster.start(1);
    await cluster.close();
    await cluster.close();
    await expect(cluster.restart(1)).rejects.toThrow('the testing cluster is closed');
  });
});
