/** Trust stores as Java reads them: two authorities with one name, and no root. Certificates without key ids need OpenSSL's tool. */
// @module-tag long
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import * as net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import * as tls from 'node:tls';
import { afterAll, describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { readClientConfiguration } from 'zookeeper-shell-ts/tools';
import { parseEnsemble } from '../../../server/src/quorum/membership/ensemble-text.ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { CA, EC, hasOpenSsl3, issue, NO_KEY_IDS, type Pair } from '../../support/server/openssl.fixture.ts';
import { authority, exchange, HOST, ofServer } from '../../support/server/tls.fixture.ts';

const folder = mkdtempSync(join(tmpdir(), 'trust-stores-'));
afterAll(() => rmSync(folder, { recursive: true }));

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

  it('refuse a third authority of that name, and a certificate for servers', async () => {
    await using server = await start();
    for (const client of [leaf(stranger), leaf(young, 'nsCertType=server')])
      expect([await ask(server.port, client), await ask(server.port, client)]).toEqual(['', '']);
  });

  it('admit a chain with name constraints at the first attempt', async () => {
    await using server = await start();
    const client = issue('app', issue('team', young, [CA, 'nameConstraints=permitted;IP:127.0.0.0/255.0.0.0']), []);
    expect(await ask(server.port, client)).toBe('imok');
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
