/** The client's TLS, against a TLS proxy of Node's in front of a plain server: the proxy can show any certificate and send alerts. */
// @module-tag long
import { once } from 'node:events';
import { type AddressInfo, createServer as createTcpServer, connect as dial, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { createServer, type TlsOptions } from 'node:tls';
import { inspect } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type ClientTls, CuratorFramework, connect, RetryNTimes, TlsError, ZooKeeper } from 'zookeeper-client-ts';
import { systemPorts } from 'zookeeper-client-ts/internal';
import { CertificateAuthority, type CertificateOptions } from 'zookeeper-protocol-ts/tls';
import { TestingServer } from 'zookeeper-server-ts/testing';

const authority = new CertificateAuthority();
const tls = authority.issue({ subject: 'CN=app' });
const forServer = (options: Partial<CertificateOptions> = {}, issuer = authority) => ({
  ...issuer.issue({ subject: 'CN=zk', hosts: ['127.0.0.1'], ...options }),
  ca: authority.cert,
});
const expired = forServer({ notAfter: new Date('2020-01-02') });

let server: TestingServer;
beforeAll(async () => {
  server = await TestingServer.start();
});
afterAll(() => server.close());

async function startProxy(options: TlsOptions = forServer()) {
  const sockets: Socket[] = [];
  const clients: unknown[] = [];
  const listener = createServer({ requestCert: true, ...options }, (socket) => {
    clients.push(socket.getPeerCertificate().subject?.CN);
    pipeline(socket, dial(server.port, '127.0.0.1'), socket, () => undefined);
  }).on('connection', (socket: Socket) => sockets.push(socket));
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const { port } = listener.address() as AddressInfo;
  const drop = () => {
    for (const socket of sockets) socket.destroy();
  };
  const close = () => {
    listener.close();
    drop();
  };
  return { port, address: `127.0.0.1:${port}`, listener, sockets, clients, drop, [Symbol.dispose]: close };
}

function recordWarnings() {
  const lines: string[] = [];
  const record = (line: string) => void lines.push(line);
  return { lines, logger: { debug: () => undefined, info: () => undefined, warn: record, error: record } };
}

it.each(['TLSv1.2', 'TLSv1.3'] as const)(
  'a client moves a megabyte over %s and closes its session',
  async (maxVersion) => {
    using proxy = await startProxy({ ...forServer({}, authority.intermediate('Issuing CA')), maxVersion });
    await using client = await connect(proxy.address, { tls });
    const data = Buffer.alloc(1_000_000, maxVersion);
    expect(data.equals((await client.getData(await client.create(`/${maxVersion}`, { data }))).data)).toBe(true);
    const { sessionId } = client;
    await client.close();
    expect(server.sessions).not.toContain(sessionId);
  },
);

it('the certificate must have the name in the connect string, not its address', async () => {
  using named = await startProxy(forServer({ hosts: ['zk.test'] }));
  using numbered = await startProxy();
  const system = systemPorts();
  const resolve = (_: string, done: (found: string[]) => void) => void setImmediate(done, ['127.0.0.1']);
  const options = { tls, ports: { ...system, transport: { ...system.transport, resolve } } };
  await using _client = await connect(`zk.test:${named.port}`, options);
  await expect(connect(`zk.test:${numbered.port}`, options)).rejects.toThrow('expected zk.test');
  await using _other = await connect(named.address, { tls: { ...tls, servername: 'zk.test' } });
});

const foreign = forServer({}, new CertificateAuthority({ name: 'Other' }));

it.each<[string, TlsOptions, ClientTls]>([
  ['"CN=zk" expired on 2020-01-02', expired, tls],
  ['"CN=zk" is not valid before 2999-01-02', forServer({ notBefore: new Date('2999-01-02') }), tls],
  ['is for DNS:a, DNS:b; expected 127.0.0.1', forServer({ hosts: ['a', 'b'] }), tls],
  ['issued by "CN=Other", which this client does not trust', foreign, tls],
  ['does not trust', foreign, { ...tls, checkServerIdentity: () => undefined }],
  ['"CN=Test CA", which this client does not trust', forServer(), true],
  ['key usage serverAuth', forServer({ usages: ['clientAuth'] }), tls],
  ['this client has no certificate', forServer(), { ca: tls.ca }],
  ['this client has no certificate', { ...forServer(), maxVersion: 'TLSv1.2' }, { ca: tls.ca }],
  ['offers TLSv1.3; see', { ...forServer(), maxVersion: 'TLSv1.2' }, { ...tls, minVersion: 'TLSv1.3' }],
])('connect rejects with a TlsError: %s', async (message, serverOptions, tls) => {
  using proxy = await startProxy(serverOptions);
  const error = await connect(proxy.address, { tls }).catch((error) => error);
  expect(error.message).toContain(message);
  expect(error).toBeInstanceOf(TlsError);
});

it('a server that closes without a reason causes a ConnectionLossError with a hint', async () => {
  using proxy = await startProxy();
  const outdated = authority.issue({ subject: 'CN=app', notAfter: new Date('2020-01-02') });
  for (const [connectString, option, hint] of [
    [server.connectString, tls, 'is this its plain port'],
    [proxy.address, false, 'does this port want TLS?'],
    [proxy.address, outdated, '"CN=app" expired on 2020-01-02'],
  ] as const) {
    await using zookeeper = new ZooKeeper({ connectString, tls: option });
    await expect(zookeeper.exists('/')).rejects.toMatchObject({
      code: 'CONNECTION_LOSS',
      message: expect.stringContaining(hint),
    });
  }
});

it('a handshake that never ends is given up, and its socket is closed', async () => {
  let closed = 0;
  const silent = createTcpServer((socket) =>
    socket
      .resume()
      .on('error', () => undefined)
      .on('close', () => closed++),
  );
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  const connectString = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  await using zookeeper = new ZooKeeper({ connectString, tls, connectionTimeoutMs: 100 });
  await expect(zookeeper.exists('/')).rejects.toThrow('no connection in time');
  await expect.poll(() => closed).toBeGreaterThan(0);
  silent.close();
});

it('one server with a bad certificate is logged once, and the client uses another', async () => {
  using bad = await startProxy(expired);
  using good = await startProxy();
  const { lines, logger } = recordWarnings();
  await using client = await connect(`${bad.address},${good.address}`, { tls, logger });
  if (bad.sockets.length === 0) good.drop();
  await client.getChildren('/');
  expect(lines.filter((line) => line.includes('expired on'))).toHaveLength(1);
});

it('ZooKeeper emits tlsFailure with the server and the error', async () => {
  using proxy = await startProxy(expired);
  await using zookeeper = new ZooKeeper({ connectString: proxy.address, tls });
  const failure = await new Promise((resolve) => zookeeper.on('tlsFailure', (...args) => resolve(args)));
  expect(failure).toEqual([proxy.address, expect.any(TlsError)]);
});

it('a running client reports a bad certificate once per outage, and recovers after its renewal', async () => {
  using proxy = await startProxy();
  const builder = CuratorFramework.builder().connectString(proxy.address).retryPolicy(new RetryNTimes(1, 1));
  await using client = builder.sessionTimeoutMs(1000).tls(tls).build().start();
  const errors: unknown[] = [];
  client.on('error', (error) => void errors.push(error));
  for (const outages of [1, 2]) {
    await client.blockUntilConnected();
    proxy.listener.setSecureContext(expired);
    proxy.drop();
    const attempts = proxy.sockets.length + 6;
    await expect
      .poll(() => client.state === 'LOST' && errors.length >= outages && proxy.sockets.length > attempts)
      .toBe(true);
    expect(errors).toEqual(Array(outages).fill(expect.any(TlsError)));
    proxy.listener.setSecureContext(forServer());
  }
});

it('a function supplies the options of each connection, and may fail for a while', async () => {
  using proxy = await startProxy();
  let read = () => tls;
  await using client = await connect(proxy.address, { tls: () => read(), sessionTimeoutMs: 2000 });
  const reported = new Promise((resolve) => client.on('error', resolve));
  read = () => ({ ...tls, key: expired.key });
  proxy.drop();
  expect(String(await reported)).toContain('the key does not belong');
  read = () => authority.issue({ subject: 'CN=renewed' });
  await client.blockUntilConnected();
  expect(proxy.clients.at(-1)).toBe('renewed');
});

it('a client with TLS does not ask for the plain ports of the ensemble', async () => {
  using proxy = await startProxy();
  await using client = await connect(proxy.address, { tls });
  await client.sync('/');
  const watches = async () => (await dial(server.port, '127.0.0.1').end('wchc').toArray()).join('');
  expect(await watches()).not.toContain('/zookeeper/config');
  await using _plain = await connect(server.connectString);
  await expect.poll(watches).toContain('/zookeeper/config');
});

it.each([
  ['tls: not an object', 'true'],
  ['tls: not an object', null],
  ['tls.ca: not PEM', { ca: 'ca.pem' }],
  ['tls.ca: not PEM', { ca: '' }],
  ['tls.key: not PEM', { ...tls, key: 'hunter2' }],
  ['cert and key are needed together', { cert: tls.cert }],
  ['tls.passphrase: not a string', { ...tls, passphrase: ['hunter2'] }],
  ['tls.rejectUnauthorized: not a boolean', { rejectUnauthorized: 'false' }],
])('wrong options are refused without their values: %s', async (message, tls) => {
  const error = await connect(server.connectString, { tls: tls as never }).catch((error) => error);
  expect(error).toMatchObject({ code: 'INVALID_ARGUMENT', message: expect.stringContaining(message) });
  expect(inspect(error)).not.toMatch(/hunter2|PRIVATE KEY/);
});

it('a custom transport is refused, because it would send plain text', () => {
  const ports = { ...systemPorts(), transport: { connect: () => expect.unreachable() } };
  expect(() => new ZooKeeper({ connectString: server.connectString, tls, ports })).toThrow('ports.transport');
});
