// @module-tag long
/** The file in which `zkserver` saves its memory when its files are gone. `deletions.test.ts` follows it with an ensemble. */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { ServerProcess } from './server-process.fixture.ts';

const remove = (path: string) => fs.rmSync(path, { recursive: true });
const rescuesOf = ({ folder }: ServerProcess) =>
  fs
    .readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.includes('rescue'))
    .map((name) => join(folder, name));

/** Permissions don't bind root, who may run these tests. */
const CLOSED_DATA_DIR = `
  const fs = require('node:fs'), { open } = fs.promises;
  fs.promises.open = (path, ...rest) => (path.includes('/data/') ? Promise.reject(new Error('EACCES')) : open(path, ...rest));
  require('node:module').syncBuiltinESMExports();`;

async function serve(prepare: (server: ServerProcess) => void = () => undefined) {
  const server = await ServerProcess.alone();
  prepare(server);
  const client = await (await server.start()).connect();
  await client.create('/before');
  const strand = async (path: string) => {
    remove(path);
    await expect(client.create('/after')).rejects.toMatchObject({ name: 'ConnectionLossError' });
  };
  return { server, client, strand };
}

async function expectRecovery(server: ServerProcess): Promise<void> {
  expect(await server.stop()).toBe(0);
  const { file, message } = await server.rescued();
  expect(rescuesOf(server)).toEqual([file]);
  await server.runAsTold(message);
  expect(await (await server.start()).names()).toEqual(['before']);
}

it.each([
  ['dataDir', 'data/version-2', 'data'],
  ['the folder for temporary files if dataDir is gone', 'data', 'tmp'],
])('the server writes one private file into %s', async (_, lost, place) => {
  const { server, strand } = await serve((each) => (each.preload = 'process.umask(0)'));
  await strand(join(server.folder, lost));
  const { file } = await server.rescued();
  expect([dirname(file), fs.statSync(file).mode & 0o777]).toEqual([join(server.folder, place), 0o600]);
  expect(await server.ask('srvr')).toContain(`a file zkserver-rescue-* in dataDir, or else in ${server.temporary}.`);
  await expectRecovery(server);
});

it('a later start neither takes the file for a snapshot nor removes it', async () => {
  const { server, strand } = await serve();
  await strand(join(server.dataDir, 'version-2'));
  const { message } = await server.rescued();
  await server.stop('SIGKILL');
  expect(await (await server.start()).names()).toEqual([]);
  await server.stop();
  await server.runAsTold(message);
  expect(await (await server.start()).names()).toEqual(['before']);
});

it('the file has a tree of many slices', async () => {
  const { server, client, strand } = await serve();
  const values = Array.from({ length: 20 }, (_, n) => Buffer.alloc(50_000, n));
  for (const [n, data] of values.entries()) await client.create(`/before/${n}`, { data });
  await strand(server.dataDir);
  await expectRecovery(server);
  const reader = await server.connect();
  for (const [n, data] of values.entries()) expect(data.equals((await reader.getData(`/before/${n}`)).data)).toBe(true);
});

it.each<[string, (server: ServerProcess) => void]>([
  ['a relative dataDir', ({ zooCfg }) => fs.appendFileSync(zooCfg, 'dataDir=data\n')],
  ['a log that is still there', ({ zooCfg }) => fs.appendFileSync(zooCfg, 'dataLogDir=log\n')],
  [
    'no zoo.cfg',
    (server) => {
      remove(server.zooCfg);
      server.preload = "process.env.ZOO_ADMINSERVER_ENABLED = 'false'";
      server.words = ['--data-dir', 'data', '--host', '127.0.0.1', '--port', `${server.port}`];
    },
  ],
])(
  'a server that is stopped before it has noticed saves its memory, and its command works with %s',
  async (_, prepare) => {
    const { server } = await serve(prepare);
    remove(server.dataDir);
    await expectRecovery(server);
  },
);

it('the server writes the file again at its stop, if the deletion has taken that too', async () => {
  const { server, strand } = await serve();
  await strand(join(server.dataDir, 'version-2'));
  await server.rescued();
  remove(server.dataDir);
  await expectRecovery(server);
});

it('at its stop, a server that may not write to dataDir takes the folder for temporary files', async () => {
  const { server } = await serve((each) => (each.preload = CLOSED_DATA_DIR));
  remove(join(server.dataDir, 'version-2'));
  await server.stop();
  expect(server.log).toContain(`can't be saved in ${server.dataDir}: EACCES\n`);
  expect(dirname((await server.rescued()).file)).toBe(server.temporary);
  await expectRecovery(server);
});

it.each<[string, (folder: string) => void]>([
  ['deleted', remove],
  [
    'renamed, and then loses its files',
    (folder) => {
      fs.renameSync(folder, `${folder}-renamed`);
      remove(`${folder}-renamed/data/version-2`);
    },
  ],
])('a server with a relative dataDir saves its memory if its working folder is %s', async (_, lose) => {
  const { server, client } = await serve((each) => {
    fs.appendFileSync(each.zooCfg, 'dataDir=data\n');
    each.preload = "require('node:fs').mkdirSync('work'); process.chdir('work')";
  });
  lose(join(server.folder, 'work'));
  await expect(client.create('/after')).rejects.toMatchObject({ name: 'ConnectionLossError' });
  expect(dirname((await server.rescued()).file)).toBe(server.temporary);
});

it('a server with its files writes none at its stop', async () => {
  const { server } = await serve();
  expect([await server.stop(), rescuesOf(server)]).toEqual([0, []]);
});

/** While the file `slow` exists, the rescue's write waits. */
const SLOW_VOLUME = `
  const fs = require('node:fs'), { writeFile } = fs.promises;
  fs.promises.writeFile = async (file, data) => {
    while (fs.existsSync('slow')) await new Promise((go) => setTimeout(go, 10));
    return writeFile(file, data);
  };
  require('node:module').syncBuiltinESMExports();`;

/** The server's timers wait while the file `soon` exists, so a busy machine doesn't make a repeat late. */
const SOON = `
  const { setTimeout: after } = globalThis;
  globalThis.setTimeout = (run, ms, ...rest) => after(run, require('node:fs').existsSync('soon') && ms === 1000 ? 600_000 : ms, ...rest);`;

async function stopInSlowRescue(signal: NodeJS.Signals, ...files: string[]) {
  const { server } = await serve((each) => (each.preload = SLOW_VOLUME + SOON));
  for (const name of ['slow', ...files]) fs.writeFileSync(join(server.folder, name), '');
  remove(server.dataDir);
  process.kill(server.pid, signal);
  await expect.poll(() => server.log).toContain('confirms no more writes');
  return server;
}

it.each(['SIGTERM', 'SIGINT'] as const)('a %s that comes twice does not cut the rescue short', async (signal) => {
  const server = await stopInSlowRescue(signal, 'soon');
  process.kill(server.pid, signal);
  // An answer shows that it has outlived the signal.
  expect(await server.ask('srvr')).toContain('confirms no more writes');
  remove(join(server.folder, 'slow'));
  await expectRecovery(server);
});

it('the same signal kills the server once a second has passed', async () => {
  const server = await stopInSlowRescue('SIGTERM');
  await sleep(1500);
  await server.ask('srvr');
  expect([await server.stop(), server.log]).toEqual([143, expect.not.stringContaining('stopped')]);
});

/** In its second life, the server has no snapshot, and not its first log. */
async function afterCleaner({ hasLog = true } = {}) {
  const { server } = await serve();
  await server.stop();
  await server.start();
  if (hasLog) await server.connect();
  await expect.poll(() => server.log).toMatch(/snapshot\.\w+ written/);
  const folder = join(server.dataDir, 'version-2');
  const lost = fs.readdirSync(folder).filter((name) => !hasLog || /^(snapshot\.|log\.1$)/.test(name));
  for (const name of lost) remove(join(folder, name));
  return { server, folder };
}

it('a server replaces the snapshots that a cleaner has removed, before it stops', async () => {
  const { server } = await afterCleaner();
  expect([await server.stop(), rescuesOf(server)]).toEqual([0, []]);
  expect(await (await server.start()).names()).toEqual(['before']);
});

it('a server that can not replace its snapshots saves its memory', async () => {
  const { server, folder } = await afterCleaner();
  const zxid = /Zxid: 0x(\w+)/.exec(await server.ask('srvr'))[1];
  // A folder of that name makes the write fail, also for root.
  const blocker = join(folder, `unfinished-snapshot.${zxid}`);
  fs.mkdirSync(blocker);
  await server.stop();
  remove(blocker);
  await expectRecovery(server);
});

it('a server does not fill a folder again that was emptied, but saves its memory', async () => {
  const { server, folder } = await afterCleaner({ hasLog: false });
  await server.stop();
  expect(fs.readdirSync(folder)).toEqual([]);
  await expectRecovery(server);
});

it('a member that has begun with logs alone writes no file, if it stops before it has a leader', async () => {
  const { server: alone } = await serve();
  await alone.stop();
  const [member] = await ServerProcess.three();
  fs.cpSync(join(alone.dataDir, 'version-2/log.1'), join(member.dataDir, 'version-2/log.1'));
  fs.appendFileSync(member.zooCfg, 'snapshot.trust.empty=true\n');
  expect([await (await member.start()).stop(), rescuesOf(member)]).toEqual([0, []]);
  expect(member.log).not.toContain('ERROR');
});

/** While the file `full` exists, a write fails after its first bytes. */
const FULL_VOLUME = `
  const fs = require('node:fs'), { writeFile } = fs.promises;
  fs.promises.writeFile = async (file, data) => {
    if (!fs.existsSync('full')) return writeFile(file, data);
    await writeFile(file, 'ZKSN');
    throw new Error('ENOSPC: no space left on device');
  };
  require('node:module').syncBuiltinESMExports();`;

async function strandOnFullVolume() {
  const { server, strand } = await serve((each) => (each.preload = FULL_VOLUME));
  fs.writeFileSync(join(server.folder, 'full'), '');
  await strand(server.dataDir);
  await expect.poll(() => server.log).toContain(`can't be saved in ${server.temporary}: ENOSPC`);
  return server;
}

it('after a failed write the server stays up, and saves its memory when there is room', async () => {
  const server = await strandOnFullVolume();
  expect(server.log).toContain('Keep this server running');
  remove(join(server.folder, 'full'));
  await server.rescued();
  await expectRecovery(server);
});

it('a server that can write nothing stops when it is told to, and leaves no part of a file', async () => {
  const server = await strandOnFullVolume();
  expect([await server.stop(), rescuesOf(server)]).toEqual([0, []]);
  expect(server.log).toContain('this server stops without a copy of its memory');
});
