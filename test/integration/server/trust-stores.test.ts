/** Trust stores as Java reads them: two authorities with one name, and no root. Certificates without key ids need OpenSSL's tool. */
// @module-tag long
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import * as net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import * as tls from 'node:tls';
import { afterAll, describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { readClientConfiguration } from 'zookeeper-client-ts/tools';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { parseEnsemble } from '../../../server/src/quorum/membership/ensemble-text.ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { authority, exchange, HOST, ofServer } from '../../support/server/tls.fixture.ts';

const folder = mkdtempSync(join(tmpdir(), 'trust-stores-'));
afterAll(() => rmSync(folder, { recursive: true }));
const read = (name: string): string => readFileSync(join(folder, name), 'utf8');

interface Pair {
  readonly file: string;
  readonly isRoot: boolean;
  readonly key: string;
  readonly cert: string;
}

let count = 0;
const EC = 'ec -pkeyopt ec_paramgen_curve:P-256';
const NO_KEY_IDS = ['authorityKeyIdentifier=none', 'subjectKeyIdentifier=none'];
const CA = 'basicConstraints=critical,CA:TRUE';

/** Without an issuer it signs itself. `cert` is the chain without its root. */
function issue(
  name: string,
  issuer: Pair | undefined,
  extensions: readonly string[],
  { key = EC, flags = '-days 9' } = {},
): Pair {
  const file = `${count++}`;
  const openssl = (words: string) => execFileSync('openssl', words.split(' '), { cwd: folder, stdio: 'pipe' });
  writeFileSync(join(folder, 'extensions'), [...extensions, `subjectAltName=IP:${HOST}`].join('\n'));
  openssl(`req -newkey ${key} -nodes -subj /CN=${name} -keyout ${file}.key -out request`);
  const signer = issuer ? `-CA ${issuer.file}.crt -CAkey ${issuer.file}.key` : `-signkey ${file}.key`;
  openssl(`x509 -req -in request ${signer} -set_serial ${count} ${flags} -extfile extensions -out ${file}.crt`);
  const chain = issuer === undefined || issuer.isRoot ? '' : issuer.cert;
  return { file, key: read(`${file}.key`), cert: read(`${file}.crt`) + chain, isRoot: issuer === undefined };
}

/** Sends the handshake in small pieces, as a network may. */
function ask(port: number, { key, cert }: Pair, maxVersion: tls.SecureVersion = 'TLSv1.3'): Promise<string> {
  const below = net.connect(port, HOST).setNoDelay();
  const writable = async (chunks: AsyncIterable<Buffer>): Promise<void> => {
    for await (const chunk of chunks)
      for (let at = 0; at < chunk.length; at += 100) await setImmediate(below.write(chunk.subarray(at, at + 100)));
  };
  const socket = Duplex.from({ readable: below, writable: Duplex.from(writable) });
  const secure = tls.connect({ socket, host: HOST, key, cert, ca: authority.cert, maxVersion });
  once(below, 'close')
    .finally(() => setImmediate().then(() => secure.destroy()))
    .catch(() => undefined);
  return exchange(secure, 'ruok');
}

const hasOpenSsl3 = /^OpenSSL [3-9]/.test(spawnSync('openssl', ['version'], { encoding: 'utf8' }).stdout ?? '');

describe.skipIf(!hasOpenSsl3).each([EC, 'rsa:2048'])('two authorities with one name and keys of the kind %s', (key) => {
  if (!hasOpenSsl3) return;
  const [old, young, stranger] = [1, 2, 3].map(() => issue('ca', undefined, [CA], { key }));
  const ca = `${old?.cert}${young?.cert}`;
  const start = () => TestingServer.start({ tls: { ...ofServer, ca }, fourLetterWords: new Set(['ruok']) });
  const leaf = (issuer: Pair | undefined, ...extensions: string[]) =>
    issue('app', issuer, [...NO_KEY_IDS, ...extensions]);

  it('both admit their certificates at the first attempt, with or without key ids', async () => {
    await using server = await start();
    for (const issuer of [young, old]) {
      for (const client of [leaf(issuer), issue('app', issuer, []), leaf(issue('team', issuer, [...NO_KEY_IDS, CA]))]) {
        expect([await ask(server.port, client), await ask(server.port, client, 'TLSv1.2')]).toEqual(['imok', 'imok']);
      }
    }
  });

  it('admit nothing that OpenSSL would refuse', async () => {
    const team = (...extensions: string[]) => issue('team', young, [...NO_KEY_IDS, ...extensions]);
    const refused = {
      'a third authority of that name': leaf(stranger),
      'an expired certificate': issue('app', young, NO_KEY_IDS, { flags: '-days 0' }),
      'a certificate for servers': leaf(young, 'extendedKeyUsage=serverAuth'),
      'a key that may not sign': leaf(young, 'keyUsage=keyEncipherment'),
      'an unknown critical extension': leaf(young, '1.2.3.4=critical,ASN1:NULL'),
      'an issuer that is no authority': leaf(team()),
      'an issuer for servers': leaf(team(CA, 'extendedKeyUsage=serverAuth')),
      'too long a path': leaf(issue('deep', team(`${CA},pathlen:0`), [CA])),
      'a name that its issuer excludes': leaf(team(CA, 'nameConstraints=excluded;IP:127.0.0.0/255.0.0.0')),
    };
    for (const [what, client] of Object.entries(refused)) {
      await using server = await start();
      expect([what, await ask(server.port, client), await ask(server.port, client)]).toEqual([what, '', '']);
    }
  });

  it('leave a chain with name constraints to OpenSSL, from the second attempt on', async () => {
    await using server = await start();
    const client = issue('app', issue('team', young, [CA, 'nameConstraints=permitted;IP:127.0.0.0/255.0.0.0']), []);
    expect([await ask(server.port, client), await ask(server.port, client)]).toEqual(['', 'imok']);
  });

  it('join members that have a certificate of either', async () => {
    const ports = await freePorts(4);
    const ensemble = parseEnsemble([1, 2].map((id) => `server.${id}=${HOST}:${ports.pop()}:${ports.pop()}`).join('\n'));
    const member = (serverId: number, { key, cert }: Pair) =>
      ZooKeeperServer.start({
        ...{ serverId, ensemble, dataDir: mkdtempSync(join(folder, 'data')), clientPort: 0, clientPortAddress: HOST },
        quorumTls: { key, cert, ca },
      });
    await using first = await member(1, leaf(old));
    await using _second = await member(2, leaf(young));
    await using client = await connect(first.connectString);
    await client.create('/agreed');
  });
});

describe('the trust store of zkcli and the console', () => {
  const issuing = authority.intermediate('issuing');
  const own = issuing.issue({ subject: 'CN=zk1', hosts: [HOST] });

  it.each([
    ['the issuing authority', true, issuing.cert],
    ["the server's certificate", true, own.cert.replace(issuing.cert, '')],
    ['another authority below the root', false, authority.intermediate('other').cert],
  ])('with only %s accepts the server: %s', async (_, isAccepted, trusted) => {
    await using server = await TestingServer.start({ tls: { key: own.key, cert: own.cert, clientAuth: 'none' } });
    const [store, file] = [join(folder, 'trusted.pem'), join(folder, 'client.properties')];
    writeFileSync(store, trusted);
    writeFileSync(file, `zookeeper.client.secure=true\nzookeeper.ssl.trustStore.location=${store}\n`);
    const options = await readClientConfiguration(file, {}, () => undefined);
    const outcome = await connect(server.connectString, { tls: options.tls }).then((client) => client.close(), String);
    expect(outcome).toEqual(isAccepted ? undefined : expect.stringContaining('does not trust'));
  });
});
