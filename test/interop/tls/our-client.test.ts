/** Our client and shell against Apache ZooKeeper with TLS, x509 and SASL together. */
import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect, Permission, ZooKeeper } from 'zookeeper-client-ts';
import { CertificateAuthority } from 'zookeeper-protocol-ts/tls';
import { type ApacheZooKeeper, freePort, startApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { lacksJavaTls, WITH_NETTY } from './netty.fixture.ts';

const SUBJECT = 'CN=alice,O=Acme\\, Inc.';
const MODULE = 'org.apache.zookeeper.server.auth.DigestLoginModule required';
const ZKCLI = fileURLToPath(new URL('../../../dist/zkcli.js', import.meta.url));

describe.skipIf(lacksJavaTls)('with a secured Apache ZooKeeper', () => {
  const authority = new CertificateAuthority();
  const tls = authority.intermediate('Issuing CA').issue({ subject: SUBJECT });
  const sasl = { mechanism: 'DIGEST-MD5', username: 'bob', password: 'right' } as const;
  let folder: string;
  let server: ApacheZooKeeper;
  let secure: string;

  const run = (command: string, words: string[]) => promisify(execFile)(command, words, { cwd: folder });
  async function write(name: string, text: string): Promise<string> {
    await writeFile(join(folder, name), text);
    return join(folder, name);
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'our-client-'));
    const own = authority.issue({ subject: 'CN=zk', hosts: ['localhost'] });
    const port = await freePort();
    secure = `localhost:${port}`;
    const jaas = `Server { ${MODULE} user_bob="right"; };
      Client { ${MODULE} username="bob" password="right"; };
      Wrong { ${MODULE} username="bob" password="hunter2"; };`;
    await write('alice.pem', tls.key + tls.cert);
    server = await startApacheZooKeeper({
      tickTimeMs: 3000,
      jvmFlags: [WITH_NETTY],
      properties: { 'java.security.auth.login.config': await write('jaas.conf', jaas) },
      config: {
        secureClientPort: port,
        secureClientPortAddress: '127.0.0.1',
        serverCnxnFactory: 'org.apache.zookeeper.server.NettyServerCnxnFactory',
        'authProvider.sasl': 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
        'ssl.keyStore.location': await write('zk.pem', own.key + own.cert),
        'ssl.trustStore.location': await write('ca.pem', own.ca),
      },
    });
    // The secure port opens after the plain one.
    await (await connect(secure, { tls, connectionTimeoutMs: 60_000 })).close();
  });

  afterAll(async () => {
    await server?.stop();
    await rm(folder, { recursive: true, force: true });
  });

  it.each([
    { scheme: 'x509', id: SUBJECT },
    { scheme: 'sasl', id: 'bob' },
  ])('only the client with the id passes an ACL of the scheme $scheme', async (id) => {
    await using client = await connect(secure, { tls, sasl });
    await using other = await connect(secure, { tls: authority.issue({ subject: 'CN=other' }) });
    const path = await client.create(`/${id.scheme}`, { data: 'a', acl: [{ perms: Permission.READ, id }] });
    expect(String((await client.getData(path)).data)).toBe('a');
    await expect(other.getData(path)).rejects.toMatchObject({ code: 'NO_AUTH' });
  });

  it.each([
    ['this client has no certificate', { ca: tls.ca }],
    ['issued by "CN=Other"', { ...new CertificateAuthority({ name: 'Other' }).issue({ subject: 'CN=a' }), ca: tls.ca }],
    ['"CN=a" expired on 2020-01-02', authority.issue({ subject: 'CN=a', notAfter: new Date('2020-01-02') })],
    ['lacks the key usage clientAuth', authority.issue({ subject: 'CN=a', usages: ['serverAuth'] })],
    ['ssl.enabledProtocols', { ...tls, minVersion: 'TLSv1.3' as const }],
  ])('a refused client says: %s', async (message, tls) => {
    await expect(connect(secure, { tls })).rejects.toMatchObject({
      code: 'TLS_FAILED',
      message: expect.stringContaining(message),
    });
  });

  it('a client on the wrong port gets a hint', async () => {
    await using plain = new ZooKeeper({ connectString: secure });
    await expect(plain.exists('/')).rejects.toThrow('does this port want TLS?');
    await using encrypted = new ZooKeeper({ connectString: server.connectString, tls });
    await expect(encrypted.exists('/')).rejects.toThrow('is this its plain port');
  });

  async function whoami(section: string, exportFlags: string[] = []) {
    await run('openssl', [
      ...'pkcs12 -export -in alice.pem -out alice.p12 -passout pass:grün'.split(' '),
      ...exportFlags,
    ]);
    const properties = `zookeeper.client.secure=true
      zookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty
      zookeeper.ssl.keyStore.location=alice.p12
      zookeeper.ssl.keyStore.password=grün
      zookeeper.ssl.trustStore.location=ca.pem
      zookeeper.sasl.clientconfig=${section}
      java.security.auth.login.config=jaas.conf`;
    const file = await write('client.properties', properties);
    return run(process.execPath, [ZKCLI, '-server', secure, '-client-configuration', file, 'whoami']);
  }

  it.each([[[]], [['-keypbe', 'NONE', '-certpbe', 'PBE-SHA1-3DES', '-macalg', 'sha512']]])(
    'zkcli has both ids, with a store that OpenSSL exported with %j',
    async (flags) => {
      const { stdout, stderr } = await whoami('Client', flags);
      expect(stdout).toContain(`x509: ${SUBJECT}`);
      expect(stdout).toContain('sasl: bob');
      expect(stderr).toBe('');
    },
  );

  it('zkcli says that SASL failed, without the password', async () => {
    const { code, stderr } = await whoami('Wrong').catch((error) => error);
    expect(code).toBe(1);
    expect(stderr).toContain(`SASL authentication at ${secure} failed`);
    expect(stderr).not.toContain('hunter2');
  });
});
