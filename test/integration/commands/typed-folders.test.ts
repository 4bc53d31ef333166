/** Each place that takes a data folder, with paths that no shell has read. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { embedded } from '../../../package/src/hosting/embedded.ts';
import { prepareFolder } from '../../../package/src/hosting/prepare-folder.ts';
import { RunFolder, toFolderPath } from '../../../protocol/src/folder/internal.ts';
import { findConfig } from '../../../server/src/node/zkserver/config-source.ts';
import { outputFile, readConfig, readFolders } from '../../../server/src/node/zkserver/zoo-cfg-file.ts';

beforeEach(() => {
  const [before, top] = [process.cwd(), fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'typed-folders-')))];
  for (const name of ['home', 'work']) fs.mkdirSync(join(top, name));
  for (const name of ['HOME', 'USERPROFILE']) vi.stubEnv(name, join(top, 'home'));
  process.chdir(join(top, 'work'));
  return () => {
    process.chdir(before);
    vi.unstubAllEnvs();
    fs.rmSync(top, { recursive: true });
  };
});

async function inZooCfg(lines: string) {
  fs.writeFileSync('../zoo.cfg', `clientPort=0\n${lines}`);
  return (await readConfig({ file: '../zoo.cfg', flags: {} })).config;
}

/** The folder in which a server has put its secret. */
async function servedBy(starting: Promise<AsyncDisposable>): Promise<string> {
  await using _server = await starting;
  return resolve(fs.globSync('../**/session-secret')[0], '..');
}

/** Each returns the folder that it would use. */
const PLACES: Record<string, (path: string) => Promise<string>> = {
  dataDir: async (path) => (await inZooCfg(`dataDir=${path}`)).dataDir,
  dataLogDir: async (path) => (await inZooCfg(`dataDir=d\ndataLogDir=${path}`)).dataLogDir,
  'dataDir with relativeToConfig': async (path) => {
    fs.writeFileSync('zoo.cfg', `relativeToConfig=true\ndataDir=${path}`);
    using _ = { [Symbol.dispose]: () => fs.rmSync('zoo.cfg') };
    return readFolders({ file: 'zoo.cfg', flags: {} }).dataDir;
  },
  ZOO_DATA_DIR: async (path) => vi.stubEnv('ZOO_DATA_DIR', path) && (await readConfig(findConfig({}))).config.dataDir,
  ZOO_DATA_LOG_DIR: async (path) => vi.stubEnv('ZOO_DATA_LOG_DIR', path) && readFolders(findConfig({})).dataLogDir,
  ZOO_LOG_DIR: async (path) => vi.stubEnv('ZOO_LOG_DIR', path) && join(outputFile(), '..'),
  '--data-dir': async (path) => readFolders(findConfig({ 'data-dir': path })).dataDir,
  'embedded()': async (path) => embedded(path).slice('file:'.length),
  'a connect string': async (path) => {
    const folder = toFolderPath(`file:${path}`);
    prepareFolder(folder, new RunFolder(folder));
    return folder;
  },
  ZooKeeperServer: (dataDir) =>
    servedBy(ZooKeeperServer.start({ dataDir, clientPort: 0, clientPortAddress: '127.0.0.1' })),
  TestingServer: (dataDir) => servedBy(TestingServer.start({ dataDir })),
};

describe.each(Object.entries(PLACES))('%s', (place, folderOf) => {
  it('takes ~ for the home folder', async () => {
    expect(await folderOf('~/data')).toBe(resolve('../home/data'));
    expect(fs.readdirSync('.')).toEqual([]);
  });

  it('says how to reach the data in a folder called ~', async () => {
    fs.mkdirSync('~/data/version-2', { recursive: true });
    await expect(folderOf('~/data')).rejects.toThrow('write ./~/data');
    expect(resolve(await folderOf('./~/data'))).toBe(resolve('~/data'));
  });

  it('creates no folder with a mistaken name', async () => {
    const paths = ['data # disk', 'data#disk', '"data"', "'data'", '$HOME/data', `a/\${USER}`, '%APPDATA%/a', '~bob/a'];
    for (const path of place === '--data-dir' ? paths : [...paths, 'file:data'])
      await expect(folderOf(path), path).rejects.toThrow(/in its name|needs a path/);
    expect(fs.readdirSync('.')).toEqual([]);
  });

  it('opens such a folder if it exists', async () => {
    fs.mkdirSync('$HOME/data # disk', { recursive: true });
    expect(resolve(await folderOf('$HOME/data # disk'))).toBe(resolve('$HOME/data # disk'));
  });

  it('creates a folder below one with such a name', async () => {
    fs.mkdirSync('project #2');
    process.chdir('project #2');
    expect(resolve(await folderOf(resolve('data').replaceAll('\\', '/')))).toBe(resolve('data'));
  });
});
