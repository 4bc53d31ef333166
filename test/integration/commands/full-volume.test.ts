/** `zkserver` on a small tmpfs, which a mount namespace of this test holds. Needs a superuser. */
// @module-tag long
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { connect, ZooKeeper } from 'zookeeper-client-ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';

const ZKSERVER = [process.execPath, fileURLToPath(new URL('../../../dist/zkserver.js', import.meta.url))];
const MIB = 1024 * 1024;
const VOLUME_BYTES = 32 * MIB;
const VALUE = Buffer.alloc(200_000, 1);
const PURGES = 'autopurge.purgeInterval=1';
const NO_PURGES = 'autopurge.purgeInterval=0';

let folder: string;
let spare: string;
let port: number;
/** Runs a command in the namespace. */
let inside: string[];
/** `version-2`, as this process sees it. */
let files: string;
/** The version of `/0` that the last acknowledged write has made. */
let acknowledged: number;

beforeEach(async ({ skip }) => {
  skip(spawnSync('unshare', ['-m', 'true']).status !== 0, 'there are no mount namespaces here');
  // The spare folder must be on a disk, and /tmp may be in memory.
  folder = fs.mkdtempSync('/var/tmp/full-');
  spare = join(folder, 'spare');
  for (const name of ['data', 'spare']) fs.mkdirSync(join(folder, name));
  const script = `mount -t tmpfs -o size=${VOLUME_BYTES} none ${folder}/data && echo mounted && exec sleep 600`;
  const holder = await GuardedProcess.start(['unshare', '-m', 'sh', '-c', script], join(folder, 'output'));
  onTestFinished(async () => {
    await holder.end('SIGKILL');
    fs.rmSync(folder, { recursive: true });
  });
  await expect.poll(output).toContain('mounted');
  inside = ['nsenter', '-m', '-t', String(holder.pid)];
  files = `/proc/${holder.pid}/root${folder}/data/version-2`;
  [port = 0] = await freePorts(1);
  acknowledged = 0;
});

const output = (): string => fs.readFileSync(join(folder, 'output'), { encoding: 'utf8', flag: 'a+' });
const freeBytes = (): number => fs.statfsSync(files).bavail * fs.statfsSync(files).bsize;
const command = (...words: string[]): string[] => [...inside, 'env', `ZOO_SPARE_DIR=${spare}`, ...ZKSERVER, ...words];

async function start(...settings: string[]): Promise<GuardedProcess> {
  const lines = [`dataDir=${folder}/data`, `clientPort=${port}`, 'clientPortAddress=127.0.0.1'];
  fs.writeFileSync(join(folder, 'zoo.cfg'), [...lines, 'admin.enableServer=false', ...settings].join('\n'));
  const from = output().length;
  const server = await GuardedProcess.start(command('start-foreground', `${folder}/zoo.cfg`), join(folder, 'output'));
  onTestFinished(async () => void (await server.end('SIGKILL')));
  await expect.poll(() => server.hasExited || output().includes('serving on', from), { timeout: 30_000 }).toBe(true);
  return server;
}

function cleanup(count = 3): string {
  const [program = '', ...words] = command('cleanup', `${folder}/data`, '-n', String(count));
  const { status, stdout, stderr } = spawnSync(program, words, { encoding: 'utf8' });
  return `${status} ${stdout}${stderr}`;
}

/** Makes a tree of so many bytes, and writes twice the volume, with many writes under way. @returns any error */
async function write(treeBytes: number): Promise<unknown> {
  await using client = new ZooKeeper({ connectString: `127.0.0.1:${port}` });
  try {
    for (let i = 0; i * VALUE.length < treeBytes; i++) await client.create(`/${i}`, { data: VALUE });
    const writes = Array.from({ length: (2 * VOLUME_BYTES) / VALUE.length }, async () => {
      acknowledged = Math.max((await client.setData('/0', VALUE)).version, acknowledged);
    });
    await Promise.all(writes);
    return undefined;
  } catch (error) {
    return error;
  }
}

/** Leaves one log, the snapshot of an empty tree, and less room than the tree needs. */
async function fill(): Promise<void> {
  const server = await start(NO_PURGES);
  const client = new ZooKeeper({ connectString: `127.0.0.1:${port}` });
  for (let i = 0; i < 10; i++) await client.create(`/${i}`, { data: VALUE });
  const writeOn = async (): Promise<never> => {
    for (;;) acknowledged = (await client.setData('/0', VALUE)).version;
  };
  await expect(writeOn()).rejects.toMatchObject({ code: 'CONNECTION_LOSS' });
  // It would wait for a server for its whole session timeout.
  void client.close();
  expect(await server.exited).toBe(1);
  expect(freeBytes()).toBe(0);
}

async function expectAllWrites(): Promise<void> {
  await using client = await connect(`127.0.0.1:${port}`);
  expect((await client.checkExists('/0'))?.version).toBeGreaterThanOrEqual(acknowledged);
  await client.setData('/0', VALUE);
}

function expectFreed(): void {
  expect(freeBytes()).toBeGreaterThan(VOLUME_BYTES / 2);
  expect(fs.readdirSync(spare)).toEqual([]);
  expect(fs.readdirSync(files, { withFileTypes: true }).filter((entry) => entry.isSymbolicLink())).toEqual([]);
}

it.each([1, 6, 13])('a server that purges outlasts a burst, with a tree of %d MiB in 32', async (mebibytes) => {
  const server = await start();
  expect(await write(mebibytes * MIB), output()).toBeUndefined();
  await server.end('SIGKILL');
  await start();
  await expectAllWrites();
});

it('a full server names the remedy, and a start with purges frees its volume', async () => {
  await fill();
  expect(output()).toContain('set autopurge.purgeInterval=1 and start again, or run "zkserver cleanup -n 3"');
  await start(PURGES);
  await expectAllWrites();
  expectFreed();
});

it('cleanup frees the volume of a server that does not purge', async () => {
  await fill();
  expect(cleanup()).toMatch(/^0 .*replaces 1 logs/s);
  expectFreed();
  await start();
  await expectAllWrites();
});

it('cleanup leaves the log of a running server, and one that another program has open or has written', async () => {
  await fill();
  const refusal = /^0 the volume is still full, and a server may be using it/;
  const reader = fs.openSync(join(files, 'log.1'), 'r');
  expect(cleanup()).toMatch(refusal);
  fs.closeSync(reader);
  const server = await start(NO_PURGES);
  expect(cleanup()).toMatch(refusal);
  await server.end('SIGKILL');
  fs.rmSync(join(files, 'txnlog-synced'));
  expect(cleanup()).toMatch(refusal);
  expect(fs.readdirSync(files)).toContain('log.1');
});

it.each([
  ['is missing', 'missing', /ENOENT/],
  ['is in memory', 'data', /it is in memory/],
])('nothing is removed if the spare folder %s', async (_, name, reason) => {
  await fill();
  spare = join(folder, name);
  const said = cleanup();
  expect(said).toMatch(reason);
  expect(said).toMatch(/^1 .*Set ZOO_SPARE_DIR to a folder on another disk/s);
  expect(fs.readdirSync(files)).toEqual(expect.arrayContaining(['log.1', 'snapshot.0']));
});

it('without a spare folder, a start and cleanup keep every file, and their advice frees the volume', async () => {
  await fill();
  const [named, log] = [spare, fs.readFileSync(join(files, 'log.1'))];
  spare = '';
  expect(cleanup()).toMatch(/^1 .*so they stay. Set ZOO_SPARE_DIR/s);
  await (await start(PURGES)).end('SIGTERM');
  expect(output()).toContain('so they stay. Set ZOO_SPARE_DIR');
  // Recovery cuts off the write that found no room.
  const intact = VOLUME_BYTES - MIB;
  expect(fs.readFileSync(join(files, 'log.1')).compare(log, 0, intact, 0, intact)).toBe(0);
  spare = named;
  await start(PURGES);
  await expectAllWrites();
  expectFreed();
});

/** One run of a server, which leaves a snapshot of the run before, and a log with so many new znodes. */
async function run(count: number, data: Buffer): Promise<void> {
  const server = await start(NO_PURGES);
  await using client = await connect(`127.0.0.1:${port}`);
  const from = (await client.getChildren('/')).length - 1;
  for (let i = from; i < from + count; i++) await client.create(`/${i}`, { data });
  await client.close();
  await server.end('SIGTERM');
}

const snapshots = (): string[] => fs.readdirSync(files).filter((name) => name.startsWith('snapshot.'));
const fillByOther = (): void => fs.writeFileSync(join(files, '../other'), Buffer.alloc(freeBytes()));

it('small snapshots stay beside a large log that no snapshot can replace', async () => {
  for (let round = 0; round < 4; round++) await run(1, Buffer.alloc(0));
  await run((2 * MIB) / VALUE.length, VALUE);
  const before = snapshots();
  fillByOther();
  spare = '';
  expect(cleanup(10)).toMatch(/^1 .*Set ZOO_SPARE_DIR/s);
  await (await start(PURGES, 'autopurge.snapRetainCount=10')).end('SIGKILL');
  expect([before.length, snapshots()]).toEqual([5, before]);
});

it('a snapshot that is away gets the room of all other files, however small they are', async () => {
  await run(2, Buffer.alloc(50_000));
  const server = await start();
  await expect.poll(snapshots).toHaveLength(2);
  await server.end('SIGTERM');
  const name = snapshots().find((each) => each !== 'snapshot.0') ?? '';
  const away = join(spare, 'zk-spare-abcdef', name);
  fs.cpSync(join(files, name), away);
  fs.rmSync(join(files, name));
  fs.symlinkSync(away, join(files, name));
  fillByOther();
  expect(cleanup()).toMatch(/^0 /);
  expect(fs.readdirSync(spare)).toEqual([]);
  fs.rmSync(join(files, '../other'));
  await start();
  await expectAllWrites();
});

it('small snapshots and padded logs stay if another program has filled the volume', async () => {
  for (let round = 0; round < 3; round++) await run(1, Buffer.alloc(0));
  const before = fs.readdirSync(files).filter((name) => /^(snapshot|log)\./.test(name));
  fs.writeFileSync(join(files, '../other'), Buffer.alloc(freeBytes() - MIB));
  expect(cleanup()).toMatch(/^0 .*see what else fills the volume/s);
  expect(fs.readdirSync(files)).toEqual(expect.arrayContaining(before));
  await start(PURGES);
  await expectAllWrites();
  expect(snapshots().length).toBeGreaterThanOrEqual(3);
});

it('after a crash has left the snapshot in the spare folder, a start fetches it, and refuses to do without', async () => {
  await fill();
  cleanup();
  const name = fs.readdirSync(files).find((file) => file.startsWith('snapshot.')) ?? '';
  const away = join(spare, 'zk-spare-abcdef', name);
  const bytes = fs.readFileSync(join(files, name));
  fs.rmSync(join(files, name));
  fs.symlinkSync(away, join(files, name));
  expect(await (await start()).exited).not.toBe(0);
  expect(output()).toContain(`it links to ${away}, which is missing`);
  fs.mkdirSync(join(away, '..'));
  fs.writeFileSync(away, bytes);
  await start();
  await expectAllWrites();
  expectFreed();
});
