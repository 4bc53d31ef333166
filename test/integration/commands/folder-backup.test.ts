/** `zkserver backup file:…`. A server in this process writes the folder, as a host does. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished, vi } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { zkserver } from './folder-tools.fixture.ts';

async function open(dataDir: string, more = {}) {
  const server = await ZooKeeperServer.start({
    ...{ dataDir, clientPort: 0, clientPortAddress: '127.0.0.1', preallocateBytes: 16_384 },
    ...more,
  });
  const client = await connect(server.connectString);
  const close = () => client.close().then(() => server.close());
  onTestFinished(close);
  return { client, close };
}

async function prepare(settingsIn = (_home: string) => ({})) {
  const home = fs.mkdtempSync(join(tmpdir(), 'folder-backup-'));
  onTestFinished(() => fs.rmSync(home, { recursive: true }));
  const [data, to] = [join(home, 'data'), join(home, 'backups')];
  const running = await open(data, settingsIn(home));
  await running.client.create('/saved', { data: 'a marked value' });
  const backup = (...words: string[]) => zkserver('backup', '--to', to, ...words);
  return { ...running, home, data, to, backup };
}

function replace(name: 'readdirSync' | 'statfsSync', implementation): void {
  const spy = vi.spyOn(fs, name).mockImplementation(implementation);
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
}

const backupsIn = (to: string) =>
  fs
    .globSync('backup-*', { cwd: to })
    .sort()
    .map((name) => join(to, name));

const stateOf = (folder: string) =>
  fs.readdirSync(folder, { recursive: true }).map((name) => [name, fs.statSync(join(folder, `${name}`)).ctimeMs]);

it.for(['in use', 'closed'])('a folder that is %s gives a private backup, and stays as it is', async (state) => {
  const { close, home, data, backup } = await prepare();
  if (state === 'closed') await close();
  const before = state === 'closed' && stateOf(data);
  const [, file] = /^0 saved (.*): 6 znodes/.exec(await backup(`file:${data}`));
  if (before) expect(stateOf(data)).toEqual(before);
  if (process.platform !== 'win32') expect(fs.statSync(file).mode & 0o077).toBe(0);
  expect(await zkserver('recover', '--from', file, '--data-dir', join(home, 'restored'))).toMatch(/^0 recovered 6/);
  const { client } = await open(join(home, 'restored'));
  expect(String((await client.getData('/saved')).data)).toBe('a marked value');
});

it('--keep removes the older backups, and a URL names the folder too', async () => {
  const { data, to, backup } = await prepare();
  const save = async () => /^0 saved (.*): /.exec(await backup('--keep', '2', pathToFileURL(data).href))[1];
  const saved = [await save(), await save(), await save()];
  expect(backupsIn(to)).toEqual(saved.slice(1));
});

const removeAll = (paths: string[]) => paths.map((path) => fs.rmSync(path, { recursive: true }));

/** Each returns the folder that is backed up from then on, if that is another. */
const OTHER_DATA = {
  'another folder': (data) => `${data}-other`,
  'a copy': (data) => fs.cpSync(data, `${data}-copy`, { recursive: true }) ?? `${data}-copy`,
  'a new folder at its path': (data) => void removeAll([data]),
  'a folder that has lost version-2': (data) => void removeAll([join(data, 'version-2')]),
  'a folder that has lost its history': (data) => void removeAll(fs.globSync(`${data}/version-2/{log,snap,txn}*`)),
  'a folder that is initialized again': async (data) =>
    void (await zkserver('initialize', '--force', '--data-dir', data)),
};

it.for(Object.keys(OTHER_DATA))('backups of %s rotate among themselves', async (kind) => {
  const { close, data, to, backup } = await prepare();
  const save = async (folder) => /^0 saved (.*): /.exec(await backup('--keep', '1', `file:${folder}`))[1];
  const only = await save(data);
  await close();
  const other = (await OTHER_DATA[kind](data)) ?? data;
  await (await open(other)).close();
  await save(other);
  await (await open(other)).close();
  const last = await save(other);
  expect(backupsIn(to)).toEqual([only, last]);
});

it('data without an id keeps all its backups, with a warning, until its next start', async () => {
  const { close, data, backup } = await prepare();
  await close();
  fs.rmSync(join(data, 'version-2', 'data-id'));
  const save = () => backup('--keep', '1', `file:${data}`);
  await save();
  expect(await save()).toMatch(/^0 saved .*\nwarning: no backup is removed.*data-id/);
  await open(data);
  await save();
  expect(await save()).toMatch(/^0 saved .*\nremoved .*\nkept 2 /);
});

it.for(['no', 'its own'])('Git takes neither data nor backups from a folder with %s .gitignore', async (kind) => {
  const { home, data } = await prepare();
  const git = (...words: string[]) => execFileSync('git', words, { cwd: home, encoding: 'utf8', stdio: 'pipe' });
  git('init');
  const mine = [kind === 'no' ? [] : '.gitignore', 'backup-script.sh'].flat();
  for (const name of mine) fs.writeFileSync(join(home, name), 'without-newline');
  await (await open(join(home, 'apart'), { dataLogDir: home })).client.create('/logged');
  for (const to of [home, data]) expect(await zkserver('backup', '--to', to, `file:${data}`)).toMatch(/^0 saved/);
  expect(git('ls-files', '--others', '--exclude-standard').trim().split('\n')).toEqual(mine);
});

it.skipIf(process.platform === 'win32').for([
  ['only the owner', 0o755, 0],
  ['a group that may write', 0o775, 0o060],
] as const)('data and secret are for %s, also if they were open before', async ([, mode, granted]) => {
  const { close, data } = await prepare();
  await close();
  const paths = ['version-2', 'session-secret'].map((name) => join(data, name));
  for (const path of paths) fs.chmodSync(path, mode);
  await open(data);
  expect(paths.map((path) => fs.statSync(path).mode & 0o067)).toEqual([granted, granted]);
});

it('a backup begins again if a purge removes a listed file', async () => {
  const { data, backup } = await prepare();
  const { readdirSync } = fs;
  let purges = 2;
  replace('readdirSync', (path, ...rest) => {
    const names = readdirSync(path, ...rest);
    return path === join(data, 'version-2') && purges-- > 0 ? [...names, 'snapshot.1'] : names;
  });
  expect(await backup(`file:${data}`)).toMatch(/^0 saved .*: 6 znodes/);
  expect(purges).toBeLessThan(0);
});

it.for([
  ['a mistyped folder', 'does not exist', ({ data }) => [`file:${data}x`]],
  ['the folder above', 'has no data', ({ home }) => [`file:${home}`]],
  ['a file', 'has no data', ({ data }) => [`file:${join(data, 'session-secret')}`]],
  ['a chroot', 'leave out #/app', ({ data }) => [`file:${data}#/app`]],
  ['a login', 'needs no --login', ({ data }) => ['--login', 'x', `file:${data}`]],
  ['a path without file:', 'file:DATA', ({ data }) => [data]],
  [
    "a member's folder",
    'a member of an ensemble',
    ({ data }) => fs.writeFileSync(join(data, 'myid'), '1') ?? [`file:${data}`],
  ],
] as const)('%s is refused, and nothing is created', async ([, reason, toWords]) => {
  const prepared = await prepare();
  const output = await prepared.backup(...toWords(prepared));
  expect(output).toMatch(/^1 /);
  expect(output).toContain(reason);
  expect(fs.readdirSync(prepared.home)).toEqual(['data']);
});

it('a dataDir whose log lies elsewhere is refused', async () => {
  const { data, backup } = await prepare((home) => ({ dataLogDir: join(home, 'log') }));
  expect(await backup(`file:${data}`)).toMatch(/^1 .*lacks its log/);
});

it.for([
  ['only its first, empty snapshot', 1, 'has only an empty tree'],
  ['later snapshots too', 2, 'has several snapshots, but no log'],
] as const)("a dataDir without a note of its log, as Apache's, is refused with %s", async ([, lives, reason]) => {
  const { close, home, data, backup } = await prepare((home) => ({ dataLogDir: join(home, 'log') }));
  await close();
  if (lives > 1) {
    await open(data, { dataLogDir: join(home, 'log') });
    await expect
      .poll(() => fs.readdirSync(join(data, 'version-2')).join())
      .toMatch(/(^|,)snapshot\.[1-9a-f][\da-f]*(,|$)/);
  }
  fs.rmSync(join(data, 'txnlog-location'));
  expect(await backup(`file:${data}`)).toMatch(new RegExp(`^1 .*${reason}.*with --login and its zoo.cfg`));
});

it('a folder that was just recovered has no log, and gives a backup', async () => {
  const { close, data, backup } = await prepare();
  await close();
  expect(await zkserver('recover', `file:${data}`)).toMatch(/^0 /);
  expect(await backup(`file:${data}`)).toMatch(/^0 saved .*: 6 znodes/);
});

it.for([
  [
    'a damaged log',
    (log) => fs.writeFileSync(log, fs.readFileSync(log, 'latin1').replace('marked', 'broken'), 'latin1'),
  ],
  ['a missing log', (log) => fs.rmSync(log)],
] as const)('%s is an error, and the earlier backup stays', async ([, damage]) => {
  const { close, data, to, backup } = await prepare();
  await close();
  await backup(`file:${data}`);
  const earlier = fs.readdirSync(to);
  damage(join(data, 'version-2/log.1'));
  expect(await backup('--keep', '1', `file:${data}`)).toMatch(/^1 there is no new backup.*When a folder fails/);
  expect([backupsIn(to).length, fs.readdirSync(to)]).toEqual([1, earlier]);
});

it("a backup does not take the last room of the folder's volume", async () => {
  const { data, to, backup } = await prepare();
  replace('statfsSync', () => ({ blocks: 1e6, bavail: 1, bsize: 1024 }));
  expect(await backup(`file:${data}`)).toMatch(/^1 .*would take room that the server needs/);
  expect(fs.readdirSync(to)).toEqual(['.gitignore']);
});
