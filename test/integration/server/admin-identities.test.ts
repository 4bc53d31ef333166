/** The AdminServer's port trusts the servers' authority. An x509 identity needs the clients' trust store as well. */
// @module-tag long
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { CertificateAuthority, type IssuedCertificate } from 'zookeeper-protocol-ts/tls';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { askOverTls, authority, HOST, ofServer, writeStores } from '../../support/server/tls.fixture.ts';
import { ConfiguredServer } from './configured-servers.fixture.ts';

const subject = 'CN=admin';
const clients = new CertificateAuthority({ name: 'clients' });
const belowClients = new CertificateAuthority({ name: 'team', issuer: clients });
const belowServers = new CertificateAuthority({ name: 'operators', issuer: authority });
const namesake = new CertificateAuthority({ name: 'clients', issuer: authority });
const byServers = authority.issue({ subject });
const byClients = clients.issue({ subject });

/** The statuses of `snapshot` and of `restore`, which fails on its empty file once the caller is admitted. */
async function statuses({ adminAddress }: ZooKeeperServer, caller: IssuedCertificate): Promise<string> {
  const ask = async (line: string) => {
    const text = `${line} HTTP/1.0\r\nAuthorization: x509\r\nContent-Length: 0\r\n\r\n`;
    return (await askOverTls(adminAddress?.port ?? 0, caller, text)).split(' ')[1];
  };
  return `${await ask('GET /commands/snapshot')} ${await ask('POST /commands/restore')}`;
}
const [ADMITTED, REFUSED] = ['200 500', '401 401'];

async function start(trusted: string | undefined, ...settings: string[]): Promise<ConfiguredServer> {
  const server = await ConfiguredServer.alone(
    ...['admin.forceHttps=true', 'admin.needClientAuth=true', `X509AuthenticationProvider.superUser=${subject}`],
    ...['admin.snapshot.enabled=true', 'admin.restore.enabled=true', 'admin.rateLimiterIntervalInMS=0', ...settings],
  );
  const stores = [
    ...writeStores(server.folder, 'ssl.quorum', { ...ofServer, ca: authority.cert + clients.cert }),
    ...(trusted === undefined ? [] : writeStores(server.folder, 'ssl', { ...ofServer, ca: trusted })),
  ];
  appendFileSync(server.zooCfg, stores.join('\n'));
  return server.start();
}

describe.each([
  ['with', ['secureClientPort=0', `secureClientPortAddress=${HOST}`]],
  ['without', []],
])('%s a TLS port for clients', (_, settings) => {
  it.each([
    ["the clients' authority", clients.cert, byClients, ADMITTED],
    ['an intermediate authority below it', clients.cert, belowClients.issue({ subject }), ADMITTED],
    ['a trusted intermediate authority', belowServers.cert, belowServers.issue({ subject }), ADMITTED],
    ['any authority, if it is itself in the store', byServers.cert, byServers, ADMITTED],
    ["the servers' authority", clients.cert, byServers, REFUSED],
    ['the authority above the trusted one', belowServers.cert, byServers, REFUSED],
    ['an authority with the name of the trusted one', clients.cert, namesake.issue({ subject }), REFUSED],
    [
      'a stranger, sent with the trusted one',
      clients.cert,
      { ...byServers, cert: byServers.cert + clients.cert },
      REFUSED,
    ],
  ])('a certificate of %s', async (_, trusted, caller, expected) => {
    expect(await statuses((await start(trusted, ...settings)).running, caller)).toBe(expected);
  });

  it("a renewed trust store counts for the AdminServer's next connection", async () => {
    const { running, folder } = await start(clients.cert, ...settings);
    writeFileSync(join(folder, 'ssl.trustStore.pem'), belowServers.cert);
    await running.reloadCertificates();
    expect(await statuses(running, byClients)).toBe(REFUSED);
  });
});

it('without a trust store for clients, no certificate is an identity', async () => {
  expect(await statuses((await start(undefined)).running, byServers)).toBe(REFUSED);
});

it('in a program, identities come from the option tls', async () => {
  const { dataDir } = await ConfiguredServer.alone();
  await using server = await ZooKeeperServer.start({
    ...{ dataDir, clientPort: 0, clientPortAddress: HOST, x509SuperUser: subject, preallocateBytes: 0 },
    tls: { ...ofServer, ca: clients.cert },
    admin: {
      ...{
        host: HOST,
        port: 0,
        commandUrl: '/commands',
        idleTimeoutMs: 0,
        snapshotEnabled: true,
        restoreEnabled: true,
      },
      tls: { ...ofServer, ca: [authority.cert, clients.cert] },
    },
  });
  expect([await statuses(server, byServers), await statuses(server, byClients)]).toEqual([REFUSED, ADMITTED]);
});
