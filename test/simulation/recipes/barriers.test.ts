/** Barriers on a server in simulated time. */
import { describe, expect, it, vi } from 'vitest';
import type { CuratorFramework } from 'zookeeper-client-ts';
import { DistributedBarrier, DistributedDoubleBarrier } from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

/** Writes down when it is over, and how. */
function follow(log: string[], name: string, waiting: Promise<unknown>): void {
  waiting.then(
    () => log.push(name),
    (error: { code: string }) => log.push(`${name}: ${error.code}`),
  );
}

describe('a barrier', () => {
  it('holds up all who wait until somebody opens it, and nobody while it is open', async () => {
    const run = await connected();
    const [mine, theirs] = [run.client, run.other].map((client) => new DistributedBarrier(client, '/gate')) as [
      DistributedBarrier,
      DistributedBarrier,
    ];
    await run.perform(() => mine.waitOnBarrier());
    await run.perform(() => mine.waitOnBarrier({ timeoutMs: 0 }));
    await run.perform(() => mine.setBarrier());
    await run.performElsewhere(() => theirs.setBarrier());
    const log: string[] = [];
    for (const name of ['a', 'b']) follow(log, name, theirs.waitOnBarrier());
    follow(log, 'impatient', theirs.waitOnBarrier({ timeoutMs: 500 }));
    follow(log, 'does not wait', theirs.waitOnBarrier({ timeoutMs: 0 }));
    await run.runFor(400);
    expect(log.splice(0)).toEqual(['does not wait: ACQUIRE_TIMEOUT']);
    await run.runFor(20_000);
    expect(log.splice(0)).toEqual(['impatient: ACQUIRE_TIMEOUT']);
    await run.perform(() => mine.removeBarrier());
    await run.runFor(100);
    expect(log.sort()).toEqual(['a', 'b']);
    await run.perform(() => mine.removeBarrier());
  });

  it('opens only when its znode is gone, whatever else happens to that', async () => {
    const run = await connected();
    const barrier = new DistributedBarrier(run.other, '/gate');
    await run.performElsewhere(() => barrier.setBarrier());
    const log: string[] = [];
    follow(log, 'a', barrier.waitOnBarrier());
    for (const data of ['x', 'y']) {
      await run.runFor(100);
      await run.perform(() => run.client.setData('/gate', data));
    }
    await run.runFor(1000);
    expect(log).toEqual([]);
    await run.perform(() => run.client.delete('/gate'));
    await run.runFor(100);
    expect(log).toEqual(['a']);
  });
});

describe('a double barrier', () => {
  const member = (client: CuratorFramework, memberQty = 3) => new DistributedDoubleBarrier(client, '/room', memberQty);

  it('lets all in when enough have come, and all out when all leave, round after round', async () => {
    const run = await connected();
    const members = [member(run.client), member(run.other), member(run.client)];
    const log: string[] = [];
    for (let round = 0; round < 2; round++) {
      for (const [index, each] of members.entries()) {
        expect(log).toEqual([]);
        follow(log, `in ${index}`, each.enter());
        await run.runFor(500);
      }
      expect(log.splice(0).sort()).toEqual(['in 0', 'in 1', 'in 2']);
      for (const [index, each] of members.entries()) {
        expect(log).toEqual([]);
        follow(log, `out ${index}`, each.leave());
        await run.runFor(500);
      }
      expect(log.splice(0).sort()).toEqual(['out 0', 'out 1', 'out 2']);
      expect(run.childrenAt('/room')).toEqual([]);
    }
  });

  it('counts nobody who has given up', async () => {
    const run = await connected();
    const log: string[] = [];
    follow(log, 'gives up', member(run.client, 2).enter({ timeoutMs: 1000 }));
    await run.runFor(1100);
    expect([log.splice(0), run.childrenAt('/room')]).toEqual([['gives up: ACQUIRE_TIMEOUT'], []]);
    follow(log, 'a', member(run.client, 2).enter());
    await run.runFor(1000);
    expect(log).toEqual([]);
    follow(log, 'b', member(run.other, 2).enter());
    await run.runFor(1000);
    expect(log.sort()).toEqual(['a', 'b']);
  });

  it('lets a late one in, and waits for it on the way out', async () => {
    const run = await connected();
    const [first, late] = [member(run.client, 1), member(run.other, 1)];
    await run.perform(() => first.enter());
    await run.performElsewhere(() => late.enter());
    const log: string[] = [];
    follow(log, 'first', first.leave());
    await run.runFor(2000);
    expect(log).toEqual([]);
    await run.performElsewhere(() => late.leave());
    await run.runFor(100);
    expect(log).toEqual(['first']);
  });

  it('is not held up by a member whose session has expired, which is told', async () => {
    const run = await connected();
    const [lost, other] = [member(run.client, 2), member(run.other, 2)];
    const entering = lost.enter();
    await run.performElsewhere(() => other.enter());
    const inside = await run.perform(() => entering);
    run.server.expireSession(run.client.sessionId);
    await run.performElsewhere(() => other.leave());
    expect(inside.signal.aborted).toBe(true);
    expect(run.childrenAt('/room')).toEqual([]);
  });

  it('lets a member in again that has released its place, and only with enough others', async () => {
    const run = await connected();
    const [mine, theirs] = [member(run.client, 2), member(run.other, 2)];
    for (let round = 0; round < 3; round++) {
      const entering = mine.enter();
      await run.runFor(500);
      expect(run.childrenAt('/room').filter((name) => name !== 'ready')).toHaveLength(1);
      const other = await run.performElsewhere(() => theirs.enter());
      const inside = await run.perform(() => entering);
      expect([inside.isHeld(), other.isHeld()]).toEqual([true, true]);
      await run.perform(() => inside.release());
      await run.performElsewhere(() => other.release());
    }
  });

  it('waits for the others in leave() also after its place was released', async () => {
    const run = await connected();
    const [mine, theirs] = [member(run.client, 2), member(run.other, 2)];
    const entering = mine.enter();
    await run.performElsewhere(() => theirs.enter());
    const inside = await run.perform(() => entering);
    await run.perform(() => inside.release());
    const log: string[] = [];
    follow(log, 'out', mine.leave());
    await run.runFor(2000);
    expect(log).toEqual([]);
    await run.performElsewhere(() => theirs.leave());
    await run.runFor(100);
    expect(log).toEqual(['out']);
  });

  it('refuses a member that is not where it says', async () => {
    const run = await connected();
    expect(() => member(run.client, 0)).toThrow('memberQty');
    const one = member(run.client, 1);
    const refused = { code: 'RECIPE_STATE' };
    await expect(one.leave()).rejects.toMatchObject(refused);
    await run.perform(() => one.enter());
    await expect(one.enter()).rejects.toMatchObject(refused);
    await run.perform(() => one.leave());
    await run.perform(() => one.enter());
  });
});

it('members of a double barrier that share a client share its lists', async () => {
  const run = await connected();
  const lists = vi.spyOn(run.client, 'getChildren');
  const members = Array.from({ length: 100 }, () => new DistributedDoubleBarrier(run.client, '/room', 100));
  await run.perform(() => Promise.all(members.map((member) => member.enter())));
  await run.perform(() => Promise.all(members.map((member) => member.leave())));
  expect(run.childrenAt('/room')).toEqual([]);
  expect(lists.mock.calls.length).toBeLessThan(30);
});
