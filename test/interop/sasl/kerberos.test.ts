/** Kerberos with a real KDC: each of our halves beside Java's other half, for clients and between servers. */
import { writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect, kerberosProvider } from 'zookeeper-client-ts';
import { whyNoApacheZooKeeper, whyNotWithout } from '../../support/apache/apache-zookeeper.ts';
import { EnsembleOfProcesses, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { KDC_FILES, REALM, startKdc } from './kdc.fixture.ts';
import { leadInTurn, mixedRunners, PROVIDER, QUORUM_STEPS, zkCli } from './peers.fixture.ts';

const beside = (path: string) => fileURLToPath(new URL(path, import.meta.url));
/** It is native code, so `.ci/full` installs it apart from the other packages. */
const KERBEROS = beside('../../../node_modules/.kerberos/node_modules/kerberos');
const missing =
  whyNoApacheZooKeeper() ??
  whyNotWithout('Kerberos', [...KDC_FILES, KERBEROS, '/usr/lib/python3/dist-packages/gssapi']);
if (missing !== undefined) console.warn(`interop/sasl/kerberos is skipped: ${missing}`);

const PRINCIPALS = {
  Client: 'alice',
  Server: 'zookeeper/localhost',
  QuorumServer: 'zkquorum/localhost',
  QuorumLearner: 'learner/localhost',
};

describe.skipIf(missing !== undefined)('a mixed ensemble that requires Kerberos of servers and clients', () => {
  let kdc: Awaited<ReturnType<typeof startKdc>>;
  let ensemble: EnsembleOfProcesses;
  let flags: string[];
  const addressOf = (id: number) => `localhost:${ensemble.member(id).clientPort}`;
  const kerberos = () =>
    ({ mechanism: 'GSSAPI', provider: kerberosProvider(createRequire(import.meta.url)(KERBEROS)) }) as const;

  beforeAll(async () => {
    kdc = await startKdc(Object.values(PRINCIPALS));
    const sections = Object.entries(PRINCIPALS).map(
      ([section, name]) => `${section} { com.sun.security.auth.module.Krb5LoginModule required
        useKeyTab=true keyTab="${kdc.keytab}" storeKey=true useTicketCache=false principal="${name}@${REALM}"; };`,
    );
    await writeFile(join(kdc.folder, 'jaas.conf'), sections.join('\n'));
    flags = [`-Djava.security.auth.login.config=${kdc.folder}/jaas.conf`, `-Djava.security.krb5.conf=${kdc.config}`];
    ensemble = await EnsembleOfProcesses.prepare({
      runners: mixedRunners(flags),
      names: ['localhost', 'localhost', 'localhost'],
      settings: settingsWith(
        'syncLimit=50',
        PROVIDER,
        'sessionRequireClientSASLAuth=true',
        'kerberos.removeRealmFromPrincipal=true',
        `sasl.gssProvider=${beside('gss-provider.js')}`,
        ...QUORUM_STEPS,
      ),
    });
    await leadInTurn(ensemble);
  });

  afterAll(async () => {
    await ensemble?.stop();
    await kdc?.stop();
  });

  it.each([
    { server: 'our', id: 1 },
    { server: "Java's", id: 2 },
  ])('admits our client, with the package kerberos, at $server server', async ({ id }) => {
    await using client = await connect(addressOf(id), { sasl: kerberos() });
    expect(await client.zookeeper.whoAmI()).toContainEqual({ authScheme: 'sasl', user: 'alice' });
    await client.create(`/through-${id}`);
  });

  it("admits Java's client at our server", async () => {
    expect(
      await zkCli(addressOf(1), [...flags, '-Dzookeeper.sasl.client.canonicalize.hostname=false'], 'whoami'),
    ).toContain('sasl: alice');
  });

  it('names a principal that the KDC does not know', async () => {
    await expect(connect(ensemble.member(1).connectString, { sasl: kerberos() })).rejects.toThrow(
      /principal zookeeper\/127\.0\.0\.1: .*not found in Kerberos database/,
    );
  });

  it('rejects a ticket for another service, and DIGEST-MD5', async () => {
    for (const sasl of [
      { ...kerberos(), serverPrincipal: 'zkquorum/_HOST' },
      { mechanism: 'DIGEST-MD5', username: 'alice', password: '' } as const,
    ]) {
      await expect(connect(addressOf(1), { sasl })).rejects.toThrow('the server rejected the credentials');
    }
  });
});
