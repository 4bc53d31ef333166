// @module-tag long
/** Rules 4 and 5: who closes a dead session, where, and how often. */

import { EventEmitter, once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { CertificateAuthority } from 'zookeeper-protocol-ts/tls';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { lacksLinux, lacksRoot } from '../../support/crash/needs.fixture.ts';
import { EnsembleOfProcesses, ours, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { startRelayedEnsemble } from '../../support/ensemble/relayed-ensemble.fixture.ts';
import { KEEPER_PROFILES } from '../../support/keeper/keeper-profiles.ts';
import { startKeeperRelay } from '../../support/keeper/keeper-relay.fixture.ts';
import { AS_NOBODY, startMachine, startRelay } from './machine.fixture.ts';

/** A machine whose clients reach the server through a relay. The process `a` runs, and `dead` is its session. */
async function startRelayed() {
  const machine = await startMachine();
  const relay = await startRelay(machine.server.port);
  const hold = (name: string) => machine.hold(name, { hosts: relay.hosts });
  const a = await hold('a');
  const [dead] = machine.server.sessions;
  const visit = (options = {}) => machine.visit(options, relay.hosts);
  return { ...machine, relay, hold, visit, a, dead, tries: () => relay.resumed.filter((id) => id === dead).length };
}

describe.skipIf(lacksLinux())('a dead session', () => {
  it('is closed by one of its neighbours', async () => {
    const { visit, a, tries, signs, holders } = await startRelayed();
    const neighbours = await Promise.all(Array.from({ length: 8 }, () => visit()));
    await a.kill();
    await expect.poll(() => signs().length).toBe(8);
    expect([await holders(), tries(), neighbours.flatMap(({ warnings }) => warnings).length]).toEqual([[], 1, 1]);
  });

  it('is awaited by all who start while one closes it', async () => {
    const { visit, relay, a, tries } = await startRelayed();
    await a.kill();
    relay.onResume = () => sleep(300, 'all');
    const visitors = await Promise.all([visit(), visit(), visit()]);
    expect([visitors.flatMap(({ holders }) => holders), tries()]).toEqual([[], 1]);
  });

  it('gets a second try if its closer dies, which all who start await', async () => {
    const { hold, visit, relay, a, tries, signs } = await startRelayed();
    const b = await hold('b');
    relay.onResume = () => b.kill().then(() => 'nothing');
    await Promise.all([a.kill(), b.exited]);
    relay.onResume = () => sleep(300, 'all');
    const visitors = await Promise.all([visit(), visit(), visit()]);
    expect([visitors.flatMap(({ holders }) => holders), tries(), signs().length]).toEqual([[], 2, 3]);
  });

  it('gets no third try', async () => {
    const { start, visit, relay, a, dead, tries, signs } = await startRelayed();
    await a.kill();
    for (const name of ['b', 'c']) {
      const closer = start(name, { hosts: relay.hosts });
      relay.onResume = (id) => (id === dead ? closer.kill().then(() => 'nothing') : 'all');
      await closer.exited;
    }
    expect([(await visit()).holders, tries(), signs().length]).toEqual([['a'], 2, 1]);
  });

  it('gets a second try if the server does not answer the first', async () => {
    const { visit, relay, a, tries } = await startRelayed();
    await a.kill();
    relay.onResume = () => 'nothing';
    expect((await visit()).holders).toEqual(['a']);
    relay.onResume = () => 'all';
    expect([(await visit()).holders, tries()]).toEqual([[], 2]);
  });

  it('gets its second try from a neighbour that has reconnected during the first', async () => {
    const { visit, relay, a, dead, tries, server, holders } = await startRelayed();
    const { client } = await visit();
    relay.onResume = (id) => (id === dead && tries() === 1 ? 'nothing' : 'all');
    await a.kill();
    await expect.poll(tries).toBe(1);
    await Promise.all([client.waitForState('RECONNECTED'), server.restart()]);
    await expect.poll(holders).toEqual([]);
  });

  it('is left to its timeout if the server answers neither, however many watch or start', async () => {
    const { visit, relay, a, tries, signs } = await startRelayed();
    const neighbours = await Promise.all([visit(), visit(), visit(), visit()]);
    relay.onResume = () => 'nothing';
    await a.kill();
    await expect.poll(() => signs().length).toBe(4);
    expect([(await visit()).holders, tries()]).toEqual([['a'], 2]);
    expect(neighbours.map(({ client }) => internalsOf(client).stateChanges)).toEqual([1, 1, 1, 1]);
  });

  it('holds up no other while its close hangs', async () => {
    const { hold, visit, relay, a, dead, holders } = await startRelayed();
    const b = await hold('b');
    void b.stop('SIGSTOP');
    await visit();
    const second = new EventEmitter();
    relay.onResume = async (id) => {
      // Only the close of the second session lets that of the first go on.
      if (id === dead) await Promise.all([once(second, 'resumed'), b.kill()]);
      else second.emit('resumed');
      return 'all';
    };
    await a.kill();
    await expect.poll(holders).toEqual([]);
    expect(relay.resumed).toHaveLength(2);
  });

  it("is not renewed for its closer's timeout by a close that fails", async () => {
    const { visit, relay, a, holders } = await startRelayed();
    await a.kill();
    relay.onResume = () => 'handshake';
    await visit();
    await expect.poll(holders, { timeout: 60_000, interval: 500 }).toEqual([]);
  });

  it.each([{ connectionTimeoutMs: 1_800 }, { timeoutMs: 1_800 }])('fails no connect with %j', async (options) => {
    const { visit, relay, a } = await startRelayed();
    await a.kill();
    relay.onResume = () => 'nothing';
    expect((await visit(options)).holders).toEqual(['a']);
  });

  it('fails no connect whose server comes late', async () => {
    const { visit, relay, a, server } = await startRelayed();
    await a.kill();
    relay.onResume = () => 'nothing';
    server.pause();
    const [{ holders }] = await Promise.all([visit({ timeoutMs: 5_000 }), sleep(3_200).then(() => server.resume())]);
    expect(holders).toEqual(['a']);
  });

  it('is closed after the outage in which its process died', async () => {
    const { hold, visit, server, holders } = await startMachine();
    const a = await hold('a');
    const { client } = await visit();
    await Promise.all([client.waitForState('SUSPENDED'), server.stop()]);
    await a.kill();
    await sleep(200);
    await server.restart();
    await expect.poll(holders).toEqual([]);
  });

  it("is closed with the neighbour's own TLS and login", async () => {
    const authority = new CertificateAuthority();
    const { hold, visit } = await startMachine({
      tls: authority.issue({ subject: 'CN=zk', hosts: ['127.0.0.1'] }),
      sasl: { mechanism: 'DIGEST-MD5', users: { ann: 'hush-ann', bob: 'hush-bob' } },
      requiredAuthSchemes: ['sasl'],
    });
    const as = (username: string) => ({
      tls: authority.issue({ subject: `CN=${username}` }),
      sasl: { mechanism: 'DIGEST-MD5', username, password: `hush-${username}` } as const,
    });
    await (await hold('a', { options: as('ann') })).kill();
    expect((await visit(as('bob'))).holders).toEqual([]);
  });

  it('is gone for a process whose server lags behind that of the closer', async () => {
    const settings = settingsWith('syncLimit=50', 'localSessionsEnabled=true', 'localSessionsUpgradingEnabled=true');
    const { ensemble, links } = await startRelayedEnsemble({ runners: [ours, ours, ours], settings });
    const { hold, visit } = await startMachine();
    const relay = await startRelay(ensemble.member(3).clientPort);
    const options = { ensembleTracker: false, connectionStateErrorPolicy: 'standard' } as const;
    await (await hold('a', { hosts: relay.hosts, options })).kill();
    await sleep(200);
    links[0].relay.delay(500, ['reply']);
    expect((await visit(options, relay.hosts)).holders).toEqual([]);
    relay.port = ensemble.member(1).clientPort;
    expect((await visit(options, relay.hosts)).holders).toEqual([]);
  });

  it('stays on ClickHouse Keeper, which resumes none, and no other is left there', async () => {
    const { hold, visit, server } = await startMachine();
    await using keeper = await startKeeperRelay(server, KEEPER_PROFILES.newest);
    const options = { connectionStateErrorPolicy: 'standard' } as const;
    await (await hold('a', { hosts: keeper.connectString, options })).kill();
    expect(await visit(options, keeper.connectString)).toMatchObject({ holders: ['a'], warnings: [] });
    await expect.poll(() => server.sessions).toHaveLength(2);
  });
});

describe.skipIf(lacksLinux())('clients meet', () => {
  it('if they name the same servers, in any order and with any chroot', async () => {
    const { hold, visit, server, holders } = await startMachine();
    const [one, other] = [server.connectString, (await startRelay(server.port)).hosts];
    await (await hold('a', { hosts: `${one},${other}` })).kill();
    expect((await visit({}, one)).holders, 'a client with another list').toEqual(['a']);
    await visit({}, `${other},${one}/zookeeper`);
    expect(await holders()).toEqual([]);
  });

  it('by the list of their first connection', async () => {
    const { hold, start, server } = await startMachine();
    await (await hold('a')).kill();
    const retired = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    onTestFinished(() => void retired.close());
    await once(retired, 'listening');
    const program = `let asked = 0;
      const client = await curator.connect({
        getConnectionString: () => (asked++ === 0 ? '127.0.0.1:${(retired.address() as AddressInfo).port}' : hosts),
        setConnectionString() {},
        updateServerListEnabled: () => true,
      }, options);
      console.log('holders: ' + JSON.stringify(await client.getChildren('/holders')));`;
    const restarted = start('b', { program });
    await restarted.prints('holders: ');
    expect([restarted.stdout, server.sessions.length]).toEqual(['holders: []\n', 1]);
  });

  it("also after the ensemble's own list has replaced theirs, in a later session", async () => {
    await using ensemble = await EnsembleOfProcesses.prepare({ runners: [ours, ours, ours] });
    for (const { folder } of ensemble.members) {
      const file = join(folder, 'zoo.cfg');
      const withClients = (line: string, id: string) => `${line};${ensemble.member(Number(id)).connectString}`;
      writeFileSync(file, readFileSync(file, 'utf8').replace(/^server\.(\d).*/gm, withClients));
    }
    await ensemble.startAll();
    const { hold, visit } = await startMachine();
    const hosts = ensemble.member(3).connectString;
    const after = `await client.sync('/');
      client.zookeeper.abandon();
      await client.waitForState('RECONNECTED');
      console.log('at ' + client.zookeeper.connectString);`;
    const holder = await hold('a', { hosts, after });
    expect(holder.stdout).toMatch(/^at \S+,\S+,/);
    await holder.kill();
    expect((await visit({}, hosts)).holders).toEqual([]);
  });

  it('without harm if another ensemble has taken the name', async () => {
    const { visit, relay, a, tries, holders } = await startRelayed();
    await a.kill();
    await using other = await TestingServer.start();
    relay.port = other.port;
    const { client, warnings } = await visit();
    expect([await holders(), tries(), other.sessions, warnings]).toEqual([['a'], 1, [client.sessionId], []]);
    await client.close();
  });
});

describe.skipIf(lacksRoot())('clients of two users', () => {
  it('share a folder, and do not meet', async () => {
    const { hold, visit, folder, holders } = await startMachine();
    await (await hold('a', { before: AS_NOBODY })).kill();
    expect(await visit()).toMatchObject({ holders: ['a'], warnings: [] });
    await hold('b', { before: AS_NOBODY });
    expect([await holders(), readdirSync(folder).length]).toEqual([['b'], 2]);
  });
});
