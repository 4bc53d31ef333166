import { expect, it } from 'vitest';
import { connect, Permission, ZooKeeper } from 'zookeeper-client-ts';
import { createCertificateAuthority, TestingServer } from 'zookeeper-server-ts/testing';

it('a testing server issues certificates that ACLs tell apart, also after a restart', async () => {
  await using server = await TestingServer.start({ tls: true });
  const connectAs = (subject: string) =>
    connect(server.connectString, { tls: server.certificateAuthority.issue({ subject }) });
  await using alice = await connectAs('CN=alice,O=Acme');
  await alice.create('/a', { acl: [{ perms: Permission.READ, id: { scheme: 'x509', id: 'CN=alice,O=Acme' } }] });
  await server.restart();
  await using bob = await connectAs('CN=bob,O=Acme');
  await expect(bob.getData('/a')).rejects.toMatchObject({ code: 'NO_AUTH' });
  await alice.getData('/a');
});

it('it refuses plain text, and missing, foreign and expired certificates', async () => {
  await using server = await TestingServer.start({ tls: true });
  const ca = server.certificateAuthority.cert;
  const other = await createCertificateAuthority('Other');
  for (const [tls, message] of [
    [false, 'does this port want TLS?'],
    [{ ca }, 'this client has no certificate'],
    [{ ...other.issue({ subject: 'CN=a' }), ca }, 'issued by "CN=Other"'],
    [server.certificateAuthority.issue({ subject: 'CN=a', notAfter: new Date('2020-01-02') }), 'expired on 2020-01-02'],
  ] as const) {
    await using zookeeper = new ZooKeeper({ connectString: server.connectString, tls });
    await expect(zookeeper.exists('/')).rejects.toThrow(message);
  }
  expect(server.sessions).toEqual([]);
});

it('it adds its certificate to other TLS options', async () => {
  await using server = await TestingServer.start({ tls: { clientAuth: 'want' } });
  await using client = await connect(`localhost:${server.port}`, { tls: { ca: server.certificateAuthority.cert } });
  expect(server.sessions).toEqual([client.sessionId]);
});

it('it uses a given certificate, and then has no authority', async () => {
  const tls = (await createCertificateAuthority()).issue({ subject: 'CN=zk', notAfter: new Date('2020-01-02') });
  await using server = await TestingServer.start({ tls });
  await expect(connect(server.connectString, { tls })).rejects.toThrow('"CN=zk" expired on 2020-01-02');
  expect(() => server.certificateAuthority).toThrow('tls: true');
});
