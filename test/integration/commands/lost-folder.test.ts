/** A running server's files disappear. `deploy/setup.test.ts` hides them with a real mount. */
import * as fs from 'node:fs';
import { connect } from 'node:net';
import { join, relative } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { ZooKeeper } from 'zookeeper-client-ts';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { ConfiguredServer } from '../server/configured-servers.fixture.ts';
import { loseData, zkserver } from './folder-tools.fixture.ts';

const GONE = 'was deleted, moved, or hidden by a mount';
const AUTHORIZED = { headers: { authorization: 'digest super:test', connection: 'close' } };
const BACKUPS = [
  ...['admin.snapshot.enabled=true', 'admin.restore.enabled=true', 'admin.rateLimiterIntervalInMS=0'],
  'DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=',
];
/** The log file itself is checked once a tick, so only its name and its folder are during a test. */
const SLOW_TICK = 'tickTime=600000';

const logsOf = ({ dataLogDir }: ConfiguredServer) =>
  fs
    .readdirSync(join(dataLogDir, 'version-2'))
    .filter((name) => name.startsWith('log.'))
    .map((name) => join(dataLogDir, 'version-2', name));
const remove = (path: string) => fs.rmSync(path, { recursive: true });
const readiness = async ({ adminUrl }: ConfiguredServer) => (await fetch(`${adminUrl}/ready`)).text();

/** A server notices at its next write, and a new session is one. */
async function untilStranded(server: ConfiguredServer): Promise<void> {
  const client = new ZooKeeper({ connectString: server.running.connectString });
  await expect.poll(() => readiness(server)).toContain(GONE);
  client.abandon();
}

/** What a mount of a disk with a copy does. */
function replaceWithCopy({ dataLogDir }: ConfiguredServer): void {
  fs.renameSync(dataLogDir, `${dataLogDir}-hidden`);
  fs.cpSync(`${dataLogDir}-hidden`, dataLogDir, { recursive: true, filter: (path) => !fs.statSync(path).isSocket() });
}

const OF_THE_LOG: Record<string, (server: ConfiguredServer) => void> = {
  'both folders are deleted': ({ dataDir, dataLogDir }) => [dataDir, dataLogDir].forEach(remove),
  'only the log is deleted': (server) => logsOf(server).forEach(remove),
  'its folder is moved': ({ dataLogDir }) => fs.renameSync(dataLogDir, `${dataLogDir}-moved`),
  'its folder is replaced by a copy': replaceWithCopy,
  'a file takes the place of its folder': ({ dataLogDir }) => {
    remove(dataLogDir);
    fs.writeFileSync(dataLogDir, '');
  },
};
function replaceLog(server: ConfiguredServer): void {
  const log = logsOf(server).at(-1);
  fs.copyFileSync(log, `${log}.copy`);
  fs.renameSync(`${log}.copy`, log);
}

async function withBackups(server: ConfiguredServer): Promise<ConfiguredServer> {
  fs.appendFileSync(server.zooCfg, [...BACKUPS, `admin.serverPort=${await freePorts(1)}`, ''].join('\n'));
  fs.writeFileSync(join(server.folder, 'login'), 'super:test');
  return server.start();
}

async function serveAlone(...settings: string[]) {
  const server = await withBackups(await ConfiguredServer.alone(...settings));
  const client = await server.connect();
  await client.create('/before');
  return { server, client };
}

async function serveThree() {
  const all = await ConfiguredServer.three('tickTime=1000');
  for (const server of all) await withBackups(server);
  await (await all[0].connect()).create('/before');
  for (const server of all) await server.connect();
  const roles = await Promise.all(all.map(readiness));
  const withRole = (role: string) => all[roles.indexOf(`ready: ${role}\n`)];
  return { all, withRole };
}

const backUp = ({ folder, zooCfg }: ConfiguredServer, keep = '7') =>
  zkserver('backup', '--to', join(folder, 'backups'), '--login', join(folder, 'login'), '--keep', keep, zooCfg);

async function recoverFromMemory(server: ConfiguredServer, id?: number): Promise<void> {
  const said = await backUp(server);
  expect(said).toMatch(/^0 saved .*\nwarning: the server's files are gone/);
  await server.stop();
  loseData(server);
  fs.mkdirSync(server.dataDir, { recursive: true });
  if (id !== undefined) fs.writeFileSync(join(server.dataDir, 'myid'), `${id}`);
  expect(await zkserver('recover', '--from', /saved (.*): /.exec(said)[1], server.zooCfg)).toMatch(/^0 /);
}

describe.skipIf(process.platform === 'win32')(
  'a server alone (Windows moves no folder with an open file)',
  { tags: ['long'] },
  () => {
    describe.each([
      ['by default', []],
      ['without syncs', ['forceSync=no']],
      ['if each write begins a log', ['txnLogSizeLimitInKb=1']],
    ])('%s', (_, settings) => {
      it.each(Object.entries(OF_THE_LOG))('does not confirm the next write, if %s', async (_, lose) => {
        const { server, client } = await serveAlone(SLOW_TICK, ...settings);
        await client.setData('/before', Buffer.alloc(2000));
        lose(server);
        await expect(client.create('/after')).rejects.toMatchObject({ name: 'ConnectionLossError' });
        expect(await readiness(server)).toContain(GONE);
        await recoverFromMemory(server);
        expect(await (await server.start()).names()).toEqual(['before']);
      });
    });

    it('notices at its next log that a separate dataDir is deleted', async () => {
      const { server, client } = await serveAlone('txnLogSizeLimitInKb=1');
      remove(server.dataDir);
      await client.create('/large', { data: Buffer.alloc(2000) });
      await expect(client.create('/after')).rejects.toMatchObject({ name: 'ConnectionLossError' });
      expect(server.lines.filter((line) => line.includes(GONE))).toHaveLength(1);
      await recoverFromMemory(server);
      expect(await (await server.start()).names()).toEqual(['before', 'large']);
    });

    it('does not confirm its first write after a pause, if the log is replaced by a copy', async () => {
      const { server, client } = await serveAlone('tickTime=50', 'maxSessionTimeout=60000');
      replaceLog(server);
      await sleep(100);
      await expect(client.create('/after')).rejects.toMatchObject({ name: 'ConnectionLossError' });
    });

    it('notices a replaced log although its disk is never idle, and keeps all that it has confirmed', async () => {
      const { server, client } = await serveAlone('tickTime=50', 'maxSessionTimeout=60000');
      const confirmed: string[] = [];
      replaceLog(server);
      const write = async (writer: number) => {
        for (let n = 0; ; n++) confirmed.push((await client.create(`/${writer}-${n}`)).path.slice(1));
      };
      await Promise.allSettled([1, 2, 3, 4].map(write));
      await recoverFromMemory(server);
      expect(await (await server.start()).names()).toEqual(expect.arrayContaining(['before', ...confirmed]));
    });

    it('notices a copy in place of its folder before it has opened a log', async () => {
      const { server } = await serveAlone('tickTime=50', 'maxSessionTimeout=60000');
      await server.start();
      replaceWithCopy(server);
      await untilStranded(server);
    });

    it('has lost no write and no session when its moved folder is put back', async () => {
      const { server } = await serveAlone('tickTime=50', 'maxSessionTimeout=60000');
      await using client = new ZooKeeper({ connectString: server.running.connectString, sessionTimeoutMs: 60_000 });
      await client.sync('/');
      fs.renameSync(server.dataLogDir, `${server.dataLogDir}-moved`);
      await untilStranded(server);
      // Two connections were open, and their clients have asked for their sessions again.
      await expect.poll(() => server.lines.filter((line) => line.includes('files are gone')).length).toBeGreaterThan(3);
      await server.stop();
      fs.renameSync(`${server.dataLogDir}-moved`, server.dataLogDir);
      expect(await (await server.start()).names()).toEqual(['before']);
      await expect.poll(() => client.sync('/').then(() => 'resumed', String)).toBe('resumed');
    });

    it('says why to status, stays alive for probes, and refuses what needs its folder', async () => {
      const { server } = await serveAlone('tickTime=50', '4lw.commands.whitelist=ruok');
      loseData(server);
      await untilStranded(server);
      expect(await zkserver('status', server.zooCfg)).toMatch(
        new RegExp(`^1 .*serves no clients\\. \\S+ ${GONE}`, 's'),
      );
      expect(await text(connect(server.running.address).end('ruok'))).toBe('imok');
      const ask = async (command, method) =>
        (await fetch(`${server.adminUrl}/commands/${command}`, { ...AUTHORIZED, method })).status;
      expect([await ask('ruok'), await ask('snapshot?streaming=false'), await ask('restore', 'POST')]).toEqual([
        200, 503, 409,
      ]);
      expect((await fetch(`${server.adminUrl}/commands/snapshot`)).status).toBe(401);
      expect(await Promise.race([server.running.failed, sleep(0, 'pending')])).toBe('pending');
    });

    it('closes a silent connection, although it serves no more', { tags: ['long'] }, async () => {
      const { server } = await serveAlone('tickTime=50');
      loseData(server);
      await untilStranded(server);
      expect(await text(connect(server.running.address))).toBe('');
    });

    it('saves a tree of many slices, and daily backups of it push out no earlier one', async () => {
      const { server, client } = await serveAlone(SLOW_TICK);
      await backUp(server);
      const values = Array.from({ length: 20 }, (_, n) => Buffer.alloc(50_000, n));
      for (const [n, data] of values.entries()) await client.create(`/before/${n}`, { data });
      loseData(server);
      for (let day = 0; day < 3; day++) expect(await backUp(server, '2')).not.toContain('removed');
      expect(fs.globSync('backups/*', { cwd: server.folder })).toHaveLength(2);
      await recoverFromMemory(server);
      const reader = await (await server.start()).connect();
      for (const [n, data] of values.entries())
        expect(data.equals((await reader.getData(`/before/${n}`)).data)).toBe(true);
    });

    it.each<[string, (server: ConfiguredServer) => unknown]>([
      ['its old logs are purged', ({ zooCfg }) => zkserver('cleanup', '-n', '3', `--configfile=${zooCfg}`)],
      [
        'its folder is moved behind a link',
        ({ dataLogDir }) => {
          fs.renameSync(dataLogDir, `${dataLogDir}-moved`);
          fs.symlinkSync(`${dataLogDir}-moved`, dataLogDir);
        },
      ],
      ['its log gets another name too', (server) => fs.linkSync(logsOf(server).at(-1), join(server.folder, 'link'))],
    ])('goes on if %s', async (_, change) => {
      const { server, client } = await serveAlone('tickTime=50', 'snapCount=4', 'maxSessionTimeout=60000');
      for (let n = 0; n < 40; n++) await client.setData('/before', Buffer.from([n]));
      await change(server);
      await sleep(150);
      await client.create('/after');
      expect(await (await server.start()).names()).toEqual(['after', 'before']);
    });
  },
);

describe('an ensemble', { tags: ['long'] }, () => {
  it.each(['leader', 'follower'])('goes on without its %s, whose folder is replaced by a copy', async (role) => {
    const { all, withRole } = await serveThree();
    const hurt = withRole(role);
    replaceWithCopy(hurt);
    await untilStranded(hurt);
    const others = all.filter((server) => server !== hurt);
    await expect
      .poll(async () => (await Promise.all(others.map(readiness))).sort())
      .toEqual(['ready: follower\n', 'ready: leader\n']);
    await (await others[0].connect()).create('/after');
    expect(await (await hurt.start()).names()).toEqual(['after', 'before']);
  });

  it('is recovered from memory when all its folders are deleted, with myid', async () => {
    const { all } = await serveThree();
    for (const server of all) OF_THE_LOG['both folders are deleted'](server);
    for (const server of all) await untilStranded(server);
    const [first, second, third] = all;
    expect(await zkserver('status', first.zooCfg)).toMatch(new RegExp(`^1 .*serves no clients\\. \\S+ ${GONE}`, 's'));
    await recoverFromMemory(third, 3);
    for (const [at, server] of [first, second].entries()) {
      await server.stop();
      expect(await zkserver('status', server.zooCfg)).toMatch(/^2 .*myid: ENOENT/s);
      fs.mkdirSync(server.dataDir);
      fs.writeFileSync(join(server.dataDir, 'myid'), `${at + 1}`);
    }
    await third.start();
    for (const server of [second, first]) expect(await (await server.start()).names()).toEqual(['before']);
  });
});

describe('a server in a program', () => {
  async function embed(toPath = (folder: string) => folder) {
    const { folder, dataDir } = await ConfiguredServer.alone();
    const options = { dataDir: toPath(dataDir), clientPort: 0, clientPortAddress: '127.0.0.1', tickTimeMs: 50 };
    const server = await ZooKeeperServer.start({ ...options, maxSessionTimeoutMs: 60_000 });
    onTestFinished(() => server.close());
    const client = new ZooKeeper({ connectString: server.connectString, sessionTimeoutMs: 60_000 });
    onTestFinished(() => client.abandon());
    await client.create('/before');
    return { server, client, folder, dataDir };
  }

  it('closes without an error after its folder is deleted, warns once, and writes no file', async () => {
    using warnings = vi.spyOn(process, 'emitWarning').mockReturnValue();
    const { server, client, dataDir } = await embed();
    remove(join(dataDir, 'version-2'));
    const left = fs.readdirSync(dataDir).filter((name) => fs.statSync(join(dataDir, name)).isFile());
    await client.close();
    await server.close();
    expect(warnings.mock.calls).toEqual([[expect.stringMatching(`${GONE}.* put them back, and start a new server`)]]);
    expect(fs.readdirSync(dataDir)).toEqual(left);
  });

  it('tells its clients that their sessions have ended, so that none waits to close', async () => {
    using _ = vi.spyOn(process, 'emitWarning').mockReturnValue();
    const { client, dataDir } = await embed();
    remove(dataDir);
    await expect(client.create('/after')).rejects.toMatchObject({ name: 'ConnectionLossError' });
    await expect(client.exists('/before')).rejects.toMatchObject({ name: 'SessionExpiredError' });
  });

  it('goes on when the program leaves the working folder of a relative dataDir', async () => {
    const cwd = process.cwd();
    const { client, folder } = await embed((dataDir) => relative(cwd, dataDir));
    onTestFinished(() => process.chdir(cwd));
    process.chdir(join(folder, 'data/version-2'));
    await sleep(150);
    expect((await client.create('/after')).path).toBe('/after');
  });

  it('goes on when the working folder of a relative dataDir is renamed', async () => {
    const [cwd, { folder }] = [process.cwd(), await ConfiguredServer.alone()];
    onTestFinished(() => process.chdir(cwd));
    fs.mkdirSync(join(folder, 'project'));
    process.chdir(join(folder, 'project'));
    const { client } = await embed(() => 'data');
    fs.renameSync(join(folder, 'project'), join(folder, 'renamed'));
    await sleep(150);
    expect((await client.create('/after')).path).toBe('/after');
  });

  it('goes on without its folder if it is a TestingServer', async () => {
    const { dataDir } = await ConfiguredServer.alone();
    await using server = await TestingServer.start({ dataDir });
    await using client = new ZooKeeper({ connectString: server.connectString });
    await client.create('/before');
    remove(dataDir);
    await sleep(250);
    expect((await client.create('/after')).path).toBe('/after');
  });
});
