/** Clients and followers leave a silent server within seconds, and stay with a slow one. */
import { describe, expect, it } from 'vitest';
import { type Marks, runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';
import { Stage, TICK_MS, TIMEOUT_MS } from './stage.fixture.ts';

describe('a client with the promise', () => {
  it.each([16_000, TIMEOUT_MS])('leaves a frozen follower after 3 s, with a session of %i ms', async (timeoutMs) => {
    const stage = await new Stage().start();
    const holder = await stage.connect(['s1', 's2'], { sessionTimeoutMs: timeoutMs });
    const { held } = await holder.lock();
    stage.freeze(holder.server());
    const pauseMs = await stage.msOf(() => holder.run(() => holder.client.checkExists('/')));
    expect(pauseMs).toBeCloseTo(3100, -2);
    expect(held.isHeld()).toBe(true);
  });

  it('leaves a server that sends events, but gets no requests', async () => {
    const stage = await new Stage().start();
    const { world } = stage;
    const [holder, writer] = [await stage.connect(), await stage.connect()];
    const { held } = await holder.lock();
    let events = 0;
    await holder.run(() => holder.client.zookeeper.addWatch('/', () => void events++));
    const home = holder.server();
    world.network.block(holder.name, home);
    for (let count = 0; count < 40; count++) {
      await writer.run(() => writer.client.setData('/', 'x'));
      await world.runFor(500);
    }
    expect(events).toBeGreaterThan(35);
    expect([held.isHeld(), holder.states]).toEqual([true, ['SUSPENDED', 'RECONNECTED']]);
  });

  it('stays with a server whose disk takes 5 s for each sync', async () => {
    const stage = await new Stage({ voters: 1 }).start();
    const { client, run, states } = await stage.connect();
    stage.world.disk('s1', 'version-2').shape({ syncMs: [5000, 5000] });
    expect(await stage.msOf(() => run(() => client.setData('/', 'x')))).toBeGreaterThan(5000);
    expect(states).toEqual([]);
  });

  it('stays while all servers stall again and again, and is quick again after a calm time', async () => {
    const stage = await new Stage().start(() => ({ zooCfg: ['syncLimit=10'] }));
    const { world, ensemble } = stage;
    const holder = await stage.connect(['s1', 's2']);
    const { held } = await holder.lock();
    for (let count = 0; count < 10; count++) {
      for (const name of ensemble.names) stage.freeze(name);
      await world.runFor(3500);
      // If another server answered first, the client would be right to move.
      for (const name of ['s3', holder.server()]) stage.thaw(name);
      await world.runFor(10);
      for (const name of ensemble.names) stage.thaw(name);
      await world.runFor(1000);
    }
    expect([held.isHeld(), holder.states]).toEqual([true, []]);
    await world.runFor(10_000);
    stage.freeze(holder.server());
    expect(await stage.msOf(() => world.runUntil(() => !holder.client.connected))).toBeLessThan(3150);
  });

  it('keeps its connection to its only server through a freeze of 9 s', async () => {
    const stage = await new Stage({ voters: 1 }).start();
    const holder = await stage.connect();
    const { held } = await holder.lock();
    stage.freeze('s1');
    await stage.world.runFor(9000);
    stage.thaw('s1');
    await stage.world.runFor(TIMEOUT_MS);
    expect([held.isHeld(), holder.states]).toEqual([true, []]);
  });

  it('stays with an overloaded server whose answers are too old to leave time for a move', async () => {
    const stage = await new Stage().start();
    const holder = await stage.connect(['s1', 's2'], { sessionTimeoutMs: 16_000 });
    const { held } = await holder.lock();
    const home = holder.server();
    // The answers come later and later, without a gap. Then there is one.
    for (let delayMs = 500; delayMs <= 7000; delayMs += 500) {
      stage.world.network.shape(home, holder.name, { delayMs: [delayMs, delayMs] });
      await stage.world.runFor(1000);
    }
    await stage.world.runFor(10_000);
    stage.freeze(home);
    await stage.world.runFor(3200);
    stage.thaw(home);
    await stage.world.runFor(10_000);
    expect([held.isHeld(), holder.states]).toEqual([true, []]);
  });

  it('reaches a server whose handshake takes longer than the first attempts allow', async () => {
    const stage = await new Stage({ voters: 1 }).start();
    const holder = await stage.connect();
    const { held } = await holder.lock();
    stage.world.network.resetConnections(holder.name);
    stage.world.network.shape('s1', holder.name, { delayMs: [1200, 1200] });
    await stage.world.runFor(2 * TIMEOUT_MS);
    expect([held.isHeld(), holder.states]).toEqual([true, ['SUSPENDED', 'RECONNECTED']]);
  });

  it.each(['lease', 'standard'] as const)('repeats a call as soon as it has a connection, under %s', async (policy) => {
    const stage = await new Stage().start();
    const { client, run, name } = await stage.connect(undefined, { connectionStateErrorPolicy: policy });
    stage.world.at(stage.world.nowMs + 0.01, () => stage.world.network.resetConnections(name));
    expect(await stage.msOf(() => run(() => client.setData('/', 'x')))).toBeCloseTo(0, -2);
  });
});

describe('followers', () => {
  const hasNewLeader = ({ ensemble }: Stage) =>
    ['s1', 's2'].some((name) => ensemble.server(name).view().mode === 'leader');

  it.each([
    { syncLimit: 5, ticks: 2 },
    { syncLimit: 6, ticks: 6 },
  ])('replace a frozen leader after $ticks ticks, with syncLimit=$syncLimit', async ({ syncLimit, ticks }) => {
    const stage = await new Stage().start(() => ({ zooCfg: [`syncLimit=${syncLimit}`] }));
    stage.freeze('s3');
    const tookMs = await stage.msOf(() => stage.world.runUntil(() => hasNewLeader(stage)));
    expect(tookMs).toBeGreaterThan((ticks - 0.5) * TICK_MS);
    expect(tookMs).toBeLessThan(ticks * TICK_MS + 300);
  });

  it.each([1, 4])("don't take their own freeze for the leader's silence, seed %i", async (seed) => {
    const stage = await new Stage({ seed }).start();
    const { states } = await stage.connect(['s1'], {
      connectionStateErrorPolicy: 'standard',
      sessionTimeoutMs: 40_000,
    });
    for (const ticks of [1.6, 2, 2.4, 2.8, 3.2]) {
      stage.freeze('s1');
      await stage.world.runFor(ticks * TICK_MS);
      stage.thaw('s1');
      await stage.world.runFor(2 * TICK_MS);
    }
    expect(states).toEqual([]);
  });
});

describe('a thawed leader', () => {
  // In one seed of twelve, it reads its closed links before its overdue alarm, and then waits for its disk.
  const [name, seeds] = ['joins its successor at once', 40];

  async function run(seed: number): Promise<Marks> {
    const stage = await new Stage({ seed }).start();
    const { world, ensemble } = stage;
    const { client, process } = await stage.connect(['s1']);
    world.disk('s3', 'version-2').shape({ syncMs: [20, 20] });
    void process.act(() => client.setData('/', 'x'));
    await world.runFor(10);
    stage.freeze('s3');
    await world.runFor(15_000);
    stage.thaw('s3');
    await world.runUntil(() => ensemble.server('s3').view().mode === 'follower', { withinMs: 500 });
    return new Map([['joined', 1]]);
  }

  const file = 'test/simulation/grace/silent-servers.test.ts';
  it(name, seeded(seeds), () => runSeeds({ name, file, seeds, covers: ['joined'], run }));
});
