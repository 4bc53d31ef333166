/** The files of a server: where they are, when they are written, and what a restart makes of them. */
import { mkdtemp, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { CreateMode, OPEN_ACL, operations, toHex } from 'zookeeper-protocol-ts';
import { StorageError, ZooKeeperServer, type ZooKeeperServerOptions } from 'zookeeper-server-ts';
import { RawConnection } from '../../support/server/raw-connection.ts';

let folder: string;
let lines: string[];

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'zkserver-storage-'));
  lines = [];
});

afterEach(() => rm(folder, { recursive: true, force: true }));

function start(options: Partial<ZooKeeperServerOptions> = {}): Promise<ZooKeeperServer> {
  const log = (line: string) => void lines.push(line);
  return ZooKeeperServer.start({
    dataDir: join(folder, 'data'),
    clientPort: 0,
    clientPortAddress: '127.0.0.1',
    preallocateBytes: 64 * 1024,
    runLog: { info: log, warn: log, error: log },
    ...options,
  });
}

const filesIn = async (dir: string): Promise<string[]> =>
  (await readdir(join(folder, dir, 'version-2'))).filter((name) => name !== 'data-id').sort();

async function create(server: ZooKeeperServer, count: number, name = 'n'): Promise<void> {
  const { connection } = await RawConnection.withSession(server.address.port);
  for (let i = 0; i < count; i++) {
    const request = { path: `/${name}${i}`, data: Buffer.from(name), acl: OPEN_ACL, flags: CreateMode.PERSISTENT };
    expect((await connection.call(operations.create, request)).err).toBe(0);
  }
  connection.destroy();
}

async function childrenOf(server: ZooKeeperServer, path: string): Promise<string[]> {
  const { connection } = await RawConnection.withSession(server.address.port);
  const { body } = await connection.call(operations.getChildren, { path, watch: false });
  connection.destroy();
  return [...(body?.children ?? [])].sort();
}

/** Waits for a file that is written in the background. */
async function untilFiles(dir: string, condition: (names: string[]) => boolean): Promise<string[]> {
  await expect.poll(async () => condition(await filesIn(dir))).toBe(true);
  return filesIn(dir);
}

describe('the files of a server', () => {
  it('begin with an empty snapshot, and get a log with the first transaction', async () => {
    await using server = await start();
    expect(await filesIn('data')).toEqual(['snapshot.0']);
    await create(server, 1);
    expect(await filesIn('data')).toEqual(['log.1', 'purge-from', 'snapshot.0', 'txnlog-synced']);
  });

  it('lie in two folders when dataLogDir is another one, and are found there again', async () => {
    const options = { dataLogDir: join(folder, 'log') };
    const first = await start(options);
    await create(first, 2);
    await first.close();
    expect(await filesIn('data')).toEqual(['purge-from', 'snapshot.0']);
    expect(await filesIn('log')).toEqual(['log.1', 'txnlog-synced']);
    await using again = await start(options);
    expect(await childrenOf(again, '/')).toEqual(['n0', 'n1', 'zookeeper']);
  });

  it('are missed when the disk of the log is not mounted', async () => {
    const options = { dataLogDir: join(folder, 'log') };
    const first = await start(options);
    await create(first, 2);
    await first.close();
    await rename(join(folder, 'log'), join(folder, 'unmounted'));
    const way = `To start without it, .* remove ${join(folder, 'data', 'txnlog-location')}$`;
    for (const dataLogDir of [options.dataLogDir, join(folder, 'data')]) {
      const refused = { code: 'LOG_MISSING', message: expect.stringMatching(`${dataLogDir}/version-2: .*${way}`) };
      await expect(start({ dataLogDir })).rejects.toMatchObject(refused);
    }
    await rm(join(folder, 'log'), { recursive: true });
    await rename(join(folder, 'unmounted'), join(folder, 'log'));
    await using again = await start(options);
    expect(await childrenOf(again, '/')).toEqual(['n0', 'n1', 'zookeeper']);
  });

  it('are no more than a snapshot before the first write, whatever becomes of an empty folder', async () => {
    await (await start({ dataLogDir: join(folder, 'log') })).close();
    await rm(join(folder, 'log'), { recursive: true });
    await using again = await start({ dataLogDir: join(folder, 'other') });
    expect(await childrenOf(again, '/')).toEqual(['zookeeper']);
  });

  it('lie in one folder when dataLogDir is the same by another name', async () => {
    const options = { dataLogDir: join(folder, 'data', '..', '.', 'data') };
    await (await start(options)).close();
    await using again = await start({ dataLogDir: `${folder}/data/` });
    await create(again, 1);
    expect(await filesIn('data')).toContain('snapshot.0');
  });

  it('are refused when they lie in the wrong folder', async () => {
    const first = await start();
    await create(first, 1);
    await first.close();
    await expect(start({ dataLogDir: join(folder, 'log') })).rejects.toMatchObject({ code: 'FOLDERS_MIXED' });
  });

  it('get a snapshot and a new log by snapCount, compressed if it is asked for', async () => {
    const server = await start({ snapCount: 20, snapshotCompression: 'gz' });
    await create(server, 60);
    await untilFiles('data', (names) => names.filter((name) => /^snapshot\..*\.gz$/.test(name)).length >= 3);
    expect((await filesIn('data')).filter((name) => name.startsWith('log.')).length).toBeGreaterThan(2);
    await server.close();
    await using again = await start();
    expect(await childrenOf(again, '/')).toHaveLength(61);
    expect(lines.some((line) => /^recovered snapshot\.[0-9a-f]+\.gz and \d+ transactions/.test(line))).toBe(true);
  });

  it('get a snapshot of what was replayed, so that the next start is short', async () => {
    const server = await start();
    await create(server, 3);
    await server.close();
    const again = await start();
    await untilFiles('data', (names) => names.includes('snapshot.4'));
    await again.close();
    lines.length = 0;
    await using third = await start();
    expect(lines).toContainEqual(`recovered snapshot.4 and 0 transactions from 1 logs, up to zxid ${toHex(4n)}`);
    expect(await childrenOf(third, '/')).toHaveLength(4);
  });

  it('are purged when they are old, and what stays is enough', async () => {
    const server = await start({ snapCount: 10, purgeIntervalMs: 50 });
    await create(server, 100);
    const names = await untilFiles('data', (present) => !present.includes('snapshot.0') && !present.includes('log.1'));
    expect(names.filter((name) => name.startsWith('snapshot.')).length).toBeGreaterThanOrEqual(3);
    await server.close();
    await using again = await start();
    expect(await childrenOf(again, '/')).toHaveLength(101);
  });

  it('get a new snapshot at the close, if all were deleted', async () => {
    const server = await start();
    await create(server, 3);
    await rm(join(folder, 'data', 'version-2', 'snapshot.0'));
    await server.close();
    await rm(join(folder, 'data', 'version-2', 'log.1'));
    await rm(join(folder, 'data', 'version-2', 'txnlog-synced'));
    await using again = await start();
    expect(await childrenOf(again, '/')).toHaveLength(4);
  });

  it('are measured for a client that has already ended its direction', async () => {
    await using server = await start({ fourLetterWords: new Set(['dirs']) });
    expect(await text(connect(server.address).end('dirs'))).toMatch(/^datadir_size: [1-9]/);
  });

  it('stop the start when a snapshot is all there is, and is damaged; nothing is changed', async () => {
    const server = await start();
    await server.close();
    await writeFile(join(folder, 'data', 'version-2', 'snapshot.0'), Buffer.from('ZKSN'));
    await expect(start()).rejects.toBeInstanceOf(StorageError);
    expect(await filesIn('data')).toEqual(['snapshot.0']);
  });
});

it('a server without an address listens only on loopback', async () => {
  await using server = await ZooKeeperServer.start({ dataDir: folder, clientPort: 0 });
  expect(server.address.host).toBe('127.0.0.1');
});

it('a server warns at its start if the stored tree is full under its memory limit', async () => {
  const first = await start();
  await create(first, 40, 'n'.repeat(20_000));
  await first.close();
  const warningsUnder = async (mib: number) => {
    lines = [];
    await (await start({ memoryBytesMax: mib * 2 ** 20 })).close();
    return lines.filter((line) => line.includes('fills a memory limit'));
  };
  expect(await warningsUnder(16)).toEqual([]);
  expect(await warningsUnder(8)).toEqual([expect.stringContaining('delete znodes, or raise the limit above 13 MiB')]);
});

it('a server logs that a full tree refuses a znode whose parent is missing', async () => {
  const first = await start();
  await create(first, 40, 'n'.repeat(20_000));
  await first.close();
  await using server = await start({ memoryBytesMax: 8 * 2 ** 20 });
  const { connection } = await RawConnection.withSession(server.address.port);
  const request = { path: '/orders/1', data: Buffer.from('new'), acl: OPEN_ACL, flags: CreateMode.PERSISTENT };
  await connection.call(operations.create, request);
  connection.destroy();
  expect(lines).toContainEqual(expect.stringMatching(/a write of \/orders\/1 is refused: .*fills a memory limit/));
});
