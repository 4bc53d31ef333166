/** The proof of a lease: what it sends, what it outlasts, and when it must end an ownership. */

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { InterProcessMutex, JobQueue, LeaderLatch, lead, lockManager, schedule, shards } from 'zookeeper-recipes-ts';
import { dropLeases } from '../../support/simulator/without-leases.ts';
import { likeApache } from '../ensemble/versions.fixture.ts';
import { Stage, TIMEOUT_MS } from './stage.fixture.ts';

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
  const holder = await stage.connect(['s2']);
  const { end } = await holder.lock();
  expect(await transactionsOf(stage)).toBe(0);
  stage.ensemble.start('s1', { program: likeApache });
  expect(await transactionsOf(stage)).toBeGreaterThanOrEqual(4);
  stage.world.network.resetConnections(holder.name);
  stage.ensemble.start('s1');
  await stage.world.runFor(3000);
  expect(await transactionsOf(stage)).toBe(0);
  expect([end, holder.states]).toEqual([{}, ['SUSPENDED', 'RECONNECTED']]);
});

describe('on servers without leases,', () => {
  beforeEach(dropLeases);

  it.each(['3.9.0', '3.9.3', 'unknown'])(
    'a holder on a server of %s sends checks in place of sync',
    async (version) => {
      const stage = await new Stage().start();
      const holder = await stage.connect(['s1']);
      holder.wire.version = version;
      const { end } = await holder.lock();
      expect((await transactionsOf(stage, 10 * TIMEOUT_MS)) / 10).toBeCloseTo(14.5, 0);
      expect([end, holder.states, holder.wire.syncs, holder.wire.questions]).toEqual([{}, [], 0, 1]);
    },
  );

  it.each(['3.5.10', '3.8.4', '3.9.4', '3.9.30', '3.10.0'])(
    'a holder on a server of %s sends sync',
    async (version) => {
      const stage = await new Stage().start();
      const holder = await stage.connect(['s1']);
      holder.wire.version = version;
      await holder.lock();
      expect([await transactionsOf(stage), holder.wire.syncs > 0]).toEqual([expect.toBeOneOf([3, 4]), true]);
    },
  );

  it('a holder asks for the version again after a restart of its server, which may have been an upgrade', async () => {
    const stage = await new Stage().start();
    const holder = await stage.connect(['s1']);
    const { end } = await holder.lock();
    await stage.world.runFor(TIMEOUT_MS);
    const { syncs } = holder.wire;
    holder.wire.version = '3.9.3';
    stage.ensemble.start('s1');
    await stage.world.runFor(2 * TIMEOUT_MS);
    expect([end, syncs > 0, holder.wire.syncs - syncs, holder.wire.questions]).toEqual([{}, true, 0, 2]);
  });

  it('no idle recipe sends a sync to a server of 3.9.3, nor do the metrics of a queue', async () => {
    let depths = 0;
    const onDepth = () => void depths++;
    subscribe('zookeeper:queue-depth', onDepth);
    onTestFinished(() => void unsubscribe('zookeeper:queue-depth', onDepth));
    const stage = await new Stage().start();
    const { client, run, wire, lock } = await stage.connect(['s1']);
    wire.version = '3.9.3';
    const idle = () => undefined;
    await lock();
    await run(async () => {
      lead(client, '/master', idle);
      schedule(client, '/ticks', { everyMs: 5000 }, idle);
      shards(client, '/shards', { keys: ['a', 'b'] }, (_, { signal }) => once(signal, 'abort'));
      new JobQueue(client, '/jobs').work(idle);
      void lockManager(client, '/locks').request('a', ({ signal }) => once(signal, 'abort'));
    });
    await stage.world.runFor(5000);
    const { syncs } = wire;
    await stage.world.runFor(15 * TIMEOUT_MS);
    expect([wire.syncs, depths > 100]).toEqual([syncs, true]);
  });

  it('a short script sends no heartbeat, and does not ask for the version', async () => {
    const stage = await new Stage().start();
    const { lock, wire } = await stage.connect(['s1']);
    await lock();
    expect([await transactionsOf(stage, 4000), wire.syncs, wire.questions]).toEqual([0, 0, 0]);
  });

  it.each(['3.8.0', '3.9.3'])('a lock outlasts a pause of 16 s on %s, whenever that begins', async (version) => {
    for (let heldMs = 0; heldMs < 12_000; heldMs += 900) {
      const stage = await new Stage({ voters: 1 }).start();
      const holder = await stage.connect();
      holder.wire.version = version;
      await stage.world.runFor(TIMEOUT_MS);
      const { end } = await holder.lock();
      await stage.world.runFor(heldMs);
      stage.freeze('s1');
      await stage.world.runFor(0.4 * TIMEOUT_MS);
      stage.thaw('s1');
      await stage.world.runFor(TIMEOUT_MS);
      expect([heldMs, end]).toEqual([heldMs, {}]);
    }
  });

  it('a reader that was blocked for long gets a lock that lasts, a tenth of the timeout later', async () => {
    const stage = await new Stage().start();
    const reader = await stage.connect(['s1']);
    stage.world.freeze(reader.process);
    await stage.world.runFor(0.6 * TIMEOUT_MS);
    stage.world.thaw(reader.process);
    const startedAt = stage.world.nowMs;
    const { end } = await reader.lock();
    expect(stage.world.nowMs - startedAt).toBeCloseTo(TIMEOUT_MS / 10, -3);
    await stage.world.runFor(TIMEOUT_MS);
    expect([end, reader.states]).toEqual([{}, []]);
  });

  it.each(['lease', 'standard', 'session'] as const)(
    "under the policy '%s', the signal fires before the lock passes on, although a follower goes on answering",
    async (connectionStateErrorPolicy) => {
      const stage = await new Stage().start(() => ({ zooCfg: ['syncLimit=40'] }));
      const [holder, rival] = [
        await stage.connect(['s1'], { connectionStateErrorPolicy }),
        await stage.connect(['s3']),
      ];
      const { end } = await holder.lock();
      stage.world.network.partition(['s1'], ['s2', 's3']);
      await rival.lock();
      expect(end.at).toBeLessThan(stage.world.nowMs - 0.3 * TIMEOUT_MS);
    },
  );

  it.each([4000, 16_000, 40_000])('an idle holder writes four or five times in a session of %i ms', async (ms) => {
    const stage = await new Stage().start();
    const holder = await stage.connect(['s1'], { sessionTimeoutMs: ms });
    const { end } = await holder.lock();
    await stage.world.runFor(ms / 8);
    expect(await transactionsOf(stage, ms)).toBeOneOf([4, 5]);
    expect([end, holder.states]).toEqual([{}, []]);
  });

  const create = ({ run, client }: Program, path: string) => run(() => client.create(path, { mode: 'EPHEMERAL' }));
  it.each<[string, (stage: Stage, it: Program) => Promise<unknown>]>([
    ['has never owned a znode', async () => {}],
    ['reads and watches', (_, it) => it.run(() => it.client.getChildren('/', { watcher: () => undefined }))],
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
  ])('a session only pings if it %s, and then gets a lock at once', async (_, prepare) => {
    const stage = await new Stage().start();
    const program = await stage.connect(['s1']);
    await prepare(stage, program);
    const { stateChanges } = internalsOf(program.client);
    const { syncs } = program.wire;
    expect([await transactionsOf(stage), program.wire.syncs]).toEqual([0, syncs]);
    expect(await stage.msOf(() => program.lock())).toBeLessThan(100);
    expect(internalsOf(program.client).stateChanges).toBe(stateChanges);
  });

  it('a refused create that its caller has given up costs no connection', async () => {
    const stage = await new Stage().start();
    const { client, run, name, states } = await stage.connect(['s1']);
    stage.world.network.shape('s1', name, { delayMs: [50, 50] });
    const creating = run(() => client.create('/no/parent', { mode: 'EPHEMERAL', timeoutMs: 20 }));
    await expect(creating).rejects.toMatchObject({ code: 'OPERATION_TIMEOUT' });
    await stage.world.runFor(1000);
    expect(states).toEqual([]);
  });

  it("the program's writes replace the checks", async () => {
    const stage = await new Stage().start();
    const holder = await stage.connect(['s1']);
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
      const holder = await stage.connect();
      const { end } = await holder.lock();
      stage.world.network.shape(holder.name, holder.server(), { bytesPerMs: (bytes + 30) / 25 });
      const write = () => holder.client.setData('/lock', Buffer.alloc(bytes));
      const ms = await stage.msOf(() => holder.run(() => Promise.all(Array.from({ length: 3000 }, write))));
      // The link carries forty in a second, or up to half as many more when its chunks overlap.
      expect(ms).toSatisfy((ms: number) => ms > TIMEOUT_MS && ms < 82_500);
      expect([end, holder.states]).toEqual([{}, []]);
    },
  );

  it.each(['s1', 's3'])('a holder leaves %s in time when that is cut off from the others', async (home) => {
    const stage = await new Stage().start();
    let holder = await stage.connect();
    while (holder.server() !== home) holder = await stage.connect();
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
    const holder = await stage.connect(['s3']);
    const latch = new LeaderLatch(holder.client, '/leader');
    let grants = 0;
    latch.on('leader', () => void grants++);
    await holder.run(async () => latch.start());
    await stage.world.runFor(1000);
    stage.world.network.partition(['s3'], ['s1', 's2']);
    await stage.world.runFor((2 / 3) * TIMEOUT_MS);
    expect([latch.hasLeadership, holder.client.state]).toEqual([false, 'SUSPENDED']);
    holder.states.length = 0;
    await stage.world.runFor(TIMEOUT_MS / 4);
    expect([grants, holder.states, holder.server()]).toEqual([1, [], 's3']);
    stage.world.network.heal();
    await stage.world.runFor(3000);
    expect([grants, holder.states]).toEqual([2, ['RECONNECTED']]);
  });

  it.each([
    { frozenMs: 16_000, isHeld: true },
    { frozenMs: 27_000, isHeld: false },
  ])('a process knows at once after a freeze of $frozenMs ms whether it holds', async ({ frozenMs, isHeld }) => {
    const stage = await new Stage().start();
    const holder = await stage.connect(['s1']);
    const held = await holder.run(() => new InterProcessMutex(holder.client, '/lock').acquire());
    await stage.world.runFor(5000);
    stage.world.freeze(holder.process);
    await stage.world.runFor(frozenMs);
    expect(held.isHeld()).toBe(isHeld);
    stage.world.thaw(holder.process);
    await stage.world.runFor(TIMEOUT_MS);
    expect([held.isHeld(), holder.client.sessionId]).toEqual([isHeld, held.sessionId]);
  });

  it('a session whose heartbeat gets no answer is lost by the end of its lease', async () => {
    const stage = await new Stage().start();
    const holder = await stage.connect(['s1']);
    await holder.lock();
    stage.freeze('s3');
    stage.ensemble.kill('s2');
    // Pings are answered until the heartbeat leaves, at most a quarter of the timeout after the freeze.
    await stage.world.runFor((1 / 4 + 1) * TIMEOUT_MS);
    expect(holder.states).toEqual(['SUSPENDED', 'LOST']);
  });

  it('a session without any server in reach is lost at the end of its lease', async () => {
    const stage = await new Stage().start();
    const holder = await stage.connect();
    await holder.lock();
    stage.world.network.partition([holder.name], stage.ensemble.names);
    await stage.world.runFor(TIMEOUT_MS);
    expect(holder.states).toEqual(['SUSPENDED', 'LOST']);
  });
});
