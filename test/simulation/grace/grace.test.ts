/** The error policy `lease`: when an ownership outlasts a lost connection, and when it must not. */
import { describe, expect, it } from 'vitest';
import { RetryNTimes } from 'zookeeper-client-ts';
import { likeApache } from '../ensemble/versions.fixture.ts';
import { WITH_READ_ONLY } from '../modes/modes.fixture.ts';
import { Stage, TICK_MS, TIMEOUT_MS } from './stage.fixture.ts';

describe('an ownership', () => {
  it.each([1, 3])('ends a third of the timeout before its lease, when %i servers are out of reach', async (voters) => {
    const stage = await new Stage({ voters }).start();
    const { world, ensemble } = stage;
    const holder = await stage.connect();
    const { end } = await holder.lock();
    await world.runFor(2500);
    world.network.partition([holder.name], ensemble.names);
    world.network.resetConnections(holder.name);
    const leaseLeftMs = holder.client.leaseEnd - holder.process.clock.now();
    const leaseEnd = world.nowMs + leaseLeftMs;
    await world.runFor(TIMEOUT_MS);
    expect(leaseLeftMs).toBeGreaterThan(TIMEOUT_MS - 1100);
    expect(end).toEqual({ at: expect.closeTo(leaseEnd - TIMEOUT_MS / 3, -1), reason: 'SUSPENDED' });
  });

  it('outlasts a server that is away for longer than a call may take', async () => {
    const stage = await new Stage({ voters: 1 }).start();
    const holder = await stage.connect(undefined, { operationTimeoutMs: 500, retry: new RetryNTimes(0, 0) });
    const { held } = await holder.lock();
    stage.ensemble.kill('s1');
    await stage.world.runFor(8000);
    stage.ensemble.start('s1');
    await stage.world.runFor(400);
    expect(holder.states).toEqual(['SUSPENDED', 'RECONNECTED']);
    await stage.world.runFor(2 * TIMEOUT_MS);
    expect(held.isHeld()).toBe(true);
  });

  it.each([
    { backAfterMs: 22_000, reason: undefined },
    { backAfterMs: 28_000, reason: 'READ_ONLY' },
  ])('ends with $reason on a read-only server, if the quorum is back after $backAfterMs ms', async (row) => {
    const stage = await new Stage().start(() => ({ program: WITH_READ_ONLY }));
    const { world, ensemble } = stage;
    const holder = await stage.connect(['s1'], { canBeReadOnly: true });
    const { end } = await holder.lock();
    for (const name of ['s2', 's3']) ensemble.kill(name);
    await world.runFor(row.backAfterMs);
    expect(holder.client.state).toBe('READ_ONLY');
    ensemble.start('s2');
    await world.runFor(TIMEOUT_MS);
    expect(end.reason).toBe(row.reason);
  });
});

describe('a grace ends', () => {
  it.each([
    { voters: 1, folder: 'empty' },
    { voters: 3, folder: 'empty' },
    { voters: 1, folder: 'backup' },
    { voters: 3, folder: 'backup' },
  ])('within a pause when $voters servers return on an $folder folder', async ({ voters, folder }) => {
    const stage = await new Stage({ voters }).start();
    const { world, ensemble } = stage;
    const holder = await stage.connect();
    // The backup has the session and the lock's parent, but not the lock.
    await holder.run(() => holder.client.create('/lock'));
    await world.runFor(100);
    for (const name of ensemble.names) stage.backUp(name, 'backup');
    const { end } = await holder.lock();
    for (const name of ensemble.names) ensemble.kill(name);
    await world.runFor(3000);
    expect(end).toEqual({});
    for (const name of ensemble.names) stage.restartOn(name, folder);
    await ensemble.settle();
    await world.runFor(voters * 260);
    expect(end.reason).toBe(voters === 3 && folder === 'backup' ? 'NODE_DELETED' : 'SUSPENDED');
  });

  it('but the session stays, if the server with the data returns after an empty one', async () => {
    const stage = await new Stage({ voters: 1 }).start();
    const holder = await stage.connect();
    const { held } = await holder.lock();
    stage.restartOn('s1', 'empty');
    await stage.world.runFor(1000);
    stage.ensemble.start('s1');
    await stage.world.runFor(3000);
    expect([held.isHeld(), holder.states]).toEqual([false, ['SUSPENDED', 'RECONNECTED']]);
  });
});

describe('the promise of leases', () => {
  /** A proof would hide whether there is one. */
  const UNPROVEN = { proveLease: false };
  const outlastsReset = async (stage: Stage, holder: Awaited<ReturnType<Stage['connect']>>) => {
    const { held } = await holder.lock();
    stage.world.network.resetConnections(holder.name);
    await stage.world.runFor(1000);
    const isHeld = held.isHeld();
    await holder.run(() => held.release());
    return isHeld;
  };

  it.each(['s1', 's2', 's3'])('is not made by %s beside an Apache member', async (home) => {
    const stage = await new Stage().start((name) => (name === 's1' ? { program: likeApache } : undefined));
    const holder = await stage.connect([home], UNPROVEN);
    expect([await outlastsReset(stage, holder), await outlastsReset(stage, holder)]).toEqual([false, false]);
  });

  it.each(['s2', 's3'])('of %s ends when an Apache member joins, and returns on the same connection', async (home) => {
    const stage = await new Stage().start();
    const { world, ensemble } = stage;
    const holder = await stage.connect([home], UNPROVEN);
    expect(await outlastsReset(stage, holder)).toBe(true);
    ensemble.start('s1', { program: likeApache });
    await world.runFor(TICK_MS);
    expect(await outlastsReset(stage, holder)).toBe(false);
    ensemble.start('s1');
    await world.runFor(TICK_MS);
    expect(await outlastsReset(stage, holder)).toBe(true);
  });

  it('is not made while a listed member has never been seen', async () => {
    const stage = new Stage();
    for (const name of ['s3', 's2']) stage.ensemble.start(name);
    await stage.ensemble.settle();
    expect(await outlastsReset(stage, await stage.connect(['s2'], UNPROVEN))).toBe(false);
  });

  it('is made without the session secret, too', async () => {
    const stage = await new Stage().start(() => ({ zooCfg: ['sessionSecretEnabled=false'] }));
    expect(await outlastsReset(stage, await stage.connect(undefined, UNPROVEN))).toBe(true);
  });

  it("gives no grace under the policy 'standard'", async () => {
    const stage = await new Stage().start();
    const holder = await stage.connect(undefined, { connectionStateErrorPolicy: 'standard' });
    expect(await outlastsReset(stage, holder)).toBe(false);
  });

  it("lets an ownership use its whole lease under the policy 'session'", async () => {
    const stage = await new Stage().start();
    const holder = await stage.connect(undefined, { connectionStateErrorPolicy: 'session' });
    const { end } = await holder.lock();
    stage.world.network.partition([holder.name], stage.ensemble.names);
    await stage.world.runFor(0.8 * TIMEOUT_MS);
    stage.world.network.heal();
    await stage.world.runFor(TIMEOUT_MS);
    expect([end, holder.states]).toEqual([{}, ['SUSPENDED', 'RECONNECTED']]);
  });
});
