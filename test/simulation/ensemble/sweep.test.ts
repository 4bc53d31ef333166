/** The leader deletes empty containers as fast as they come, and serves its clients meanwhile. */
import { describe, expect, it } from 'vitest';
import { CuratorFramework, RetryNTimes } from 'zookeeper-client-ts';
import { World } from '../../support/simulator/world.ts';
import { MixedEnsemble } from './versions.fixture.ts';

async function start(...zooCfg: string[]) {
  const world = new World({ seed: 1, network: { chop: 'whole' } });
  const ensemble = new MixedEnsemble(world, { tickMs: 2000 });
  for (const name of ensemble.names) ensemble.start(name, { zooCfg });
  await ensemble.settle();
  const program = world.spawn('client', { usesPromises: true });
  const followers = ensemble.names.filter((name) => name !== ensemble.leader);
  const client = CuratorFramework.builder()
    .connectString(`${followers[0]}:2181`)
    .retryPolicy(new RetryNTimes(0, 0))
    .ports(program.clientPorts)
    .build();
  await world.perform(program, () => client.start().blockUntilConnected());
  await world.perform(program, () => client.create('/locks', { mode: 'CONTAINER' }));
  let created = 0;
  const usedContainer = () => {
    const path = `/locks/${created++}`;
    const { op } = client;
    return [op.create(path, { mode: 'CONTAINER' }), op.create(`${path}/x`), op.delete(`${path}/x`)];
  };
  return {
    ...{ world, ensemble, followers },
    leave: (count: number) =>
      world.perform(program, async () => {
        for (let i = 0; i < count; i += 1000)
          await client.transaction(Array.from({ length: 1000 }, usedContainer).flat());
      }),
    write: () => world.perform(program, () => client.setData('/', 'x'), { withinMs: 1000 }),
    left: () => ensemble.server(followers[0]).database.tree.expiringCount,
  };
}

describe('empty containers', () => {
  it('go at the next check with their parent, one slice for each commit, while a client writes', async () => {
    const { world, ensemble, followers, leave, write, left } = await start('znode.container.checkIntervalMs=2000');
    await leave(2000);
    const { counters } = ensemble.server(ensemble.leader).metrics;
    const before = counters.proposal_count;
    for (const name of followers) world.disk(name, 'version-2').shape({ syncMs: [300, 300] });
    await world.runUntil(() => counters.proposal_count > before);
    await world.runFor(200);
    expect(counters.proposal_count - before).toBeLessThanOrEqual(500);
    await write();
    expect(left()).toBeGreaterThan(100);
    for (const name of followers) world.disk(name, 'version-2').shape();
    await world.runFor(1000);
    expect(left()).toBe(0);
  });

  it('go before the check when they are many', { tags: ['long'] }, async () => {
    const { world, leave, left } = await start();
    await leave(35_000);
    await world.runFor(1000);
    expect(world.nowMs).toBeLessThan(60_000);
    expect(left()).toBeLessThanOrEqual(10_000);
    await world.runFor(60_000);
    expect(left()).toBe(0);
  });

  it.each([
    { setting: 'maxPerMinute=700', afterMinute: 11_001 - 700 },
    { setting: 'checkIntervalMs=3600000', afterMinute: 11_001 },
  ])('stay as long as $setting says', { tags: ['long'] }, async ({ setting, afterMinute }) => {
    const { world, leave, left } = await start(`znode.container.${setting}`);
    await leave(11_000);
    await world.runFor(1000);
    expect(left()).toBe(11_001);
    await world.runFor(60_000);
    expect(left()).toBe(afterMinute);
  });

  it('go under the next leader, if one is lost in a sweep', { tags: ['long'] }, async () => {
    const { world, ensemble, leave, left } = await start('znode.container.checkIntervalMs=2000');
    await leave(3000);
    await world.runUntil(() => left() < 3000);
    ensemble.kill(ensemble.leader ?? '');
    expect(left()).toBeGreaterThan(0);
    await world.runFor(20_000);
    expect(left()).toBe(0);
  });
});
