/** `zkserver initialize` with `db.autocreate=false`, and `zkserver cleanup`. */
// @module-tag long
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { parseZooCfg } from 'zookeeper-server-ts';
import { FileDisk } from '../../../server/src/node/file-disk.ts';
import { snapshotsIn } from '../../../server/src/storage/snapshot-format.ts';
import { MemoryMachine } from '../../support/server/memory-machine.ts';
import { ConfiguredServer } from '../server/configured-servers.fixture.ts';
import { loseData, zkserver } from './folder-tools.fixture.ts';

afterEach(() => void vi.unstubAllEnvs());

const initialize = ({ zooCfg }: ConfiguredServer, ...words: string[]) =>
  zkserver('initialize', `--configfile=${zooCfg}`, ...words);

describe('with db.autocreate=false', () => {
  it('a standalone server starts without data once, after initialize', async () => {
    const server = await ConfiguredServer.alone('db.autocreate=false');
    await expect(server.start()).rejects.toThrow(/db.autocreate is false.*zkserver initialize/);
    expect(await initialize(server)).toMatch(/^0 No myid provided/);
    await server.start();
    await server.start();
    await server.stop();
    loseData(server);
    await expect(server.start()).rejects.toMatchObject({ code: 'FOLDER_UNUSABLE' });
  });

  it.each([
    [true, 'read-only'],
    [false, undefined],
  ])('an empty member is not read-only (db.autocreate=%s: %s)', (createsDatabase, mode) => {
    const text = 'dataDir=/d\nclientPort=1\nserver.1=a:1:2\nserver.2=b:1:2';
    const { config } = parseZooCfg(text, { file: 'zoo.cfg', readMyid: () => '1' });
    const machine = new MemoryMachine({ ...config, createsDatabase, readOnlyModeEnabled: true });
    machine.advance(10_000);
    expect(machine.server.view().mode).toBe(mode);
  });

  it('the marker counts in dataLogDir too', async () => {
    const server = await ConfiguredServer.alone('db.autocreate=false');
    mkdirSync(server.dataLogDir);
    writeFileSync(join(server.dataLogDir, 'initialize'), '');
    await server.start();
    expect(readdirSync(server.dataLogDir)).not.toContain('initialize');
  });

  it('a member that lost its data does not elect an outdated one, and votes again after it has followed', async () => {
    const members = await ConfiguredServer.three('db.autocreate=false');
    const [intact, wiped, outdated] = members;
    for (const member of members) await initialize(member);
    // A restart before the first election changes nothing, for an initialized member as for a wiped one.
    await (await intact.start()).start();
    await wiped.start();
    await (await outdated.start()).connect();
    await outdated.stop();
    await (await wiped.connect()).create('/acknowledged');
    await Promise.all([intact.stop(), wiped.stop()]);
    loseData(wiped);
    await (await wiped.start()).start();
    await outdated.start();
    // Time for an election that must not succeed.
    await sleep(500);
    expect(await outdated.isReady()).toBe(false);
    expect(wiped.lines.join()).toContain('does not vote until it has followed a leader');
    await intact.start();
    expect(await wiped.names()).toEqual(['acknowledged']);
    await Promise.all([intact.stop(), outdated.stop()]);
    await outdated.start();
    expect(await outdated.names()).toEqual(['acknowledged']);
  });
});

it('a leading --config names the folder of zoo.cfg', async () => {
  const { folder, zooCfg } = await ConfiguredServer.alone();
  expect(await zkserver('--config', folder, 'print-cmd')).toContain(`0 Using config: ${zooCfg}`);
  expect(await zkserver('--config', folder, 'initialize', '--myid=2')).toBe('0 Using myid of 2');
});

describe('initialize', () => {
  it('creates the folders that ZOO_DATADIR_AUTOCREATE_DISABLE requires, and myid', async () => {
    const server = await ConfiguredServer.alone();
    vi.stubEnv('ZOO_DATADIR_AUTOCREATE_DISABLE', '1');
    vi.stubEnv('ZOOCFGDIR', server.folder);
    await expect(server.start()).rejects.toThrow('datadir.autocreate is false');
    expect(await zkserver('initialize', '--myid', '7')).toBe('0 Using myid of 7');
    expect(readFileSync(join(server.dataDir, 'myid'), 'utf8')).toBe('7\n');
    await server.start();
  });

  it('deletes data only with --force, and never that of a running server', async () => {
    const server = await (await ConfiguredServer.alone()).start();
    await (await server.connect()).create('/a');
    expect(await initialize(server)).toMatch(/^1 ZooKeeper data directory already exists/);
    expect(await initialize(server, '--force')).toMatch(/^1 .*in use/);
    expect(await (await server.start()).names()).toEqual(['a']);
    await server.stop();
    expect(await initialize(server, '--force')).toMatch(/^0 Force enabled/);
    expect(await (await server.start()).names()).toEqual([]);
  });

  it('exits with 1 and changes nothing on bad arguments or files', async () => {
    const server = await ConfiguredServer.alone();
    for (const word of ['-h', '--what', '--myid=one', 'more']) expect(await initialize(server, word)).toMatch(/^1 ./);
    writeFileSync(server.zooCfg, 'dataDir=');
    expect(await initialize(server)).toMatch(/^1 Unable to determine dataDir/);
    rmSync(server.zooCfg);
    expect(await initialize(server)).toMatch(/^1 Unable to find config file/);
    expect(existsSync(server.dataDir)).toBe(false);
  });
});

describe('cleanup', () => {
  const snapshotsOf = ({ dataDir }: ConfiguredServer): string[] =>
    snapshotsIn(readdirSync(join(dataDir, 'version-2'))).map(({ name }) => join(dataDir, 'version-2', name));

  /** Each start writes a snapshot and begins a log. */
  async function withSixSnapshots(): Promise<ConfiguredServer> {
    const server = await ConfiguredServer.alone('autopurge.purgeInterval=0');
    for (let count = 1; count <= 6; count++) {
      await (await (await server.start()).connect()).create(`/${count}`);
      await expect.poll(() => snapshotsOf(server), { interval: 10 }).toHaveLength(count);
    }
    return server;
  }

  function damage(path: string): void {
    const bytes = readFileSync(path);
    bytes[10] ^= 1;
    writeFileSync(path, bytes);
  }

  it('keeps the newest snapshots and their logs, while the server runs', async () => {
    const server = await withSixSnapshots();
    const before = snapshotsOf(server);
    expect(await zkserver('cleanup', '--config', server.folder, '-n', '4')).toMatch(
      /^0 Removing file: .+\t.+log\.1\n(Removing file: .+\t.+snapshot\.\d\n?){2}$/,
    );
    expect(await zkserver('cleanup', server.dataLogDir, server.dataDir, '-n', '3')).toMatch(/^0 Removing/);
    expect(snapshotsOf(server)).toEqual(before.slice(0, 3));
    before.slice(0, 2).forEach(damage);
    expect(await (await server.start()).names()).toHaveLength(6);
  });

  it.each([
    ...[1, 2, 3, 4, 5].map((count) => ['list', count] as const),
    ...[1, 3, 4].map((count) => ['remove', count] as const),
  ])('goes on if another purge removes the oldest files during its %s number %i', async (call, count) => {
    const server = await withSixSnapshots();
    await server.stop();
    const before = snapshotsOf(server);
    const logs = join(server.dataLogDir, 'version-2');
    const real = FileDisk.prototype[call];
    using calls = vi.spyOn(FileDisk.prototype, call).mockImplementation(function (...words) {
      const listed = call === 'list' ? real.call(this) : undefined;
      if (calls.mock.calls.length === count)
        for (const path of [...before.slice(-2), join(logs, 'log.1')]) rmSync(path, { force: true });
      return listed ?? real.apply(this, words);
    });
    expect(await zkserver('cleanup', `--configfile=${server.zooCfg}`, '-n', '3')).toMatch(/^0 Removing/);
    expect(calls.mock.calls.length).toBeGreaterThanOrEqual(count);
    expect(snapshotsOf(server)).toEqual(before.slice(0, 3));
    expect(await (await server.start()).names()).toHaveLength(6);
  });

  it('brings back no snapshot that another purge has removed after the list', async () => {
    const server = await withSixSnapshots();
    const disk = new FileDisk(join(server.dataDir, 'version-2'));
    const [before, listed] = [snapshotsOf(server), disk.list()];
    for (const path of before.slice(3)) rmSync(path);
    using _ = vi.spyOn(FileDisk.prototype, 'list').mockReturnValue(listed);
    expect(await zkserver('cleanup', `--configfile=${server.zooCfg}`, '-n', '3')).toBe('0 ');
    expect(snapshotsOf(server)).toEqual(before.slice(0, 3));
  });

  it('keeps an intact snapshot, and everything if there is none', async () => {
    const server = await withSixSnapshots();
    const before = snapshotsOf(server);
    const cleanup = () => zkserver('cleanup', `--configfile=${server.zooCfg}`, '-n', '3');
    before.slice(0, 3).forEach(damage);
    expect(await cleanup()).toMatch(/^0 .*checksum/);
    damage(before[3]);
    expect(await cleanup()).toMatch(/^1 .*no snapshot is intact/s);
    expect(snapshotsOf(server)).toEqual(before.slice(0, 4));
  });

  it('exits with 1 for a count below 3 or a missing folder, and creates nothing', async () => {
    const { folder, dataDir } = await ConfiguredServer.alone();
    for (const words of [[folder], [folder, '-n', '2'], [folder, '-n', 'x'], [dataDir, '-n', '3']])
      expect(await zkserver('cleanup', ...words)).toMatch(/^1 .*usage/s);
    expect(await zkserver('cleanup', folder, '-n', '3')).toMatch(/^0 /);
    expect(readdirSync(folder)).toEqual(['zoo.cfg']);
  });
});
