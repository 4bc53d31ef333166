/** The option `proveLease`: what it writes, what it outlasts, and when it must end an ownership. */
import { beforeEach, describe, expect, it } from 'vitest';
import { recommendedForApache } from 'zookeeper-client-ts';
import { InterProcessMutex, LeaderLatch } from 'zookeeper-recipes-ts';
import { dropLeases } from '../../support/simulator/without-leases.ts';
import { likeApache } from '../ensemble/versions.fixture.ts';
import { Stage, TIMEOUT_MS } from './stage.fixture.ts';

const PROVEN = { proveLease: true };
type Program = Awaited<ReturnType<Stage['connect']>>;

/** How many transactions the leader s3 commits in a session timeout. */
async function transactionsOf({ world, ensemble }: Stage, ms = TIMEOUT_MS): Promise<number> {
  const { database } = ensemble.server('s3');
  const before = database.lastZxid;
  await world.runFor(ms);
  return Number(database.lastZxid - before);
}

it('a holder writes only while its ensemble has an Apache member, and keeps its lock throughout', async () => {
  const stage = await new Stage().start();
  const holder = await stage.connect(['s2'], PROVEN);
  const { end } = await holder.lock();
  expect(await transactionsOf(stage)).toBe(0);
  stage.ensemble.start('s1', { program: likeApache });
  expect(await transactionsOf(stage)).toBeGreaterThanOrEqual(4);
  stage.world.network.resetConnections(holder.name);
  stage.ensemble.start('s1');
  await stage.world.runFor(3000);
  expect(await transactionsOf(stage)).toBe(0);
  expect([end, holder.states]).toEqual([{}, ['SUSPENDED', 'RECONNECTED']]);
  expect(holder.warnings.join()).not.toContain("acts as 'standard'");
});

describe('on servers without leases,', () => {
  beforeEach(dropLeases);

  it('the warning of `recommended` names the remedy', async () => {
    const holder = await (await new Stage().start()).connect();
    await holder.lock();
    expect(holder.warnings).toEqual([expect.stringContaining('use recommendedForApache')]);
  });

  it.each([4000, 16_000, 40_000])('an idle holder writes four or five times in a session of %i ms', async (ms) => {
    const stage = await new Stage().start();
    const holder = await stage.connect(['s1'], { ...recommendedForApache, sessionTimeoutMs: ms });
    const { end } = await holder.lock();
    await stage.world.runFor(ms / 8);
    expect(await transactionsOf(stage, ms)).toBeOneOf([4, 5]);
    expect([end, holder.states]).toEqual([{}, []]);
  });

  const create = ({ run, client }: Program, path: string) => run(() => client.create(path, { mode: 'EPHEMERAL' }));
  it.each<[string, (stage: Stage, it: Program) => Promise<unknown>]>([
    ['has never owned a znode', async () => {}],
    ['has released its lock', (_, it) => it.lock().then(({ held }) => it.run(() => held.release()))],
    [
      'has lost its znodes to another client',
      async (stage, it) => {
        const other = await stage.connect();
        for (const path of ['/a', '/b', '/c']) await create(it, path);
        for (const path of ['/a', '/b', '/c']) await other.run(() => other.client.delete(path));
        await stage.world.runFor(TIMEOUT_MS / 3);
      },
    ],
    [
      'has lost a create with its connection',
      async ({ world }, it) => {
        world.network.block(it.name, 's1');
        world.at(world.nowMs + 100, () => {
          world.network.resetConnections(it.name);
          world.network.heal();
        });
        const { held } = await it.lock();
        await it.run(() => held.release());
        await world.runFor(TIMEOUT_MS / 3);
      },
    ],
  ])('a session writes nothing if it %s, and then gets a lock at once', async (_, prepare) => {
    const stage = await new Stage().start();
    const program = await stage.connect(['s1'], PROVEN);
    await prepare(stage, program);
    const { stateChanges } = program.client;
    expect(await transactionsOf(stage)).toBe(0);
    expect(await stage.msOf(() => program.lock())).toBeLessThan(100);
    expect(program.client.stateChanges).toBe(stateChanges);
  });

  it('a refused create that its caller has given up costs no connection', async () => {
    const stage = await new Stage().start();
    const { client, run, name, states } = await stage.connect(['s1'], PROVEN);
    stage.world.network.shape('s1', name, { delayMs: [50, 50] });
    const creating = run(() => client.create('/no/parent', { mode: 'EPHEMERAL', timeoutMs: 20 }));
    await expect(creating).rejects.toMatchObject({ code: 'OPERATION_TIMEOUT' });
    await stage.world.runFor(1000);
    expect(states).toEqual([]);
  });

  it("the program's writes replace the checks", async () => {
    const stage = await new Stage().start();
    const holder = await stage.connect(['s1'], PROVEN);
    const { end } = await holder.lock();
    for (let write = 0; write < 10; write++) {
      await holder.run(() => holder.client.setData('/lock', 'x'));
      expect(await transactionsOf(stage, 2000)).toBe(0);
    }
    expect(end).toEqual({});
  });

  it.each([10, 5000])(
    'a burst of writes of %i bytes that outlasts the session timeout costs no lock',
    { tags: ['long'] },
    async (bytes) => {
      const stage = await new Stage().start();
      const holder = await stage.connect(undefined, PROVEN);
      const { end } = await holder.lock();
      stage.world.network.shape(holder.name, holder.server(), { bytesPerMs: (bytes + 30) / 10 });
      const write = () => holder.client.setData('/lock', Buffer.alloc(bytes));
      const ms = await stage.msOf(() => holder.run(() => Promise.all(Array.from({ length: 3000 }, write))));
      // The link carries a hundred in a second, or up to half as many more when its chunks overlap.
      expect(ms).toSatisfy((ms: number) => ms > TIMEOUT_MS && ms < 33_000);
      expect([end, holder.states]).toEqual([{}, []]);
    },
  );

  it.each(['s1', 's3'])('a holder leaves %s in time when that is cut off from the others', async (home) => {
    const stage = await new Stage().start();
    let holder = await stage.connect(undefined, recommendedForApache);
    while (holder.server() !== home) holder = await stage.connect(undefined, recommendedForApache);
    const { end } = await holder.lock();
    stage.world.network.partition(
      [home],
      stage.ensemble.names.filter((name) => name !== home),
    );
    await stage.world.runFor(40_000);
    expect([end, holder.client.state]).toEqual([{}, 'RECONNECTED']);
  });

  it('a leader without a quorum ends a leadership, and its handshakes do not grant it again', async () => {
    const stage = await new Stage().start(() => ({ zooCfg: ['syncLimit=30'] }));
    const holder = await stage.connect(['s3'], PROVEN);
    const latch = new LeaderLatch(holder.client, '/leader');
    let grants = 0;
    latch.on('leader', () => void grants++);
    await holder.run(async () => latch.start());
    await stage.world.runFor(1000);
    stage.world.network.partition(['s3'], ['s1', 's2']);
    await stage.world.runFor(TIMEOUT_MS);
    expect([grants, holder.states, holder.server()]).toEqual([1, ['SUSPENDED'], 's3']);
    stage.world.network.heal();
    await stage.world.runFor(3000);
    expect([grants, holder.states]).toEqual([2, ['SUSPENDED', 'RECONNECTED']]);
  });

  it.each([
    { frozenMs: 6000, isHeld: true },
    { frozenMs: 11_000, isHeld: false },
  ])('a process knows at once after a freeze of $frozenMs ms whether it holds', async ({ frozenMs, isHeld }) => {
    const stage = await new Stage().start();
    const holder = await stage.connect(['s1'], PROVEN);
    const held = await holder.run(() => new InterProcessMutex(holder.client, '/lock').acquire());
    await stage.world.runFor(5000);
    stage.world.freeze(holder.process);
    await stage.world.runFor(frozenMs);
    expect(held.isHeld()).toBe(isHeld);
    stage.world.thaw(holder.process);
    await stage.world.runFor(TIMEOUT_MS);
    expect([held.isHeld(), holder.client.sessionId]).toEqual([isHeld, held.sessionId]);
  });

  it('a session waits as long for a leader as one without the option', async () => {
    const stage = await new Stage().start();
    const { world, ensemble } = stage;
    const holders = [await stage.connect(['s1']), await stage.connect(['s1'], PROVEN)];
    for (const [index, holder] of holders.entries()) await holder.lock(`/lock-${index}`);
    stage.freeze('s3');
    ensemble.kill('s2');
    const frozenAt = world.nowMs;
    await world.runUntil(() => holders.some(({ client }) => client.state === 'LOST'));
    expect(world.nowMs - frozenAt).toBeGreaterThan(TIMEOUT_MS + 5000);
    expect(holders.map(({ client }) => client.state)).toEqual(['LOST', 'SUSPENDED']);
    await world.runFor(5000);
    expect(holders[1]?.client.state).toBe('LOST');
  });

  it('a session without any server in reach is lost at the end of its lease', async () => {
    const stage = await new Stage().start();
    const holder = await stage.connect(undefined, PROVEN);
    await holder.lock();
    stage.world.network.partition([holder.name], stage.ensemble.names);
    await stage.world.runFor(TIMEOUT_MS);
    expect(holder.states).toEqual(['SUSPENDED', 'LOST']);
  });
});
