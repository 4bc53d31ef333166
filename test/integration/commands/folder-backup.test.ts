/** `zkserver backup file:…`. A server in this process writes the folder, as a host does. */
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
  expect(fs.readdirSync(to).map((name) => join(to, name))).toEqual(saved.slice(1));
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
  expect([earlier.length, fs.readdirSync(to)]).toEqual([1, earlier]);
});

it("a backup does not take the last room of the folder's volume", async () => {
  const { data, to, backup } = await prepare();
  replace('statfsSync', () => ({ blocks: 1e6, bavail: 1, bsize: 1024 }));
  expect(await backup(`file:${data}`)).toMatch(/^1 .*would take room that the server needs/);
  expect(fs.readdirSync(to)).toEqual([]);
});
