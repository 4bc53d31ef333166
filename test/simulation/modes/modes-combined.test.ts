/** Read-only mode, local sessions, observer masters, reconfiguration and restore in one ensemble. */
import { describe, expect, it, vi } from 'vitest';
import { CreateMode, CuratorFramework, type ReconfigOptions, RetryNTimes } from 'zookeeper-client-ts';
import { toEpoch } from 'zookeeper-protocol-ts';
import { installBackup, requireRestorable } from '../../../server/src/admin/restore.ts';
import { LOCAL, SESSION_MS, Stage, UPGRADING, WITH_READ_ONLY } from './modes.fixture.ts';

const line = (id: number, role = 'participant'): string => `server.${id}=s${id}:2888:3888:${role};2181`;
const SETTINGS = [
  ...[LOCAL, UPGRADING, 'observerMasterPort=2191'],
  ...['reconfigEnabled=true', 'standaloneEnabled=false', 'skipACL=yes'],
];

/** s3 leads, and s4 observes behind a follower. */
const start = (options = {}) => Stage.start({ program: WITH_READ_ONLY, zooCfg: SETTINGS, observers: 1, ...options });

async function change(stage: Stage, options: ReconfigOptions): Promise<void> {
  const operator = await stage.open('s3');
  await stage.run(() => operator.reconfig(options).finally(() => operator.abandon()));
  await stage.world.runFor(SESSION_MS);
  await stage.untilQuorum();
}

describe('a local session behind an observer master survives, and upgrades', () => {
  it.each<[string, ReconfigOptions, string]>([
    ['its server is promoted', { joining: [line(4)] }, 'follower'],
    ['its server is removed', { leaving: ['4'] }, 'follower'],
    ['the master is removed', { leaving: ['1'] }, 'observer'],
    ['the master is demoted', { joining: [line(1, 'observer')] }, 'observer'],
    ['the leader is removed', { leaving: ['3'] }, 'observer'],
    ['only the master remains', { leaving: ['2', '3'] }, 'observer'],
  ])('if %s', async (_, options, mode) => {
    const stage = await start();
    // Both followers listen by now, so the observer gets its first choice.
    stage.restart('s4');
    await stage.untilQuorum();
    expect(stage.view('s4').ensemble?.master).toBe(1);
    const zk = await stage.open('s4');
    const { sessionId } = zk;
    await change(stage, options);
    const { stat } = await stage.run(() => zk.create('/e', { mode: CreateMode.EPHEMERAL }));
    expect([stat.ephemeralOwner, stage.view('s4').mode]).toEqual([sessionId, mode]);
  });
});

describe('a read-only server', () => {
  it.each([1, 4])('that was removed meanwhile follows again, with its local session: s%i', async (id) => {
    const [stage, home] = [await start(), `s${id}`];
    const zk = await stage.open(home, { canBeReadOnly: true });
    stage.isolate(home);
    await stage.until(() => zk.state === 'CONNECTED_READ_ONLY');
    await expect(stage.run(() => zk.reconfig({ leaving: ['3'] }))).rejects.toMatchObject({ code: 'NOT_READ_ONLY' });
    const operator = await stage.open('s3');
    const { data } = await stage.run(() => operator.reconfig({ leaving: [`${id}`] }));
    stage.world.network.heal();
    await stage.until(() => zk.state === 'CONNECTED');
    expect(`${(await stage.run(() => zk.getConfig())).data}`).toBe(`${data}`);
    expect(stage.view(home).mode).toBe('follower');
  });

  it('does not make a client forget the members for a change that was never committed', async () => {
    const stage = await start({ observers: 0, zooCfg: [...SETTINGS, line(1), line(2), line(3)] });
    const client = await stage.run(async () => {
      const builder = CuratorFramework.builder().connectString('s3').retryPolicy(new RetryNTimes(3, 100));
      const built = builder.canBeReadOnly(true).ports(stage.clients.clientPorts).build();
      built.start();
      await built.blockUntilConnected();
      await built.sync('/');
      return built;
    });
    stage.kill('s1');
    stage.isolate('s3');
    const lost = stage.run(() => client.zookeeper.reconfig({ leaving: ['1', '2'] }));
    await expect(lost).rejects.toMatchObject({ code: 'CONNECTION_LOSS' });
    stage.kill('s2');
    stage.restart('s3');
    await stage.until(() => client.state === 'READ_ONLY');
    expect(`${(await stage.run(() => client.zookeeper.getConfig())).data}`).not.toContain('server.1');

    stage.kill('s3');
    stage.restart('s1', 's2');

    await stage.until(() => client.zookeeper.state === 'CONNECTED');
  });
});

describe('a restore', () => {
  it("on a read-only member reaches all servers, without the members of the backup's ensemble", async () => {
    const [other, stage] = [await start({ voters: 2, observers: 0 }), await start()];
    for (const [each, path] of [
      [other, '/restored'],
      [stage, '/discarded'],
    ] as const) {
      const zk = await each.open('s1');
      await each.run(() => zk.create(path));
    }
    stage.kill('s2', 's3', 's4');
    await stage.untilReadOnly('s1');
    const former = stage.view('s1');
    expect(former.ensemble?.ensemble.version).toBe(other.view('s1').ensemble?.ensemble.version);
    requireRestorable(former);
    stage.kill('s1');
    const process = stage.world.spawn('s1');
    const [disk, done] = [process.disk('version-2'), vi.fn()];
    const ports = { logDisk: disk, snapshotDisk: disk, random: process.random, runLog: process.runLog };

    const restoring = { epoch: toEpoch(9), members: former.ensemble?.ensemble, former: 'replace' as const };
    installBackup(other.view('s1').database, { ...ports, ...restoring, config: former.config }, done);

    await stage.until(() => done.mock.calls.length > 0);
    stage.restart('s1');
    for (const name of ['s2', 's3', 's4']) {
      stage.restart(name);
      await stage.untilQuorum();
      const zk = await stage.open(name);
      expect((await stage.run(() => zk.getChildren('/'))).children.sort()).toEqual(['restored', 'zookeeper']);
      expect(`${(await stage.run(() => zk.getConfig())).data}`).toBe(former.ensemble?.ensemble.text);
    }
    expect(stage.view('s4').ensemble?.master).not.toBe(1);
  });

  it('of the only voter waits until its observers have stopped, because their local sessions would survive', async () => {
    const stage = await start({ voters: 1 });
    expect(() => requireRestorable(stage.view('s1'))).toThrow('Stop the other members');
    stage.kill('s2');
    await stage.world.runFor(SESSION_MS);
    expect(() => requireRestorable(stage.view('s1'))).not.toThrow();
  });
});

describe('the log warns', () => {
  it("of a static list with other voters than the leader's", async () => {
    const stage = await Stage.start({});
    expect(stage.log.join()).not.toContain("the leader's has");
    stage.ensemble.voters = 4;
    stage.restart('s4');
    await stage.untilQuorum();
    expect(stage.log.join()).toContain("this server's list has the voters 1, 2, 3, 4, and the leader's has 1, 2, 3");
  });

  it('of a wildcard host in a list that may change', async () => {
    const stage = await Stage.start({});
    stage.ensemble.start('s1', { zooCfg: [...SETTINGS, 'server.1=0.0.0.0:2888:3888'] });
    await stage.untilQuorum();
    expect(stage.log.join()).toContain("the others can't dial the wildcard address of server 1");
  });
});
