import { describe, expect, it, vi } from 'vitest';
import { ConnectionLossError, CreateMode, NotReadOnlyError, SessionExpiredError } from 'zookeeper-client-ts';
import { DistributedBarrier, DistributedQueue, InterProcessMutex, LeaderLatch, string } from 'zookeeper-recipes-ts';
import { whyNotReady } from '../../../server/src/admin/readiness.ts';
import { constantPasswordOf } from '../../../server/src/session/session-password.ts';
import { codesOf, LOCAL, SESSION_MS, Stage, sessionOf, WITH_READ_ONLY } from './modes.fixture.ts';

const READER = { canBeReadOnly: true };
const start = (...zooCfg: string[]) => Stage.start({ program: WITH_READ_ONLY, zooCfg });

async function loseQuorum(stage: Stage): Promise<void> {
  stage.kill('s2', 's3');
  await stage.untilReadOnly('s1');
}

describe('a server without a quorum', () => {
  it.each([
    ['s1', 500, 2000],
    ['s3', 3000, 3000],
    ['s4', 500, 2000],
  ])('%s with ticks of %i ms is read-only after %i ms', async (name, tickMs, delayMs) => {
    const stage = await Stage.start({ program: WITH_READ_ONLY, observers: 1, tickMs });
    expect(stage.ask(name, 'isro')).toBe('rw');
    stage.kill(...stage.running.filter((other) => other !== name));
    await stage.until(() => stage.view(name).mode === undefined);
    await stage.world.runFor(delayMs - 10);
    expect(stage.ask(name, 'isro')).toBe('null');
    await stage.world.runFor(20);
    expect(stage.ask(name, 'isro')).toBe('ro');
  });

  it('serves nobody by default, and closes a silent connection', async () => {
    const stage = await Stage.start({});
    stage.kill('s2', 's3');
    await stage.world.runFor(5000);
    await expect(stage.open('s1', READER)).rejects.toThrow(ConnectionLossError);
    const handler = { onOpen: vi.fn(), onBytes: vi.fn(), onClose: vi.fn() };
    await stage.run(async () => stage.clients.clientPorts.transport.connect({ host: 's1', port: 2181 }, handler));
    await stage.until(() => handler.onClose.mock.calls.length > 0);
    expect(stage.view('s1').metrics.counters.sessionless_connections_expired).toBe(1);
  });
});

describe('a read-only server', () => {
  it('reports its mode, and is not ready', async () => {
    const stage = await start('4lw.commands.whitelist=*');
    await loseQuorum(stage);
    await stage.open('s1', READER);
    expect(stage.ask('s1', 'srvr')).toMatch(
      /^.*\nREAD-ONLY mode; serving only read-only clients\n[\s\S]*Mode: read-only\n/,
    );
    expect(stage.ask('s1', 'mntr')).toMatch(/zk_server_state\tread-only\n[\s\S]*zk_local_sessions\t1\n/);
    expect(stage.ask('s1', 'conf')).not.toContain('membership');
    expect(whyNotReady(stage.view('s1'))).toContain('no leader');
  });

  it('admits only clients that accept it, answers their reads and rejects their writes', async () => {
    const stage = await start();
    await loseQuorum(stage);
    await expect(stage.open('s1')).rejects.toThrow(ConnectionLossError);
    const zk = await stage.open('s1', READER);
    expect(zk.state).toBe('CONNECTED_READ_ONLY');
    const writes = () => [zk.create('/a'), zk.delete('/a'), zk.setData('/', ''), zk.sync('/')];
    expect(new Set(await stage.run(() => codesOf(writes())))).toEqual(new Set(['NOT_READ_ONLY']));
    expect(await stage.run(() => codesOf([zk.getChildren('/'), zk.getData('/a'), zk.close()]))).toEqual([
      'OK',
      'NO_NODE',
      'OK',
    ]);
    expect(stage.view('s1').localSessions?.count()).toBe(0);
  });

  it.each([
    ['global', []],
    ['local', [LOCAL]],
  ])('continues a %s session, which outlasts the outage', async (_, zooCfg) => {
    const stage = await start(...zooCfg);
    const zk = await stage.open('s1', READER);
    const { sessionId: id } = zk;
    await loseQuorum(stage);
    await stage.world.runFor(2 * SESSION_MS);
    expect(zk.state).toBe('CONNECTED_READ_ONLY');
    expect(zk.leaseEnd).toBeLessThan(stage.clients.clock.now());
    const session = { id, password: constantPasswordOf(id) };
    await expect(stage.open('s1', { ...READER, session })).rejects.toThrow(SessionExpiredError);
    stage.restart('s2');
    await stage.until(() => zk.state === 'CONNECTED');
    await stage.run(() => zk.create('/a'));
    expect(zk.sessionId).toBe(id);
  });

  it('disconnects a silent global session, and neither expires nor closes it', async () => {
    const stage = await start();
    const zk = await stage.open('s1', READER);
    await stage.run(() => zk.create('/e', { mode: CreateMode.EPHEMERAL }));
    await loseQuorum(stage);
    await stage.until(() => zk.state === 'CONNECTED_READ_ONLY');
    stage.world.freeze(stage.clients);
    await stage.world.runFor(2 * SESSION_MS);
    expect(stage.view('s1').connections.size).toBe(0);
    stage.world.thaw(stage.clients);
    await stage.world.runFor(3000);
    expect(zk.state).toBe('CONNECTED_READ_ONLY');
    await stage.run(() => zk.close());
    const again = await stage.open('s1', { ...READER, ...sessionOf(zk) });
    expect(await stage.run(() => again.exists('/e'))).toBeDefined();
  });

  it('ends its own sessions with the mode', async () => {
    const stage = await start(LOCAL);
    await loseQuorum(stage);
    const session = sessionOf(await stage.open('s1', READER));
    stage.restart('s2');
    await stage.untilQuorum();
    await expect(stage.open('s1', session)).rejects.toThrow(SessionExpiredError);
  });

  it('shows an uncommitted write after a restart, and its reader can still return to an idle ensemble', async () => {
    const stage = await start();
    const writer = await stage.open('s3');
    await stage.world.runFor(100);
    stage.isolate('s3');
    await stage.run(() => codesOf([writer.create('/uncommitted')]));
    stage.restart('s3');
    await stage.untilReadOnly('s3');
    const zk = await stage.open('s3', READER);
    expect(await stage.run(() => zk.exists('/uncommitted'))).toBeDefined();
    stage.world.network.heal();
    await stage.until(() => zk.state === 'CONNECTED');
    expect(await stage.run(() => zk.exists('/uncommitted'))).toBeUndefined();
    expect(stage.log.join()).not.toContain('it has seen zxid');
  });
});

describe('a client of a read-only server', () => {
  it('moves to a server with a quorum by itself, with its watches', async () => {
    const stage = await start();
    stage.isolate('s1');
    await loseQuorum(stage);
    const client = await stage.connect('s1,s2,s3');
    const watcher = vi.fn();
    await stage.run(() => client.checkExists('/a', { watcher }));
    stage.restart('s2', 's3');
    await stage.until(() => client.state === 'CONNECTED');
    await stage.run(() => client.create('/a'));
    expect(stage.view('s1').mode).toBe('read-only');
    expect(watcher).toHaveBeenLastCalledWith(expect.objectContaining({ path: '/a' }));
  });

  it('reports LOST after the session timeout, and reads on in a new session', async () => {
    const stage = await start();
    const client = await stage.connect('s1');
    const states: string[] = [];
    client.on('state', (state) => states.push(state));
    await loseQuorum(stage);
    await stage.world.runFor(3 * SESSION_MS);
    expect(states).toEqual(['SUSPENDED', 'READ_ONLY', 'LOST', 'READ_ONLY']);
    expect(await stage.run(() => client.getChildren('/'))).toEqual(['zookeeper']);
  });

  it('finishes a guaranteed delete when the quorum is back', async () => {
    const stage = await start();
    const client = await stage.connect('s1');
    await stage.run(() => client.create('/a'));
    await loseQuorum(stage);
    await expect(stage.run(() => client.delete('/a', { guaranteed: true }))).rejects.toThrow(NotReadOnlyError);
    await stage.world.runFor(2000);
    stage.restart('s2');
    await stage.until(() => stage.view('s1').database.tree.find('/a') === undefined);
  });

  it('does not report a write as rejected if an earlier attempt may have been applied', async () => {
    const stage = await start();
    const client = await stage.connect('s1');
    for (const other of ['s2', 's3']) stage.world.network.block(other, 's1');
    await expect(stage.run(() => client.create('/a'))).rejects.toThrow(ConnectionLossError);
    expect(client.state).toBe('READ_ONLY');
    expect(stage.view('s2').database.tree.find('/a')).toBeDefined();
  });
});

describe('recipes on a read-only server', () => {
  it('a leadership ends, and returns with the quorum', async () => {
    const stage = await start();
    const client = await stage.connect('s1');
    const latch = new LeaderLatch(client, '/latch');
    await stage.run(async () => latch.start());
    await stage.until(() => latch.hasLeadership);
    await loseQuorum(stage);
    expect(latch.hasLeadership).toBe(true);
    await stage.until(() => client.state === 'READ_ONLY');
    expect(latch.hasLeadership).toBe(false);
    stage.restart('s2');
    await stage.until(() => latch.hasLeadership);
    expect(client.state).toBe('RECONNECTED');
  });

  it('a released lock is free when the quorum is back, in the same session', async () => {
    const stage = await start();
    const client = await stage.connect('s1');
    const acquire = () => new InterProcessMutex(client, '/lock').acquire();
    const held = await stage.run(acquire);
    await loseQuorum(stage);
    await stage.until(() => client.state === 'READ_ONLY');
    expect(held.signal.reason).toMatchObject({ reason: 'READ_ONLY' });
    await stage.run(() => held.release());
    stage.restart('s2');
    expect((await stage.run(acquire)).sessionId).toBe(held.sessionId);
  });

  it('the wait for a lock and for a leadership continues until there is a quorum', async () => {
    const stage = await start();
    await loseQuorum(stage);
    const client = await stage.connect('s1');
    const latch = new LeaderLatch(client, '/latch');
    const settled = vi.fn();
    await stage.run(async () => void latch.start());
    void stage.clients.act(() => codesOf([new InterProcessMutex(client, '/lock').acquire()]).then(settled));
    await stage.world.runFor(6 * SESSION_MS);
    expect([latch.hasLeadership, settled.mock.calls]).toEqual([false, []]);
    stage.restart('s2');
    await stage.until(() => latch.hasLeadership && settled.mock.calls.length > 0);
    expect(settled).toHaveBeenCalledWith(['OK']);
  });

  it('a barrier that this server has never seen holds', async () => {
    const stage = await start();
    const [owner, waiter] = [await stage.connect('s2'), await stage.connect('s1')];
    stage.isolate('s1');
    await stage.run(() => owner.create('/gate'));
    // The lease of s1 is over by then, so the first read is answered only in read-only mode.
    await stage.world.runFor(1200);
    const passed = vi.fn();
    void stage.clients.act(() => new DistributedBarrier(waiter, '/gate').waitOnBarrier().then(passed));
    await stage.world.runFor(2 * SESSION_MS);
    expect(passed).not.toHaveBeenCalled();
    stage.world.network.heal();
    await stage.run(() => owner.delete('/gate'));
    await stage.until(() => passed.mock.calls.length > 0);
  });

  it.each([
    ['ack', 0, 'OK', 0],
    ['release', 0, 'OK', 1],
    ['ack', SESSION_MS, 'SESSION_FAILED', 1],
  ])(
    '%s of a message, %i ms before the quorum returns, ends with %s and frees its lock',
    async (how, ms, code, left) => {
      const stage = await start();
      const client = await stage.connect('s1');
      const queue = new DistributedQueue(client, '/jobs', { serializer: string });
      await stage.run(() => queue.put('job'));
      const { value: message } = await stage.run(() => queue.consume()[Symbol.asyncIterator]().next());
      await loseQuorum(stage);
      await stage.until(() => client.state === 'READ_ONLY');
      await expect(stage.run(() => queue.put('more'))).rejects.toThrow(NotReadOnlyError);
      const settled = stage.clients.act(() => codesOf([how === 'ack' ? message.ack() : message.held.release()]));
      await stage.world.runFor(100 + ms);
      stage.restart('s2');
      const { tree } = stage.view('s1').database;
      await stage.until(() => tree.find(message.held.path) === undefined);
      expect(await stage.run(() => settled)).toEqual([code]);
      expect(await stage.run(() => client.getChildren('/jobs'))).toHaveLength(left);
    },
  );
});
