import { describe, expect, it } from 'vitest';
import { CreateMode, SessionExpiredError } from 'zookeeper-client-ts';
import { constantPasswordOf } from '../../../server/src/session/session-password.ts';
import { codesOf, LOCAL, SESSION_MS, Stage, sessionOf, UPGRADING } from './modes.fixture.ts';

const BOTH = [LOCAL, UPGRADING, '4lw.commands.whitelist=*'];
const EPHEMERAL = { mode: CreateMode.EPHEMERAL } as const;
const countsAt = (stage: Stage, name: string) =>
  ['local', 'global'].map((kind) =>
    Number(new RegExp(`zk_${kind}_sessions\t(\\d+)`).exec(stage.ask(name, 'mntr'))?.[1]),
  );

describe.each([
  ['follower', 's1'],
  ['leader', 's3'],
  ['observer', 's4'],
])('a local session on a %s', (role, home) => {
  const start = async (zooCfg = BOTH) => {
    const stage = await Stage.start({ zooCfg, observers: 1 });
    expect(stage.view(home).mode).toBe(role);
    return stage;
  };

  it('begins, closes and expires without a transaction', async () => {
    const stage = await start();
    const [closed, silent] = [await stage.open(home), await stage.open(home)];
    await stage.world.runFor(2 * SESSION_MS);
    expect(countsAt(stage, home)).toEqual([2, 0]);
    expect(stage.ask(home, 'dump')).toMatch(/Local Session Sets \(\d\)\/\(2\):[\s\S]*Global Session/);
    await stage.run(() => closed.close());
    await stage.run(() => silent.exists('/').then(() => silent.abandon()));
    await stage.world.runFor(SESSION_MS - 100);
    expect(countsAt(stage, home)).toEqual([1, 0]);
    await stage.world.runFor(1000);
    await expect(stage.open(home, sessionOf(silent))).rejects.toThrow(SessionExpiredError);
    expect(countsAt(stage, home)).toEqual([0, 0]);
    expect(stage.view(home).database.lastZxid).toBe(0n);
  });

  it('resumes only on its server, and only with its secret password', async () => {
    const stage = await start();
    const zk = await stage.open(home);
    const guessed = { id: zk.sessionId, password: constantPasswordOf(zk.sessionId) };
    await expect(stage.open(home, { session: guessed })).rejects.toThrow(SessionExpiredError);
    await expect(stage.open('s2', sessionOf(zk))).rejects.toThrow(SessionExpiredError);
    expect((await stage.open(home, sessionOf(zk))).sessionId).toBe(zk.sessionId);
  });

  it('writes, and is refused an ephemeral in order if upgrading is off', async () => {
    const stage = await start([LOCAL]);
    const zk = await stage.open(home);
    const calls = () => [zk.create('/a'), zk.create('/e', EPHEMERAL), zk.sync('/'), zk.delete('/a'), zk.close()];
    expect(await stage.run(() => codesOf(calls()))).toEqual(['OK', 'EPHEMERAL_ON_LOCAL_SESSION', 'OK', 'OK', 'OK']);
    expect(stage.view(home).database.lastZxid).toBe(0x1_0000_0002n);
  });

  it.each(['create', 'transaction'])('becomes global with its first ephemeral, by %s', async (how) => {
    const stage = await start();
    const client = await stage.connect(home);
    await stage.run(() => client.create('/container', { mode: 'CONTAINER' }));
    expect(countsAt(stage, home)).toEqual([1, 0]);
    const create = (path: string) =>
      how === 'create' ? client.create(path, EPHEMERAL) : client.transaction([client.op.create(path, EPHEMERAL)]);
    await stage.run(() => Promise.all([create('/e'), create('/f')]));
    expect(countsAt(stage, home)).toEqual([0, 1]);
    expect(stage.view(home).database.lastZxid).toBe(0x1_0000_0004n);
    const moved = await stage.open('s2', sessionOf(client.zookeeper));
    expect((await stage.run(() => moved.exists('/e')))?.ephemeralOwner).toBe(client.sessionId);
    stage.world.kill(stage.clients);
    await stage.until(() => stage.view('s2').database.tree.ephemeralCount === 0);
  });

  it('leaves nothing behind if it closes during its upgrade', async () => {
    const stage = await start();
    const zk = await stage.open(home);
    await stage.run(() => Promise.all([zk.create('/e', EPHEMERAL), zk.close()]));
    expect(countsAt(stage, home)).toEqual([0, 0]);
    expect(stage.view(home).database.tree.ephemeralCount).toBe(0);
  });
});

describe('after a change of leader', () => {
  it('clients find their local sessions again, except on the server that died', async () => {
    const stage = await Stage.start({ zooCfg: BOTH });
    const before = [];
    for (let i = 0; i < 12; i++) {
      const client = await stage.connect('s1,s2,s3');
      before.push({ client, id: client.sessionId, server: client.zookeeper.server });
    }
    expect(new Set(before.map(({ server }) => server)).size).toBe(3);
    stage.kill('s3');
    await stage.world.runFor(SESSION_MS);
    for (const { client, id, server } of before) {
      expect(client.state).toBe('RECONNECTED');
      expect(client.sessionId === id).toBe(server !== 's3:2181');
      await stage.run(() => client.create(`/${id}`, EPHEMERAL));
    }
  });

  it('another server says "expired" 2 s after the first attempt, and at once after a session timeout', async () => {
    const stage = await Stage.start({ zooCfg: BOTH });
    const [early, late] = [await stage.open('s1'), await stage.open('s1')];
    stage.kill('s3');
    await stage.world.runFor(1500);
    const codes = [];
    for (const [zk, pauseMs] of [
      [early, 1800],
      [early, 200],
      [early, SESSION_MS],
      [late, 0],
    ] as const) {
      codes.push(...(await codesOf([stage.open('s2', sessionOf(zk))])));
      await stage.world.runFor(pauseMs);
    }
    expect(codes).toEqual(['CONNECTION_LOSS', 'CONNECTION_LOSS', 'SESSION_EXPIRED', 'SESSION_EXPIRED']);
  });

  it('a session that the others upgraded and expired does not return as a local one', async () => {
    const stage = await Stage.start({ zooCfg: BOTH });
    const zk = await stage.open('s1');
    void stage.clients.act(() => codesOf([zk.create('/e', EPHEMERAL)]));
    await stage.until(() => stage.view('s1').outstanding > 0);
    stage.world.network.block('s3', 's1');
    await stage.until(() => stage.view('s2').database.tree.ephemeralCount === 1);
    await stage.until(() => stage.view('s2').database.sessions.size === 0);
    stage.world.network.heal();
    await stage.untilQuorum();
    await expect(stage.open('s1', sessionOf(zk))).rejects.toThrow(SessionExpiredError);
  });
});

it.each([
  [[], 'SESSION_EXPIRED'],
  [[UPGRADING], 'OK'],
])('a leader with the settings %j answers the write of a local session with %s', async (zooCfg, code) => {
  const stage = await Stage.start({ zooCfg });
  stage.ensemble.start('s1', { zooCfg: BOTH });
  await stage.untilQuorum();
  const zk = await stage.open('s1');
  expect(await stage.run(() => codesOf([zk.create('/a')]))).toEqual([code]);
  expect(stage.log.join().includes('set localSessionsEnabled=true on all servers')).toBe(code !== 'OK');
});

const THROTTLE = ['tokens=2', 'fill_time=1000000', 'weight_enabled=true'].map((line) => `connection_throttle_${line}`);

it.each([
  [['sessionsMax=2'], 2],
  [THROTTLE, 6],
  [[...THROTTLE, 'connection_throttle_local_session_weight=2'], 3],
])('the limits %j admit %i local sessions', async (limits, count) => {
  const stage = await Stage.start({ zooCfg: [...BOTH, ...limits] });
  for (let i = 0; i < 8; i++) await codesOf([stage.open('s1')]);
  expect(countsAt(stage, 's1')).toEqual([count, 0]);
});

it('a local session ends when its server restarts', async () => {
  const stage = await Stage.start({ zooCfg: BOTH });
  const session = sessionOf(await stage.open('s1'));
  stage.restart('s1');
  await stage.untilQuorum();
  await expect(stage.open('s1', session)).rejects.toThrow(SessionExpiredError);
});

it('a new local session may miss the latest write, but not after sync', async () => {
  const stage = await Stage.start({ zooCfg: BOTH });
  const writer = await stage.open('s3');
  stage.world.network.block('s3', 's1');
  await stage.run(() => writer.create('/a'));
  const zk = await stage.open('s1');
  expect(await stage.run(() => zk.exists('/a'))).toBeUndefined();
  const synced = stage.clients.act(() => zk.sync('/').then(() => zk.exists('/a')));
  await stage.world.runFor(100);
  stage.world.network.heal();
  expect(await stage.run(() => synced)).toBeDefined();
});

it('a standalone server makes global sessions only', async () => {
  const stage = await Stage.start({ zooCfg: BOTH, voters: 1 });
  await stage.open('s1');
  expect(countsAt(stage, 's1')).toEqual([0, 1]);
});
