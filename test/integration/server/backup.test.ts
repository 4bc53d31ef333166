// @module-tag long
/** The AdminServer's commands `snapshot` and `restore`, over real sockets and files. */
// @uncompiled: it spies on the exports of a module.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, chmodSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { connect } from 'node:net';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { CreateMode, OPEN_ACL, READ_ACL } from 'zookeeper-protocol-ts';
import * as realTimers from '../../../server/src/node/time/real-timers.ts';
import { SystemClock } from '../../../server/src/node/time/system-clock.ts';
import { alice, askOverTls, exchange, ofServer, writeStores } from '../../support/server/tls.fixture.ts';
import { ConfiguredServer } from './configured-servers.fixture.ts';

const SUPER = 'digest super:test';
const ENABLED = [
  'admin.snapshot.enabled=true',
  'admin.restore.enabled=true',
  'DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=',
];
const UNLIMITED = [...ENABLED, 'admin.rateLimiterIntervalInMS=0'];

const start = async (...settings: string[]) => (await ConfiguredServer.alone(...settings)).start();

async function call({ adminUrl }: ConfiguredServer, command: string, authorization = SUPER, body?: Uint8Array) {
  const response = await fetch(`${adminUrl}/commands/${command}`, {
    headers: { authorization, connection: 'close' },
    ...(body && { method: 'POST', body: new Uint8Array(body) }),
  });
  const bytes = Buffer.from(await response.arrayBuffer());
  return { bytes, status: response.status, headers: Object.fromEntries(response.headers) };
}

async function backUp(server: ConfiguredServer): Promise<Buffer> {
  const { status, bytes } = await call(server, 'snapshot');
  expect(status).toBe(200);
  return bytes;
}

/** @returns the status, and then the error */
async function restore(server: ConfiguredServer, backup: Uint8Array, authorization = SUPER): Promise<string> {
  const { status, bytes } = await call(server, 'restore', authorization, backup);
  return `${status} ${JSON.parse(`${bytes}`).error}`;
}

const filesOf = ({ dataDir }: ConfiguredServer): string[] => readdirSync(join(dataDir, 'version-2'));
const isReceiving = (server: ConfiguredServer): boolean =>
  filesOf(server).some((name) => name.startsWith('unfinished'));

function beginUpload({ adminUrl }: ConfiguredServer, bytes: Uint8Array) {
  const upload = request(`${adminUrl}/commands/rest`, {
    method: 'POST',
    headers: { authorization: SUPER },
    agent: false,
  });
  const outcome = once(upload, 'response').then(
    ([response]) => (response as IncomingMessage).resume().statusCode,
    () => 'closed',
  );
  // The server may reset an unfinished upload after its answer, when `once` no longer listens.
  upload.on('error', () => undefined).write(bytes);
  return { upload, outcome };
}

describe('a standalone server', () => {
  it.each(['', 'gz', 'snappy'])('restores its backup durably, with the compression %j', async (method) => {
    const server = await start(...UNLIMITED, `snapshot.compression.method=${method}`, 'clientPort=0');
    const before = await server.connect();
    const data = randomBytes(300_000);
    const { stat } = await before.create('/kept', { data, acl: READ_ACL });
    await before.create('/lock', { mode: CreateMode.EPHEMERAL });
    const backup = await backUp(server);
    const discarded = await before.create('/discarded');

    expect(await restore(server, backup)).toBe('200 null');

    const after = await server.connect();
    const kept = await after.getData('/kept');
    expect([kept.data.equals(data), kept.stat, (await after.getACL('/kept')).acl]).toEqual([true, stat, READ_ACL]);
    expect((await after.create('/new')).stat.czxid).toBeGreaterThan(discarded.stat.czxid);
    expect(await (await server.start()).names()).toEqual(['kept', 'new']);
  });

  it('expires the sessions from before a restore', async () => {
    const server = await start(...UNLIMITED);
    const client = await server.connect();
    await restore(server, await backUp(server));
    await expect.poll(() => client.exists('/').catch(({ code }) => code)).toBe('SESSION_EXPIRED');
  });

  it('answers as ZooKeeper 3.9.5 did, and restores its backup', async () => {
    const recording = readFileSync(
      new URL('../../../protocol/fixtures/snapshot-restore.json', import.meta.url),
      'utf8',
    );
    const [anonymous, streamed, , stored, restored] = JSON.parse(recording).exchanges;
    const server = await start(...UNLIMITED);
    await (await server.connect()).create('/a', { data: '1' });
    const replay = async (recorded: typeof stored, authorization = SUPER, body?: Buffer) => {
      const { status, headers, bytes } = await call(server, recorded.request.split('/').at(-1), authorization, body);
      const expected = Object.fromEntries(new Headers(recorded.answerHeaders));
      expect({ status, headers }).toMatchObject({ status: recorded.status, headers: expected });
      if (recorded.answer !== undefined) expect(`${bytes}`).toBe(recorded.answer);
    };
    await replay(anonymous, '');
    await replay(streamed);
    await replay(stored);
    await (await server.connect()).delete('/a');
    await replay(restored, SUPER, Buffer.from(streamed.answerHex, 'hex'));
    expect(await server.names()).toEqual(['a']);
  });

  it('keeps its data and its sessions after a bad or interrupted upload, which does not use up the limit', async () => {
    const server = await start(...ENABLED);
    const backup = await backUp(server);
    const client = await server.connect();
    await client.create('/a');
    for (const bad of [Buffer.alloc(0), Buffer.from('not a snapshot'), backup.subarray(0, -1), backup.with(10, 0)])
      expect(await restore(server, bad)).toMatch(/^500 the uploaded file at byte/);
    const { upload } = beginUpload(server, backup);
    await expect.poll(() => isReceiving(server)).toBe(true);
    expect(await restore(server, backup)).toBe('429 Another snapshot or restore is running');
    upload.destroy();
    await expect.poll(() => server.lines.join()).toContain('aborted');
    expect(isReceiving(server)).toBe(false);
    await client.delete('/a');
    expect(await restore(server, backup)).toBe('200 null');
  });

  it('serves its old data again if it can not write the backup', async () => {
    const server = await start(...UNLIMITED);
    const backup = await backUp(server);
    await (await server.connect()).create('/a');
    // The file's name comes from the clock, unless that is behind.
    const clock = vi.spyOn(SystemClock.prototype, 'wallTime').mockReturnValue(0);
    onTestFinished(() => clock.mockRestore());
    mkdirSync(join(server.dataDir, 'version-2', 'unfinished-snapshot.100000001'));
    expect(await restore(server, backup)).toMatch(/^500 .*unfinished-snapshot/);
    expect(await server.names()).toEqual(['a']);
  });

  it('finishes a restore before it closes', async () => {
    const server = await start(...UNLIMITED);
    const backup = await backUp(server);
    await (await server.connect()).create('/a');
    vi.spyOn(server.lines, 'push').mockImplementation((line) => {
      if (line.includes('replaces all data')) setImmediate(() => void server.running.close());
      return 0;
    });
    await expect(restore(server, backup)).rejects.toThrow();
    expect(await (await server.start()).names()).toEqual([]);
  });

  it('closes a stalled upload, like any request whose body does not end', async () => {
    const server = await start(...UNLIMITED, 'admin.idleTimeout=200');
    expect(await beginUpload(server, Buffer.alloc(1)).outcome).not.toBe(200);
    const socket = connect(server.running.adminAddress?.port ?? 0, '127.0.0.1');
    const trickle = setInterval(() => socket.write('x'), 10);
    await exchange(socket, 'POST /commands/restore HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999\r\n\r\n');
    clearInterval(trickle);
    await expect.poll(() => isReceiving(server)).toBe(false);
  });

  it('has no time limit for a whole upload', async () => {
    const server = await start(...UNLIMITED);
    const backup = await backUp(server);
    const [set, clear] = [vi.spyOn(realTimers, 'setTimeout'), vi.spyOn(realTimers, 'clearTimeout')];
    onTestFinished(() => void vi.restoreAllMocks());
    const { upload, outcome } = beginUpload(server, backup);
    await expect.poll(() => isReceiving(server)).toBe(true);
    const deadline = set.mock.results[set.mock.calls.findIndex(([, ms]) => ms === 30_000)].value;
    expect(clear.mock.calls.some(([timer]) => timer === deadline)).toBe(true);
    upload.end();
    expect(await outcome).toBe(200);
  });

  it.each([
    ['snapshot', 300, ''],
    ['restore', 300_000, ''],
    ['snapshot', 5000, 'admin.rateLimiterIntervalInMS=5000'],
  ])('allows one %s in %i ms with %j', async (command, ms, setting) => {
    const now = vi.spyOn(SystemClock.prototype, 'now').mockReturnValue(0);
    onTestFinished(() => now.mockRestore());
    const server = await start(...ENABLED, setting);
    const body = command === 'restore' ? await backUp(server) : undefined;
    for (const [at, status] of [
      [0, 200],
      [ms - 1, 429],
      [ms, 200],
    ]) {
      now.mockReturnValue(at);
      expect((await call(server, command, SUPER, body)).status).toBe(status);
    }
  });
});

describe('access', () => {
  it('is off by default, for each command by itself', async () => {
    expect((await call(await start(), 'snapshot')).status).toBe(503);
    const server = await start(ENABLED[0], ENABLED[2]);
    expect(await restore(server, await backUp(server))).toMatch(/^503 .*admin.restore.enabled=true/);
    expect((await call(server, 'snap', SUPER, Buffer.alloc(1))).status).toBe(405);
  });

  const bob = (perms: number) => ({ perms, id: { scheme: 'digest', id: 'bob:ikIaKsbtGweaHnb/jKn7OHqbunM=' } });
  const ip = (id: string) => ({ perms: 31, id: { scheme: 'ip', id } });

  const WITHOUT_SUPER = UNLIMITED.filter((line) => !line.includes('superDigest'));

  it.each([ENABLED[2], 'X509AuthenticationProvider.superUser=CN=root', 'superUser=root'])(
    'is refused to the owner of the root, if there is a super user: %s',
    async (setting = '') => {
      const server = await ConfiguredServer.alone(...WITHOUT_SUPER, setting);
      const jaas = join(server.folder, 'jaas');
      writeFileSync(jaas, 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_root="pw"; };');
      vi.stubEnv('SERVER_JVMFLAGS', `-Djava.security.auth.login.config=${jaas}`);
      onTestFinished(() => void vi.unstubAllEnvs());
      await server.start();
      await (await server.connect()).setACL('/', [...READ_ACL, bob(31)]);
      expect((await call(server, 'snap', 'digest bob:pw')).status).toBe(403);
      expect(await restore(server, Buffer.alloc(1), 'digest bob:pw')).toMatch(/^403 .*log in as the super user/);
    },
  );

  it('needs all permissions on a root that is not open, if there is no super user', async () => {
    const backup = await backUp(await start(...UNLIMITED));
    const server = await start(...WITHOUT_SUPER, 'skipACL=yes');
    const client = await server.connect();
    for (const [acl, authorization, status] of [
      [OPEN_ACL, 'digest bob:pw', 403],
      [[...OPEN_ACL, bob(31)], 'digest bob:pw', 403],
      [[...READ_ACL, bob(31)], 'digest bob:pw', 200],
      [[...READ_ACL, bob(31)], 'digest bob:wrong', 403],
      ...[1, 2, 4, 8, 16].map((missing) => [[bob(31 - missing)], 'digest bob:pw', 403] as const),
      [[ip('127.0.0.0/8')], 'ip', 200],
      [[ip('10.0.0.1')], 'ip 10.0.0.1', 403],
      ...['', 'digest', 'digest bob:pw more', 'x509', 'super'].map((header) => [[bob(31)], header, 401] as const),
    ] as const) {
      await client.setACL('/', acl);
      expect((await call(server, 'snap', authorization)).status, authorization).toBe(status);
      if (status !== 200) expect(await restore(server, backup, authorization)).toContain(status);
    }
  });

  it.each([
    [true, 'CN=alice,O=Acme', 200],
    [true, 'CN=other', 403],
    [false, 'CN=alice,O=Acme', 401],
  ])('by x509, with needClientAuth=%s and the super user %s, gives %i', async (needsAuth, user, status) => {
    const settings = [`admin.needClientAuth=${needsAuth}`, `X509AuthenticationProvider.superUser=${user}`];
    const server = await ConfiguredServer.alone(...UNLIMITED, 'admin.forceHttps=true', ...settings);
    appendFileSync(
      server.zooCfg,
      ['ssl.quorum', 'ssl'].flatMap((family) => writeStores(server.folder, family, ofServer)).join('\n'),
    );
    const { adminAddress } = (await server.start()).running;
    const text = 'GET /commands/snap HTTP/1.0\r\nAuthorization: x509\r\n\r\n';
    expect(await askOverTls(adminAddress?.port ?? 0, alice, text)).toContain(`HTTP/1.1 ${status}`);
  });

  it('is in the audit log, between the start and the stop', async () => {
    const server = await start(...UNLIMITED, 'audit.enable=true');
    const backup = await backUp(server);
    await restore(server, backup, 'digest bob:pw');
    await restore(server, backup);
    await server.stop();
    expect(server.lines.filter((line) => line.includes('\t'))).toEqual([
      `user=${userInfo().username}\toperation=serverStart\tresult=success`,
      'user=super\tip=127.0.0.1\toperation=snapshot\tresult=success',
      'user=bob\tip=127.0.0.1\toperation=restore\tresult=failure',
      'user=super\tip=127.0.0.1\toperation=restore\tresult=success',
      `user=${userInfo().username}\toperation=serverStop\tresult=invoked`,
    ]);
  });
});

describe('an ensemble', () => {
  it("audits a write on its client's server, and a deleted ephemeral on each", async () => {
    const members = (await ConfiguredServer.three('audit.enable=true')).slice(0, 2);
    for (const member of members) await member.start();
    const client = await members[0].connect();
    await client.create('/e', { mode: CreateMode.EPHEMERAL });
    await client.close();
    const deletion = 'ephemeralZNodeDeletionOnSessionCloseOrExpire';
    await expect
      .poll(() => members.map(({ lines }) => lines.join().match(/\w+(?=\tznode=)/g)))
      .toEqual([['create', deletion], [deletion]]);
  });

  it('takes the backup from the one member that kept running, also if that member was behind', async () => {
    const members = await ConfiguredServer.three(...UNLIMITED);
    const [first, ...others] = members;
    for (const member of members) await member.start();
    await (await first.connect()).create('/kept');
    const backup = await backUp(first);
    expect(await restore(first, backup)).toMatch(/^409 .*Stop the other members/);
    await Promise.all(others.map((member) => member.connect()));
    await first.stop();
    await (await others[0].connect()).create('/discarded');
    await Promise.all(others.map((member) => member.stop()));
    await first.start();
    expect((await call(first, 'snapshot')).status).toBe(503);

    expect(await restore(first, backup)).toBe('200 null');

    for (const member of others) expect(await (await member.start()).names()).toEqual(['kept']);
    await (await first.connect()).create('/new');
    await Promise.all(members.map((member) => member.stop()));
    for (const member of others) await member.start();
    expect(await others[1].names()).toEqual(['kept', 'new']);
  });

  it('takes the backup also if it had an election without the restored member', async () => {
    const [first, second, third] = await ConfiguredServer.three(...UNLIMITED);
    for (const member of [first, second, third]) await member.start();
    await (await third.connect()).create('/a');
    await (await first.connect()).sync('/a');
    const backup = await backUp(first);
    await Promise.all([first.stop(), second.stop(), third.stop()]);
    await second.start();
    await (await (await third.start()).connect()).create('/b');
    await Promise.all([second.stop(), third.stop()]);
    expect(await restore(await first.start(), backup)).toBe('200 null');
    await second.start();
    expect([await first.names(), await second.names()]).toEqual([['a'], ['a']]);
  });

  it('keeps the members that it has got since the backup, and can change them again', async () => {
    const [first, second] = await ConfiguredServer.three(
      ...UNLIMITED,
      'reconfigEnabled=true',
      'standaloneEnabled=false',
      'skipACL=yes',
      'audit.enable=true',
    );
    chmodSync(second.zooCfg, 0o600);
    for (const member of [first, second]) await member.start();
    const before = await second.connect();
    const backup = await backUp(second);
    const { data, stat: changed } = await before.reconfig({ leaving: ['3'] });
    expect(second.lines.join()).toContain('operation=reconfig\tznode=/zookeeper/config\tresult=success');
    // The stored list is now newer than the one that the process started with.
    await expect.poll(() => readFileSync(second.zooCfg, 'utf8')).toContain(changed.mzxid.toString(16));
    await first.stop();

    await expect.poll(() => restore(second, backup)).toBe('200 null');

    await first.start();
    const after = await second.connect();
    expect(`${(await after.getConfig()).data}`).toBe(`${data}`);
    const { stat } = await after.reconfig({ leaving: ['1'] });
    await expect.poll(() => readFileSync(second.zooCfg, 'utf8')).toContain(stat.mzxid.toString(16));
    expect(statSync(second.zooCfg).mode & 0o777).toBe(0o600);
  });

  it('that is new takes the backup of another one, and keeps its own members', async () => {
    const old = await ConfiguredServer.three(...UNLIMITED, 'reconfigEnabled=true');
    for (const member of old.slice(0, 2)) await member.start();
    const { stat } = await (await old[0].connect()).create('/kept');
    const [first, second] = await ConfiguredServer.three(...UNLIMITED, 'reconfigEnabled=true');
    const [ownLine] = /^server\.1=.*/m.exec(readFileSync(first.zooCfg, 'utf8')) ?? [];

    expect(await restore(await first.start(), await backUp(old[0]))).toBe('200 null');

    const client = await (await second.start()).connect();
    expect((await client.setData('/kept', '')).mzxid).toBeGreaterThan(stat.mzxid);
    expect(`${(await client.getConfig()).data}`).toContain(ownLine);
  });
});
