/** Rarely used settings, from zoo.cfg to their effect. `test/unit/server/zookeeper-3.9.5.test.ts` requires a test for each setting. */
import { createPrivateKey } from 'node:crypto';
import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import net from 'node:net';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { ZooKeeper } from 'zookeeper-client-ts';
import { CertificateAuthority } from 'zookeeper-protocol-ts/tls';
import { parseZooCfg } from 'zookeeper-server-ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { MemoryMachine } from '../../support/server/memory-machine.ts';
import { RawConnection } from '../../support/server/raw-connection.ts';
import { alice, askOverTls, ofServer, writeStores } from '../../support/server/tls.fixture.ts';
import { ConfiguredServer } from './configured-servers.fixture.ts';

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

const start = async (...settings: string[]) => (await ConfiguredServer.alone(...settings)).start();
const set = ({ zooCfg }: ConfiguredServer, ...lines: string[]) => appendFileSync(zooCfg, `${lines.join('\n')}\n`);

function write({ folder }: ConfiguredServer, name: string, contents: string | Buffer): string {
  writeFileSync(join(folder, name), contents);
  return join(folder, name);
}

const filesIn = (folder: string, prefix: string): string[] =>
  readdirSync(join(folder, 'version-2'))
    .filter((name) => name.startsWith(prefix))
    .map((name) => join(folder, 'version-2', name));

describe('storage', () => {
  it.each([
    ['txnLogSizeLimitInKb=1', 'dataLogDir', 'log.'],
    ['snapSizeLimitInKb=1', 'dataDir', 'snapshot.'],
  ] as const)('%s starts another file in %s', async (line, folder, prefix) => {
    const server = await start(line);
    const client = await server.connect();
    for (const path of ['/a', '/b']) await client.create(path, { data: Buffer.alloc(2000) });
    await expect.poll(() => filesIn(server[folder], prefix).length).toBeGreaterThan(1);
  });

  it.each([
    ['digest.enabled=false', 33],
    ['serializeLastProcessedZxid.enabled=false', 21],
  ])('%s omits a section of %i bytes from snapshots', async (line, bytes) => {
    const [usual, shorter] = [await start(), await start(line)];
    const sizeOf = ({ dataDir }: ConfiguredServer) => readFileSync(filesIn(dataDir, 'snapshot.')[0]).length;
    expect(sizeOf(usual) - sizeOf(shorter)).toBe(bytes);
    await shorter.start();
  });

  it('snapshot.trust.empty=true accepts logs that lack their beginning', async () => {
    const server = await start();
    await server.connect();
    await (await (await server.start()).connect()).create('/a');
    await server.stop();
    for (const file of [...filesIn(server.dataDir, 'snapshot.'), ...filesIn(server.dataLogDir, 'log.1')]) rmSync(file);
    await expect(server.start()).rejects.toMatchObject({
      code: 'SNAPSHOT_NEEDED',
      message: expect.stringContaining('start once with snapshot.trust.empty=true'),
    });
    set(server, 'snapshot.trust.empty=true');
    expect(await (await server.start()).names()).toEqual(['a']);
  });
});

it.each([true, false])('clientTcpKeepAlive=%s reaches the listener', async (keepAlive) => {
  const listen = vi.spyOn(net.Server.prototype, 'listen');
  const { port } = (await start(`clientTcpKeepAlive=${keepAlive}`)).running.address;
  const listener = listen.mock.contexts.find((each) => Object((each as net.Server).address()).port === port);
  expect(listener).toHaveProperty('keepAlive', keepAlive);
});

const THROTTLE = [
  ...['connection_throttle_tokens=2', 'connection_throttle_fill_time=2000000000'],
  ...['connection_throttle_weight_enabled=true', 'connection_throttle_global_session_weight=12'],
  ...['connection_throttle_renew_session_weight=3', 'connection_throttle_local_session_weight=8'],
];

it('the throttle weighs new and renewed sessions', () => {
  const text = ['dataDir=/d', 'clientPort=1', 'preAllocSize=0', ...THROTTLE].join('\n');
  const machine = new MemoryMachine(parseZooCfg(text, { file: 'zoo.cfg' }).config);
  const { session } = machine.join();
  const renewals = Array.from({ length: 5 }, () => {
    const client = machine.connect();
    client.openSession(session);
    machine.run();
    return !client.isClosed;
  });
  expect(renewals).toEqual([true, true, true, true, false]);
});

it('a member with most of the weight serves alone, and its throttle weighs local sessions', async () => {
  const server = await ConfiguredServer.alone('localSessionsEnabled=true', ...THROTTLE);
  const [a, b, c, d] = await freePorts(4);
  const list = [`server.1=127.0.0.1:${a}:${b}`, `server.2=127.0.0.1:${c}:${d}`, 'group.1=1:2', 'weight.1=2'];
  write(server, 'myid', '1');
  set(server, `dataDir=${server.folder}`, `dynamicConfigFile=${write(server, 'members', list.join('\n'))}`);
  await server.start();
  for (let i = 0; i < 3; i++) await server.connect();
  await expect(RawConnection.withSession(server.running.address.port)).rejects.toThrow();
});

describe('TLS', () => {
  it('stores may have any name, with their type, and passwords in files', async () => {
    const server = await ConfiguredServer.alone('secureClientPort=0', 'secureClientPortAddress=127.0.0.1');
    const { stores } = JSON.parse(
      readFileSync(new URL('../../../protocol/fixtures/key-stores.json', import.meta.url), 'utf8'),
    );
    const trusted = Buffer.from(stores.find(({ file }: { file: string }) => file === 'trust.jks').base64, 'base64');
    const key = createPrivateKey(ofServer.key).export({
      type: 'pkcs8',
      format: 'pem',
      cipher: 'aes-256-cbc',
      passphrase: 'secret',
    });
    const password = write(server, 'password', 'secret\n');
    set(server, `ssl.keyStore.location=${write(server, 'key', key + ofServer.cert)}`, 'ssl.keyStore.type=PEM');
    set(server, `ssl.trustStore.location=${write(server, 'trust', trusted)}`, 'ssl.trustStore.type=JKS');
    set(server, 'ssl.clientAuth=want', 'ssl.trustStore.password=wrong', `ssl.keyStore.passwordPath=${password}`);
    await expect(server.start()).rejects.toThrow('ssl.trustStore.password');
    set(server, `ssl.trustStore.passwordPath=${password}`);
    expect(await askOverTls((await server.start()).running.secureAddress?.port ?? 0, {}, 'srvr')).toContain('Mode');
  });

  it.each([true, false])('sslQuorumReloadCertFiles=%s decides whether a new certificate is used', async (reloads) => {
    const server = await ConfiguredServer.alone('admin.forceHttps=true', `sslQuorumReloadCertFiles=${reloads}`);
    set(server, ...writeStores(server.folder, 'ssl.quorum', new CertificateAuthority().issue({ subject: 'CN=old' })));
    const { running } = await server.start();
    writeStores(server.folder, 'ssl.quorum', ofServer);
    await running.reloadCertificates();
    const answer = await askOverTls(running.adminAddress?.port ?? 0, alice, 'GET /ready HTTP/1.0\r\n\r\n');
    expect(answer.includes('200 OK')).toBe(reloads);
  });
});

it('members and the super user log in through JAAS sections of any name', async () => {
  const [first, second, third] = await ConfiguredServer.three(
    ...['quorum.auth.enableSasl=true', 'quorum.auth.learnerRequireSasl=true', 'quorum.auth.serverRequireSasl=true'],
    ...['quorum.auth.learner.saslLoginContext=Own', 'quorum.auth.server.saslLoginContext=Own', 'sasl.serverconfig=Own'],
    'SASLAuthenticationProvider.superPassword=secret',
  );
  const jaas =
    'Own { org.apache.zookeeper.server.auth.DigestLoginModule required user_a="b" username="a" password="b"; };';
  vi.stubEnv('SERVER_JVMFLAGS', `-Djava.security.auth.login.config=${write(first, 'jaas', jaas)}`);
  for (const member of [first, second]) await member.start();
  await (await first.connect()).create('/closed', { acl: [{ perms: 31, id: { scheme: 'sasl', id: 'a' } }] });
  await using client = new ZooKeeper({
    ...{ connectString: first.running.connectString, sessionTimeoutMs: 60_000 },
    sasl: { mechanism: 'DIGEST-MD5', username: 'super', password: 'secret' },
  });
  expect((await client.setData('/closed', '')).version).toBe(1);
  set(third, 'quorum.auth.learnerRequireSasl=false', 'quorum.auth.serverRequireSasl=false');
  await third.start();
  await expect.poll(() => first.lines.join()).toContain('is refused: the peer does not authenticate');
});
