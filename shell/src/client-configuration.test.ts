import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { toPropertyValue } from 'zookeeper-protocol-ts/internal';
import { CertificateAuthority } from 'zookeeper-protocol-ts/tls';
import { configure } from './client-configuration.ts';
import { ClientProperties } from './client-properties.ts';

const folder = mkdtempSync(join(tmpdir(), 'zkcli-'));
afterAll(() => rmSync(folder, { recursive: true }));

function write(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

/** @returns the file's path as a properties file has it */
const pathTo = (name: string, text: string): string => toPropertyValue(write(name, text));

async function read(lines: readonly string[], CLIENT_JVMFLAGS = '') {
  const warnings: string[] = [];
  const properties = new ClientProperties(write('client.properties', lines.join('\n')), { CLIENT_JVMFLAGS });
  const defaults = { connectString: 'zk', timeoutMs: 1, canBeReadOnly: false, waitsForConnection: false };
  return { ...(await configure(defaults, properties, (line) => warnings.push(line))), warnings };
}

const SECURE = 'zookeeper.client.secure=true';
const sections = `Client { a.DigestLoginModule required username="bob" password="hunter2"; };
  Kerberos { a.Krb5LoginModule required; };`;
const JAAS = `java.security.auth.login.config=${pathTo('jaas.conf', sections)}`;
const PROVIDER = `zookeeper.sasl.gssProvider=${pathTo('gss.mjs', 'export default { initiate() {} };')}`;
const KERBEROS = [JAAS, PROVIDER, 'zookeeper.sasl.clientconfig=Kerberos'];

it('the file adds to the JVM flags, and wins over them', async () => {
  const { key, cert, ca } = new CertificateAuthority().issue({ subject: 'CN=a' });
  const options = await read(
    [
      SECURE,
      `zookeeper.ssl.keyStore.location=${pathTo('key.pem', key + cert)}`,
      `zookeeper.ssl.trustStore.location=${pathTo('ca.pem', ca)}`,
      'zookeeper.ssl.enabledProtocols=TLSv1.3',
      'zookeeper.ssl.ciphersuites=TLS_AES_128_GCM_SHA256',
      'jute.maxbuffer=4096',
    ],
    `-Dzookeeper.client.secure=false -Djava.security.auth.login.config=${join(folder, 'jaas.conf')} -Dzookeeper.ssl.quorum.clientAuth=need`,
  );
  expect(options).toMatchObject({
    tls: { key, cert, ca: [ca], minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' },
    sasl: { mechanism: 'DIGEST-MD5', username: 'bob', password: 'hunter2' },
    frameBytesMax: 4096,
    warnings: [],
  });
  expect(options.tls).not.toHaveProperty('checkServerIdentity');
});

it('hostnameVerification=false leaves the check of the chain on', async () => {
  const { tls } = await read([SECURE, 'zookeeper.ssl.hostnameVerification=false']);
  expect(Object.keys(tls ?? {})).toEqual(['checkServerIdentity', 'secureContext']);
});

it('Kerberos gets its provider from a module, and the principal from the properties', async () => {
  const { sasl } = await read([...KERBEROS, 'zookeeper.server.realm=R']);
  expect(sasl).toMatchObject({ mechanism: 'GSSAPI', serverPrincipal: 'zookeeper/_HOST@R' });
});

it('zookeeper.sasl.client=false turns SASL off', async () => {
  expect((await read([JAAS, 'zookeeper.sasl.client=false'])).sasl).toBeUndefined();
});

it.each([
  ['SASL not used: no section Other in ', [JAAS, 'zookeeper.sasl.clientconfig=Other']],
  [
    ':2: zookeeper.ssl.keyStore.passwordPath: a single backslash is an escape, as in Java, so the file C:zk\\u0009ls is used',
    [SECURE, 'zookeeper.ssl.keyStore.passwordPath=C:\\zk\\tls', 'zookeeper.ssl.keyStore.password=a\\b'],
  ],
  ['TLS not used', ['zookeeper.ssl.trustStore.location=ca.pem']],
  [':1: zookeeper.request.timeout has no effect', ['zookeeper.request.timeout=1']],
  [':1: this line has no effect', ['hunter2']],
])('a warning says: %s', async (warning, lines) => {
  expect((await read(lines)).warnings).toEqual([expect.stringContaining(warning)]);
});

it.each([
  [':1: zookeeper.client.secure must be true or false', ['zookeeper.client.secure=yes']],
  ['did you mean zookeeper.client.secure?', ['client.secure=true']],
  ['did you mean zookeeper.ssl.keyStore.password?', [SECURE, 'zookeeper.ssl.keystore.password=hunter2']],
  [':2: zookeeper.ssl.ocsp is not supported', [SECURE, 'zookeeper.ssl.ocsp=true']],
  ['ssl.crl is not supported', [SECURE, 'zookeeper.ssl.crl=true']],
  ['ssl.allowReverseDnsLookup is not supported', [SECURE, 'zookeeper.ssl.allowReverseDnsLookup=true']],
  ['canonicalize.hostname is not supported', [...KERBEROS, 'zookeeper.sasl.client.canonicalize.hostname=true']],
  ['zookeeper.sasl.unknown is not supported', ['zookeeper.sasl.unknown=1']],
  ['context.supplier.class is not supported', [SECURE, 'zookeeper.ssl.context.supplier.class=A']],
  ['zookeeper.ssl.protocol must include', [SECURE, 'zookeeper.ssl.protocol=TLSv1']],
  ['gssProvider must name a module', [JAAS, 'zookeeper.sasl.clientconfig=Kerberos']],
  ['forbids DIGEST-MD5', [JAAS, 'zookeeper.fips-mode=true']],
  [':1: \\u', ['a=C:\\users']],
])('a refusal says: %s', async (message, lines) => {
  await expect(read(lines)).rejects.toThrow(message);
  await expect(read(lines)).rejects.not.toThrow('hunter2');
});
