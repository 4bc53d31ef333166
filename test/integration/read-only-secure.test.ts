/** Read-only mode and local sessions on real sockets, behind TLS and SASL. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { AuthFailedError, connect, NotReadOnlyError, ZooKeeper } from 'zookeeper-client-ts';
import { parseZooCfg, ZooKeeperServer } from 'zookeeper-server-ts';
import { freePorts } from './free-ports.fixture.ts';
import { alice, askOverTls, HOST, ofServer, writeStores } from './tls.fixture.ts';

const PATIENCE = { timeout: 60_000 };
const ignore = () => undefined;

it('a client authenticates on a read-only server, and again when the quorum is back', {
  timeout: 180_000,
}, async () => {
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
      sasl: { mechanism: 'DIGEST-MD5', users: { bob: 'hush' } },
      requiredAuthSchemes: ['sasl'],
      runLog: { info: ignore, warn: ignore, error: ignore },
    });
  await using first = await start('1');
  const port = first.secureAddress?.port ?? 0;
  await expect.poll(() => askOverTls(port, alice, 'isro'), PATIENCE).toBe('ro');
  const connectString = `${HOST}:${port}`;
  const options = { tls: { key: alice.key, cert: alice.cert, ca: alice.ca }, canBeReadOnly: true };
  await using anonymous = new ZooKeeper({ connectString, ...options });
  await expect(anonymous.exists('/')).rejects.toThrow(AuthFailedError);
  await using client = await connect(connectString, {
    ...options,
    sasl: { mechanism: 'DIGEST-MD5', username: 'bob', password: 'hush' },
  });
  expect(await client.getChildren('/')).toEqual(['zookeeper']);
  await expect(client.create('/e')).rejects.toThrow(NotReadOnlyError);

  await using _second = await start('2');
  await expect.poll(() => client.state, PATIENCE).toBe('CONNECTED');
  expect(await client.create('/e', { mode: 'EPHEMERAL' })).toBe('/e');
  await client.close();
});
