/** The guards of a server on real sockets and files: watch limits as a client sees them, secrets, file modes. */

import { once } from 'node:events';
import { chmodSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { get as httpGet, IncomingMessage } from 'node:http';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { connect, EventType, type WatchedEvent, ZooKeeper } from 'zookeeper-client-ts';
import { parseZooCfg, ZooKeeperServer, type ZooKeeperServerOptions } from 'zookeeper-server-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { mayRun } from '../../../server/src/node/http/command-access.ts';
import { WATCHED_PATH_BYTES } from '../../../server/src/watch/watch-table.ts';
import { RawConnection } from '../../support/server/raw-connection.ts';

let folder: string;
let lines: string[];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'guards-'));
  lines = [];
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

function start(options: Partial<ZooKeeperServerOptions> = {}): Promise<ZooKeeperServer> {
  const log = (line: string): void => void lines.push(line);
  const runLog = { info: log, warn: log, error: log };
  return ZooKeeperServer.start({
    ...options,
    dataDir: join(folder, 'data'),
    clientPort: 0,
    clientPortAddress: '127.0.0.1',
    runLog,
  });
}

describe('a watch above the limit', () => {
  const ONE_WATCH = WATCHED_PATH_BYTES + 2;

  it('rejects the call with the name of the limit', async () => {
    await using server = await TestingServer.start({ connectionWatchBytesMax: ONE_WATCH });
    await using client = await connect(server.connectString);
    const watcher = (): void => undefined;
    await client.checkExists('/a', { watcher });
    const refusal = { code: 'QUOTA_EXCEEDED', path: '/b', message: expect.stringContaining('connectionWatchBytesMax') };
    await expect(client.checkExists('/b', { watcher })).rejects.toMatchObject(refusal);
  });

  it('is reported to its watcher after a move to a server with less room, and the others go on', async () => {
    await using first = await start();
    await using zk = new ZooKeeper({ connectString: first.connectString, sessionTimeoutMs: 40_000 });
    const events: string[] = [];
    const watcher = ({ type, path }: WatchedEvent): void =>
      void (type !== EventType.None && events.push(`${type} ${path}`));
    for (const path of ['/a', '/b', '/c']) await zk.addWatch(path, watcher, { recursive: path === '/c' });
    await first.close();
    await using second = await start({ connectionWatchBytesMax: ONE_WATCH });
    zk.updateServerList(second.connectString);
    const removed = ['/b', '/c'].map((path) => `${EventType.PersistentWatchRemoved} ${path}`);
    await expect.poll(() => events).toEqual(removed);
    await zk.create('/a');
    expect(events).toEqual([...removed, `${EventType.NodeCreated} /a`]);
    await zk.close();
  });
});

describe('the AdminServer', () => {
  const configOf = (...settings: string[]) =>
    parseZooCfg(
      ['dataDir=x', 'clientPort=0', 'admin.serverPort=0', '4lw.commands.whitelist=*', ...settings].join('\n'),
      {
        file: 'zoo.cfg',
        properties: new Map([['zookeeper.ssl.trustStore.password', 'hush']]),
      },
    );

  it('shows no secret in any command, and neither do the words and the log', async () => {
    const secrets = ['ssl.keyStore.password=hush', 'DigestAuthenticationProvider.superDigest=super:hush'];
    const { config, warnings } = configOf('admin.serverAddress=127.0.0.1', ...secrets);
    await using server = await start(config);
    const get = async (path = '/commands') =>
      (await fetch(`http://127.0.0.1:${server.adminAddress?.port}${path}`)).text();
    let shown = [...warnings, ...lines].join('\n');
    for (const [, path] of (await get()).matchAll(/href="(.*?)"/g)) shown += await get(path);
    for (const word of ['envi', 'conf']) {
      const connection = await RawConnection.open(server.address.port, { framed: false });
      connection.write(Buffer.from(word));
      await connection.closed;
      shown += connection.text;
    }
    expect(shown).toContain('ssl.keyStore.password=********');
    expect(shown).not.toMatch(/hush|open to other machines/);
  });

  /** The commands that answer a caller with these headers. Those for backups have a login of their own. */
  async function answered({ adminAddress }: ZooKeeperServer, headers: Record<string, string>): Promise<string[]> {
    const ask = async (path: string): Promise<IncomingMessage> =>
      (await once(httpGet({ host: '127.0.0.1', port: adminAddress?.port, path, headers }), 'response'))[0];
    expect((await ask('/ready')).resume().statusCode).toBe(200);
    const names: string[] = [];
    for (const [, name = ''] of (await text(await ask('/commands'))).matchAll(/href="\/commands\/(.*?)"/g))
      if ((await ask(`/commands/${name}`)).resume().statusCode === 200) names.push(name);
    return names;
  }

  const STRANGERS: Record<string, string>[] = [
    { host: 'page.example:8080' },
    { host: '127.0.0.1.page.example' },
    { origin: 'http://page.example' },
    { origin: 'null' },
    { 'sec-fetch-site': 'cross-site' },
    { 'x-forwarded-for': '192.0.2.2' },
  ];

  it('gives foreign pages and proxies only probes and counts, and a local caller all', async () => {
    await using server = await start(configOf().config);
    const harmless = ['dirs', 'is_read_only', 'last_snapshot', 'monitor', 'ruok', 'server_stats', 'watch_summary'];
    for (const headers of STRANGERS) expect(await answered(server, headers)).toEqual(harmless);
    for (const host of ['localhost:8080', '127.0.0.1', '[::1]:80', hostname()])
      expect(await answered(server, { host })).toContain('dump');
    expect(lines.join()).not.toContain('open to other machines');
  });

  it('gives another machine only probes and counts, whatever host it names', () => {
    const from = (remoteAddress: string) =>
      Object.assign(new IncomingMessage(Object({ remoteAddress, localAddress: '::ffff:192.0.2.1' })), {
        headers: { host: 'localhost' },
      });
    const admin = configOf().config.admin ?? expect.unreachable();
    expect(['dump', 'ruok'].map((name) => mayRun(name, from('::ffff:192.0.2.2'), admin))).toEqual([false, true]);
    expect(mayRun('dump', from('::ffff:192.0.2.1'), admin)).toBe(true);
  });

  it.each(['127.0.0.1', 'localhost'])('on admin.serverAddress=%s serves a proxy, but no foreign page', (host) => {
    const admin = configOf(`admin.serverAddress=${host}`).config.admin ?? expect.unreachable();
    const socket = Object({ remoteAddress: '127.0.0.1', localAddress: '127.0.0.1' });
    const mayDump = (headers: object) => mayRun('dump', Object.assign(new IncomingMessage(socket), { headers }), admin);
    const proxy = { 'x-forwarded-for': '192.0.2.2' };
    expect(STRANGERS.filter(mayDump)).toEqual([proxy]);
    // After DNS rebinding, a page can send a proxy's header itself.
    expect(mayDump({ ...proxy, host: 'page.example:8080' })).toBe(false);
  });

  it('gives everybody all, and warns at the start, if admin.serverAddress opens it', async () => {
    await using server = await start(configOf('admin.serverAddress=0.0.0.0').config);
    for (const headers of STRANGERS) expect(await answered(server, headers)).toContain('dump');
    expect(lines).toContainEqual(expect.stringMatching(/open to other machines.*admin\.serverAddress/));
  });
});

it('data is for its owner only, and an existing version-2 is closed too', async ({ skip }) => {
  skip(process.platform === 'win32', 'Windows has no file modes');
  const write = async (): Promise<void> => {
    await using server = await start({ dataLogDir: join(folder, 'log') });
    await using _ = await connect(server.connectString);
  };
  const modeOf = (name: string): number => statSync(join(folder, name)).mode & 0o777;
  await write();
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  const old = ['data', 'log/version-2', 'log/version-2/log.1', 'data/version-2/snapshot.0'];
  expect(names).toEqual(expect.arrayContaining(old));
  const secrets = names.filter((name) => /version-2|session-secret/.test(name));
  expect(secrets.filter((name) => (modeOf(name) & 0o077) !== 0)).toEqual([]);
  expect(names.filter((name) => !name.endsWith('.gitignore') && (modeOf(name) & 0o027) !== 0)).toEqual([]);
  for (const name of old) chmodSync(join(folder, name), 0o755);
  await write();
  expect(old.map(modeOf)).toEqual([0o755, 0o700, 0o755, 0o755]);
});
