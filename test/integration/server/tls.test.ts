/** The server's TLS on real sockets: docs/operate/tls.md. */

// @module-tag long
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import * as net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import * as tls from 'node:tls';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ZooKeeper } from 'zookeeper-client-ts';
import { CertificateAuthority } from 'zookeeper-protocol-ts/tls';
import { parseZooCfg, ZooKeeperServer } from 'zookeeper-server-ts';
import { ours } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { freePort, freePorts } from '../../support/process/free-ports.fixture.ts';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';
import {
  alice,
  askOverTls,
  authority,
  exchange,
  HOST,
  inDays,
  ofServer,
  writeStores,
} from '../../support/server/tls.fixture.ts';

vi.setConfig({ testTimeout: 60_000 });
const PATIENCE = { timeout: 30_000, interval: 10 };
const stranger = new CertificateAuthority({ name: 'Other CA' }).issue({ subject: 'CN=mallory' });

const root = mkdtempSync(join(tmpdir(), 'server-tls-'));
afterAll(() => rmSync(root, { recursive: true }));

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(root, 'test'));
});

const zooCfg = (lines: readonly string[], own = ofServer): string =>
  [
    ...[
      `dataDir=${mkdtempSync(join(folder, 'data'))}`,
      'forceSync=no',
      'admin.enableServer=false',
      '4lw.commands.whitelist=*',
    ],
    ...[`clientPortAddress=${HOST}`, 'secureClientPort=0', `secureClientPortAddress=${HOST}`],
    ...writeStores(folder, 'ssl', own),
    ...lines,
  ].join('\n');

async function start(lines: readonly string[] = [], { own = ofServer, myid = 1 } = {}) {
  const log: string[] = [];
  const write = (line: string) => void log.push(line);
  const { config } = parseZooCfg(zooCfg(['clientPort=0', ...lines], own), {
    file: 'zoo.cfg',
    readMyid: () => `${myid}`,
  });
  const server = await ZooKeeperServer.start({ ...config, runLog: { info: write, warn: write, error: write } });
  onTestFinished(() => server.close());
  const plain = server.address.port;
  return {
    ...{ server, log, plain, secure: server.secureAddress?.port ?? 0 },
    logs: (text: string | RegExp) => expect.poll(() => log.join('\n'), PATIENCE).toMatch(text),
    counts: (name: string, value: number) =>
      expect.poll(() => ask(plain, 'mntr'), PATIENCE).toContain(`zk_${name}\t${value}\n`),
  };
}

const ask = (port: number, text: string | Uint8Array = 'ruok') => exchange(net.connect(port, HOST), text);

async function open(port: number): Promise<tls.TLSSocket> {
  const socket = tls.connect({ host: HOST, port, ...alice });
  onTestFinished(() => void socket.destroy());
  await once(socket, 'secureConnect');
  return socket.on('error', () => socket.destroy());
}

describe('the secure port', () => {
  const bob = (options: object) => authority.issue({ subject: 'CN=bob', ...options });

  it.each<[string, string[], tls.ConnectionOptions, string | RegExp]>([
    ['no certificate', [], {}, '127.0.0.1 showed no certificate (ssl.clientAuth=need); health checks can use'],
    ['no certificate in TLS 1.2', [], { maxVersion: 'TLSv1.2' }, 'showed no certificate'],
    ['an unknown CA', [], stranger, '"CN=mallory" of 127.0.0.1 is not trusted: its issuer is "CN=Other CA"'],
    ['an unknown CA, with want', ['ssl.clientAuth=want'], stranger, 'is not trusted'],
    ['an expired certificate', [], bob({ notAfter: new Date('2020-06-15') }), /has expired.*Jun 15 .* 2020/],
    ['a future certificate', [], bob({ notBefore: new Date('2090-06-15') }), /not valid yet.*Jun 15 .* 2090/],
    ["a server's certificate", [], bob({ usages: ['serverAuth'] }), 'it needs clientAuth'],
    [
      'a wrong host',
      ['ssl.clientHostnameVerification=true'],
      bob({ hosts: ['a', 'b\n'] }),
      'is for a, b?; expected 127.0.0.1',
    ],
    [
      'another protocol',
      ['ssl.enabledProtocols=TLSv1.2'],
      { ...alice, minVersion: 'TLSv1.3' },
      /TLSv1.3.*accepts TLSv1.2 \(ssl.enabledProtocols/,
    ],
    [
      'a protocol without a listed suite',
      ['ssl.ciphersuites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256'],
      { ...alice, minVersion: 'TLSv1.3' },
      'accepts TLSv1.2',
    ],
    [
      'another suite',
      ['ssl.ciphersuites=TLS_AES_256_GCM_SHA384'],
      { ...alice, ciphers: 'TLS_AES_128_GCM_SHA256' },
      'no cipher suite in common',
    ],
  ])('refuses %s with one line, and serves others', async (_, lines, client, message) => {
    const { secure, log, logs, counts } = await start(lines);
    const before = log.length;
    expect(await askOverTls(secure, client)).toBe('');
    await logs(message);
    expect(log.slice(before)).toHaveLength(1);
    expect(await askOverTls(secure, ofServer)).toBe('imok');
    await counts('auth_failed_count', 1);
  });

  it.each<[string, tls.ConnectionOptions]>([
    ['need', { ...alice, maxVersion: 'TLSv1.2' }],
    ['need', { ...alice, minVersion: 'TLSv1.3' }],
    ['want', {}],
    ['none', stranger],
  ])('admits a client with clientAuth=%s', async (mode, client) => {
    const { secure } = await start([`ssl.clientAuth=${mode}`]);
    expect(await askOverTls(secure, client, 'conf')).toContain(`secureClientPort=${secure}\n`);
  });

  it('trusts an intermediate authority or a single certificate, but not their issuer', async () => {
    const team = authority.intermediate('Team');
    const { secure } = await start([], { own: { ...ofServer, ca: team.cert + stranger.cert } });
    const clients = [
      team.issue({ subject: 'CN=a' }),
      stranger,
      alice,
      team.issue({ subject: 'CN=a', notAfter: inDays(-1) }),
    ];
    expect(await Promise.all(clients.map((client) => askOverTls(secure, client)))).toEqual(['imok', 'imok', '', '']);
  });

  it('explains plain text on it, and TLS on the plain port', async () => {
    const { plain, secure, logs } = await start();
    expect([await ask(secure), await askOverTls(plain, alice)]).toEqual(['', '']);
    await logs('plain text on the TLS port from 127.0.0.1');
    await logs(`TLS on the plain port ${plain}; the TLS port is ${secure}`);
  });

  it('ends a handshake that never finishes, and a silent connection', async () => {
    const { secure, logs } = await start(['nio.sessionlessCnxnTimeout=100']);
    const socket = net.connect(secure, HOST);
    const drip = setInterval(() => socket.write('\0'), 10);
    await exchange(socket, Buffer.from('1603013000', 'hex'));
    clearInterval(drip);
    await logs(/TLS handshake with 127.0.0.1 failed: .* 100 ms/);
    expect(await ask(secure, '')).toBe('');
  });

  it.each(['netty.server.outstandingHandshake.limit', 'maxClientCnxns', 'maxCnxns'])(
    'limits handshakes by %s, and ends them when it stops',
    async (key) => {
      const { server, secure, counts } = await start([`${key}=2`, 'nio.sessionlessCnxnTimeout=600000']);
      const waiting = [ask(secure, ''), ask(secure, '\x16')];
      await counts('outstanding_tls_handshake', 2);
      expect(await askOverTls(secure, alice)).toBe('');
      await counts('tls_handshake_exceeded', 1);
      await server.close();
      await Promise.all(waiting);
    },
  );

  it('waits for the first byte no longer than handshakeDetectionTimeoutMillis', async () => {
    const { secure, logs, counts } = await start(['ssl.handshakeDetectionTimeoutMillis=20']);
    expect(await ask(secure, '')).toBe('');
    await logs('it sent nothing for 20 ms');
    await counts('unsuccessful_handshake', 1);
  });

  it('closes a connection that sends a broken record after the handshake', async () => {
    const { secure, counts } = await start(['nio.sessionlessCnxnTimeout=600000']);
    const upstream = net.connect(secure, HOST);
    const socket = tls.connect({ socket: Duplex.from({ readable: upstream, writable: upstream }), ...alice });
    const ended = exchange(socket, 'ru');
    await counts('num_alive_connections', 2);
    upstream.write(Buffer.from(`1703030020${'00'.repeat(32)}`, 'hex'));
    await counts('num_alive_connections', 1);
    expect(await ended).toBe('');
  });

  it('summarizes repeated refusals', async () => {
    const { secure, log } = await start();
    const refuseSome = () => Promise.all([1, 2].map(() => ask(secure))).then(() => log.join('\n'));
    await expect.poll(refuseSome, { ...PATIENCE, interval: 200 }).toMatch(/plain text .*; \d+ others before it/);
  });

  it('does not count a TCP health check as a failure', async () => {
    const { secure, counts } = await start();
    await once(net.connect(secure, HOST).end().resume(), 'close');
    await counts('outstanding_tls_handshake', 0);
    await counts('auth_failed_count', 0);
  });

  it.each(['TLSv1.2', 'TLSv1.3'] as const)('does not resume a session of %s', async (maxVersion) => {
    const { secure } = await start();
    const first = tls.connect({ host: HOST, port: secure, ...alice, maxVersion });
    let session: Buffer | undefined;
    first.on('session', (offered) => (session = offered));
    expect(await exchange(first, 'ruok')).toBe('imok');
    expect(await askOverTls(secure, { session, maxVersion })).toBe('');
  });
});

it('a unified port serves both kinds of client, and still checks certificates', async () => {
  const { plain } = await start(['client.portUnification=true']);
  expect([await askOverTls(plain, alice), await askOverTls(plain, stranger)]).toEqual(['imok', '']);
  expect(await ask(plain, 'mntr')).toContain('zk_non_mtls_local_conn_count\t1\n');
});

it('the option tls secures clientPort; ACLs name certificates, and the super user passes', async () => {
  await using server = await ZooKeeperServer.start({
    dataDir: folder,
    clientPort: 0,
    clientPortAddress: HOST,
    tls: ofServer,
    x509SuperUser: 'CN=root',
  });
  const as = (subject: string) =>
    new ZooKeeper({ connectString: server.connectString, tls: authority.issue({ subject }) });
  await using owner = as('CN=a\\,b,O=Acme');
  await using other = as('CN=a,O=Acme');
  await using admin = as('CN=root');
  const only = (id: string) => ({ acl: [{ perms: 31, id: { scheme: 'x509', id } }] });
  const data = Buffer.alloc(900_000, 1);
  await owner.create('/mine', { data, ...only('CN=a\\,b,O=Acme') });
  await owner.addAuth('x509', Buffer.alloc(0));
  for (const client of [owner, admin]) expect((await client.getData('/mine')).data.length).toBe(data.length);
  await expect(other.getData('/mine')).rejects.toMatchObject({ code: 'NO_AUTH' });
  await owner.create('/mine/child');
  await other.setData('/mine/child', 'inherits no ACL');
  for (const id of ['O=Acme,CN=a', 'CN=a, O=Acme']) {
    await other.create(`/${id}`, only(id));
    await expect(other.getData(`/${id}`)).rejects.toMatchObject({ code: 'NO_AUTH' });
  }
  await expect(owner.create('/bad', only('alice'))).rejects.toMatchObject({ code: 'INVALID_ACL' });
  expect(await ask(server.address.port, 'srvr')).toBe('');
});

describe('the stores', () => {
  const renewed = authority.issue({ subject: 'CN=renewed', hosts: [HOST] });
  const nameAt = async (port: number) => (await open(port)).getPeerCertificate().subject.CN;

  it.each([
    ['ssl.keyStore.location=/no/such.jks', /ssl.keyStore.*\/no\/such.jks/],
    ['ssl.trustStore.type=JKS', /ssl.trustStore.pem/],
    ['ssl.ciphersuites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256', /ssl.ciphersuites: .* ECDSA key/],
    ['ssl.enabledProtocols=TLSv9', /ssl.enabledProtocols/],
  ])('%s stops the start', async (line, message) => {
    await expect(start([line])).rejects.toMatchObject({ code: 'CONFIG', message: expect.stringMatching(message) });
  });

  it('are loaded before any port opens', async () => {
    const listen = vi.spyOn(net.Server.prototype, 'listen');
    onTestFinished(() => listen.mockRestore());
    const ports = () => listen.mock.calls.filter(([at]) => typeof at === 'number' || Object(at).port !== undefined);
    const admin = ['admin.enableServer=true', 'admin.serverPort=0', `admin.serverAddress=${HOST}`];
    const ofAdmin = [...admin, 'admin.forceHttps=true', 'ssl.quorum.keyStore.location=/no/such.pem'];
    for (const lines of [[...admin, 'ssl.trustStore.location=/no/such.pem'], ofAdmin]) {
      await expect(start(lines)).rejects.toThrow('/no/such.pem');
    }
    expect(ports()).toEqual([]);
    await start(admin);
    expect(ports()).toHaveLength(3);
  });

  it('are reloaded by themselves; a broken one changes nothing, and open connections stay', async () => {
    const { server, secure, logs } = await start(['nio.sessionlessCnxnTimeout=600000']);
    const old = await open(secure);
    writeStores(folder, 'ssl', { ...renewed, key: alice.key });
    await server.reloadCertificates();
    await logs('the previous certificates stay in use');
    expect(await nameAt(secure)).toBe('server');
    writeStores(folder, 'ssl', { ...renewed, ca: stranger.ca });
    await expect.poll(() => askOverTls(secure, stranger), { ...PATIENCE, interval: 100 }).toBe('imok');
    await logs('reloaded the stores; the certificate is valid until');
    expect([await askOverTls(secure, alice), await exchange(old, 'ruok')]).toEqual(['', 'imok']);
  });

  /** Writes the files as Kubernetes does: each is a link through `..data`, which is swapped. @returns the settings */
  function mountSecret({ key, cert, ca }: typeof renewed, family = 'ssl'): string[] {
    const version = mkdtempSync(join(folder, '..version'));
    for (const [name, text] of Object.entries({ 'tls.key': key, 'tls.crt': cert, 'ca.crt': ca })) {
      writeFileSync(join(version, name), text);
      if (!existsSync(join(folder, name))) symlinkSync(join('..data', name), join(folder, name));
    }
    symlinkSync(version, join(folder, '..next'));
    renameSync(join(folder, '..next'), join(folder, '..data'));
    const files = {
      'keyStore.location': 'tls.crt',
      'keyStore.keyLocation': 'tls.key',
      'trustStore.location': 'ca.crt',
    };
    return Object.entries(files).map(([setting, name]) => `${family}.${setting}=${join(folder, name)}`);
  }

  it('may be the three files of a Kubernetes Secret on every port, and follow its renewal', async () => {
    const [quorum, election, metrics] = await freePorts(3);
    const { server, secure } = await start([
      ...['ssl', 'ssl.quorum', 'metricsProvider.ssl'].flatMap((family) => mountSecret(ofServer, family)),
      ...['sslQuorum=true', 'standaloneEnabled=false', 'initLimit=5', 'syncLimit=5'],
      `server.1=${HOST}:${quorum}:${election}`,
      ...['admin.enableServer=true', 'admin.serverPort=0', `admin.serverAddress=${HOST}`, 'admin.forceHttps=true'],
      'metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider',
      ...[`metricsProvider.httpHost=${HOST}`, `metricsProvider.httpsPort=${metrics}`],
    ]);
    const ports = [secure, election, server.adminAddress?.port, metrics];
    const names = () => Promise.all(ports.map((port) => nameAt(port ?? 0)));
    expect(await names()).toEqual(ports.map(() => 'server'));
    mountSecret(renewed);
    await server.reloadCertificates();
    expect(await names()).toEqual(ports.map(() => 'renewed'));
  });

  it.each(['key', 'cert'] as const)('stay in use while only the file of the %s is renewed', async (first) => {
    const { server, secure, logs } = await start(mountSecret(ofServer));
    mountSecret({ ...ofServer, [first]: renewed[first] });
    await server.reloadCertificates();
    await logs(/no certificate for the private key in .*tls.key; the previous certificates stay in use/);
    expect(await nameAt(secure)).toBe('server');
    mountSecret(renewed);
    await server.reloadCertificates();
    expect(await nameAt(secure)).toBe('renewed');
  });

  it.each([
    ['true', 'renewed'],
    ['false', 'server'],
  ])('with client.certReload=%s, the server shows the certificate "%s"', async (value, name) => {
    const { server, secure } = await start([`client.certReload=${value}`]);
    writeStores(folder, 'ssl', renewed);
    await server.reloadCertificates();
    expect(await nameAt(secure)).toBe(name);
  });

  it.each([
    [29, 'expires within 30 days'],
    [6, 'expires within 7 days'],
    [0.5, 'expires within a day'],
    [-1, 'expired on'],
  ])('a certificate with %d days left is reported once', async (days, message) => {
    const { server, log } = await start([], { own: authority.issue({ subject: 'CN=s', notAfter: inDays(days) }) });
    await server.reloadCertificates();
    expect(log.filter((line) => line.includes(message))).toHaveLength(1);
  });
});

describe('HTTPS', () => {
  const get = (path: string) => `GET ${path} HTTP/1.0\r\n\r\n`;
  const admin = () => [
    'admin.enableServer=true',
    'admin.serverPort=0',
    `admin.serverAddress=${HOST}`,
    ...writeStores(folder, 'ssl.quorum', ofServer),
  ];
  const served = async (port: number, path: string) =>
    [await ask(port, get(path)), await askOverTls(port, {}, get(path)), await askOverTls(port, alice, get(path))].map(
      (answer) => answer.includes('200 OK'),
    );

  it.each([
    [['admin.portUnification=true'], [true, true, true]],
    [['admin.forceHttps=true'], [false, true, true]],
    [
      ['admin.forceHttps=true', 'admin.needClientAuth=true'],
      [false, false, true],
    ],
  ])('%j serves plain, anonymous and certified clients: %j', async (lines, expected) => {
    const { server, counts } = await start([...admin(), ...lines]);
    expect(await served(server.adminAddress?.port ?? 0, '/commands/ruok')).toEqual(expected);
    await counts('insecure_admin_count', Number(expected[0]));
  });

  it('the commands list secure connections, and show no password', async () => {
    const { server, secure, log } = await start([...admin(), 'admin.forceHttps=true', 'ssl.keyStore.password=hush']);
    const command = (name: string) => askOverTls(server.adminAddress?.port ?? 0, {}, get(`/commands/${name}`));
    await open(secure);
    await expect
      .poll(() => command('cons'), PATIENCE)
      .toMatch(/Strict-Transport-Security.*"secure_connections".*127.0.0.1/s);
    const answers = await Promise.all(['conf', 'envi', 'sysp', 'icfg'].map(command));
    expect(answers.join()).toContain('ssl.keyStore.password');
    expect([...answers, ...log].join()).not.toContain('hush');
  });

  it('the metrics need a certificate on their HTTPS port', async () => {
    const port = await freePort();
    const { server } = await start([
      'metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider',
      ...[`metricsProvider.httpHost=${HOST}`, 'metricsProvider.httpPort=0', `metricsProvider.httpsPort=${port}`],
      ...writeStores(folder, 'metricsProvider.ssl', ofServer),
    ]);
    expect(await served(port, '/metrics')).toEqual([false, false, true]);
    expect(await ask(server.prometheusAddress?.port ?? 0, get('/metrics'))).toContain('200 OK');
  });
});

it('a member with sslQuorum and one without it both log what is wrong', async () => {
  const [a, b, c, d] = await freePorts(4);
  const members = [`server.1=${HOST}:${a}:${b}`, `server.2=${HOST}:${c}:${d}`];
  const plain = await start(members);
  const secure = await start([...members, 'sslQuorum=true', ...writeStores(folder, 'ssl.quorum', ofServer)], {
    myid: 2,
  });
  await plain.logs('the peer speaks TLS, here sslQuorum is off');
  await secure.logs(/server 1 can't be reached .* sslQuorum or portUnification/);
  await secure.logs('plain text on the TLS port from 127.0.0.1: set sslQuorum there');
});

it("a certificate of the clients' authority opens neither port between servers", async () => {
  const [quorum = 0, election = 0] = await freePorts(2);
  const client = new CertificateAuthority({ name: 'Clients' }).issue({ subject: 'CN=app', hosts: [HOST] });
  const member = [`server.1=${HOST}:${quorum}:${election}`, 'standaloneEnabled=false', 'sslQuorum=true'];
  const { secure, logs, counts } = await start([...member, ...writeStores(folder, 'ssl.quorum', ofServer)], {
    own: { ...ofServer, ca: client.ca },
  });
  expect(await Promise.all([secure, quorum, election].map((port) => askOverTls(port, client)))).toEqual([
    'imok',
    '',
    '',
  ]);
  await logs('"CN=app" of 127.0.0.1 is not trusted');
  await counts('auth_failed_count', 2);
});

it('zkserver runs with only a secure port: it reports its status, survives SIGHUP, and stops cleanly', async () => {
  const [file, output] = [join(folder, 'zoo.cfg'), join(folder, 'output')];
  writeFileSync(file, zooCfg([`secureClientPort=${await freePort()}`]));
  const server = await GuardedProcess.start(ours(file), output);
  onTestFinished(async () => void (await server.end('SIGKILL')));
  const logged = () => expect.poll(() => readFileSync(output, 'utf8'), PATIENCE);
  await logged().toContain('serving on');
  const command = fileURLToPath(new URL('../../../dist/zkserver.js', import.meta.url));
  const { stdout } = await promisify(execFile)(process.execPath, [command, 'status', file]);
  expect(stdout).toContain('Client SSL: true.\nMode: standalone');
  const env = { ...process.env, CLIENT_JVMFLAGS: `-D${writeStores(folder, 'zookeeper.ssl', stranger)[0]}` };
  await expect(promisify(execFile)(process.execPath, [command, 'status', file], { env })).rejects.toThrow();
  await logged().toContain('CN=mallory');
  writeStores(folder, 'ssl', alice);
  server.signal('SIGHUP');
  await logged().toContain('reloaded the stores');
  await server.end('SIGTERM');
  expect(await server.exited).toBe(0);
});
