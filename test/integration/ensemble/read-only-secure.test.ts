/** Read-only mode and local sessions on real sockets, behind TLS and SASL. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { AuthFailedError, connect, NotReadOnlyError, ZooKeeper } from 'zookeeper-client-ts';
import { parseZooCfg, ZooKeeperServer } from 'zookeeper-server-ts';
import { freePort, freePorts } from '../../support/process/free-ports.fixture.ts';
import { alice, askOverTls, HOST, ofServer, writeStores } from '../../support/server/tls.fixture.ts';

const USERS = { mechanism: 'DIGEST-MD5', users: { bob: 'hush' } } as const;
const BOB = { mechanism: 'DIGEST-MD5', username: 'bob', password: 'hush' } as const;
const ignore = () => undefined;

it('a client authenticates on a read-only server, finds a writable one, and authenticates again when the quorum is back', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'read-only-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const ports = await freePorts(4);
  const lines = [
    ...['initLimit=30', 'syncLimit=30', 'tickTime=2000', 'forceSync=no', 'admin.enableServer=false'],
    ...['secureClientPort=0', `secureClientPortAddress=${HOST}`, ...writeStores(folder, 'ssl', ofServer)],
    ...['localSessionsEnabled=true', 'localSessionsUpgradingEnabled=true'],
    ...[1, 2].map((id) => `server.${id}=${HOST}:${ports.pop()}:${ports.pop()}`),
  ];
  const start = (id: string) =>
    ZooKeeperServer.start({
      ...parseZooCfg([...lines, `dataDir=${join(folder, id)}`].join('\n'), { file: 'zoo.cfg', readMyid: () => id })
        .config,
      readOnlyModeEnabled: true,
      sasl: USERS,
      requiredAuthSchemes: ['sasl'],
      runLog: { info: ignore, warn: ignore, error: ignore },
    });
  await using first = await start('1');
  const port = first.secureAddress?.port ?? 0;
  await expect.poll(() => askOverTls(port, alice, 'isro')).toBe('ro');
  const connectString = `${HOST}:${port}`;
  const options = { tls: { key: alice.key, cert: alice.cert, ca: alice.ca }, canBeReadOnly: true };
  await using anonymous = new ZooKeeper({ connectString, ...options });
  await expect(anonymous.exists('/')).rejects.toThrow(AuthFailedError);
  await using client = await connect(connectString, { ...options, sasl: BOB });
  expect(await client.getChildren('/')).toEqual(['zookeeper']);
  await expect(client.create('/e')).rejects.toThrow(NotReadOnlyError);

  // This client keeps its connection, so only the search with `isro` can move it.
  const clientPort = await freePort();
  await using searcher = await connect(`${connectString},${HOST}:${clientPort}`, { ...options, sasl: BOB });
  expect(searcher.state).toBe('READ_ONLY');
  await using _writable = await ZooKeeperServer.start({
    ...{ dataDir: join(folder, 'alone'), clientPort, clientPortAddress: HOST, sasl: USERS },
    fourLetterWords: new Set(['isro']),
    tls: { key: ofServer.key, cert: ofServer.cert, ca: ofServer.ca },
  });
  await expect.poll(() => searcher.zookeeper.state, { timeout: 400_000 }).toBe('CONNECTED');
  await searcher.close();

  await using _second = await start('2');
  await expect.poll(() => client.state).toBe('CONNECTED');
  expect(await client.create('/e', { mode: 'EPHEMERAL' })).toBe('/e');
  await client.close();
});
