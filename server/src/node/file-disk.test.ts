import fs, { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { toZxid, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import type { Done } from '../ports.ts';
import { repairLogs, replayLogs } from '../storage/log-replay.ts';
import { StorageError } from '../storage/storage-error.ts';
import { recordOf } from '../storage/txn-log.fixture.ts';
import { TxnLog } from '../storage/txn-log.ts';
import { Batch } from '../zab/batch.ts';
import { FileDisk } from './file-disk.ts';
import { SystemClock } from './time/system-clock.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'file-disk-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

describe('FileDisk', () => {
  test('creates the folder, and those above it', () => {
    const disk = new FileDisk(join(folder, 'a', 'version-2'));
    expect(disk.list()).toEqual([]);
    expect(statSync(join(folder, 'a', 'version-2')).isDirectory()).toBe(true);
  });

  test('lists files only', () => {
    mkdirSync(join(folder, 'sub'));
    writeFileSync(join(folder, 'b'), '');
    writeFileSync(join(folder, 'a'), '');
    expect(new FileDisk(folder).list()).toEqual(['a', 'b']);
  });

  test.each(['file', 'file/version-2'])('refuses a folder that is a file, or lies below one: %s', (name) => {
    writeFileSync(join(folder, 'file'), '');
    expect(() => new FileDisk(join(folder, name))).toThrow(StorageError);
    expect(() => new FileDisk(join(folder, name))).toThrow(
      `${join(folder, name)}: the folder is a file, or lies below one`,
    );
  });

  test('reports an operation that the system refuses', async () => {
    const disk = new FileDisk(folder);
    const error = await new Promise<Error | null>((resolve) => disk.remove('missing', resolve));
    expect(error).toMatchObject({ code: 'ENOENT' });
  });

  test.each([
    ['EPERM', null],
    ['EIO', { code: 'EIO' }],
  ])(
    'a system that can not sync folders, as Windows, goes without; a broken disk is reported: %s',
    async (code, expected) => {
      vi.spyOn(fs, 'fsync').mockImplementation((_, done) => done(Object.assign(new Error(code), { code })));
      syncBuiltinESMExports();
      try {
        const outcome = await new Promise<Error | null>((resolve) => new FileDisk(folder).syncDirectory(resolve));
        if (expected === null) expect(outcome).toBeNull();
        else expect(outcome).toMatchObject(expected);
      } finally {
        vi.restoreAllMocks();
        syncBuiltinESMExports();
      }
    },
  );

  test('changes nothing any more once it is closed, which waits for what is under way', async () => {
    const disk = new FileDisk(folder);
    const file = disk.open('a');
    const done: string[] = [];
    file.write(0, Buffer.alloc(1024 * 1024), () => done.push('written'));
    await disk.close();
    expect(done).toEqual(['written']);
    expect(() => disk.open('b')).toThrow(`the folder ${folder} is closed`);
    for (const change of [
      (end: Done) => file.write(0, Buffer.from('late'), end),
      (end: Done) => disk.rename('a', 'b', end),
      (end: Done) => disk.remove('a', end),
    ]) {
      expect(await new Promise((resolve) => change(resolve))).toMatchObject({
        message: expect.stringMatching(/is closed$/),
      });
    }
    file.close();
    expect(disk.list()).toEqual(['a']);
  });

  test('allocates ahead of small writes, without changing the size or other bytes', async () => {
    writeFileSync(join(folder, 'a'), 'old contents');
    const file = new FileDisk(folder).open('a');
    const expected = Buffer.alloc(300_000);
    expected.write('old contents');
    const write = (offset: number, length: number) => {
      expected.fill('x', offset, offset + length);
      return new Promise((resolve) => file.write(offset, Buffer.alloc(length, 'x'), resolve));
    };
    await new Promise((resolve) => file.truncate(expected.length, resolve));
    await write(0, 2);
    await write(20, 2);
    await write(100_000, 100_000);
    await write(99_000, 2);
    await write(299_000, 2);
    expect(readFileSync(join(folder, 'a')).equals(expected)).toBe(true);
    file.close();
  });

  test('a write succeeds on a disk that is too full to allocate ahead', async () => {
    const file = new FileDisk(folder).open('a');
    await new Promise((resolve) => file.truncate(100_000, resolve));
    const { writeSync } = fs;
    const spy = vi.spyOn(fs, 'writeSync');
    spy.mockImplementationOnce(writeSync).mockImplementationOnce(() => {
      throw new Error('ENOSPC');
    });
    syncBuiltinESMExports();
    try {
      expect(await new Promise((resolve) => file.write(0, Buffer.from('x'), resolve))).toBeNull();
      expect(spy.mock.calls[1]?.slice(2)).toEqual([0, 64 * 1024, 1]);
      expect(spy.mock.results[1]?.type).toBe('throw');
    } finally {
      vi.restoreAllMocks();
      syncBuiltinESMExports();
      file.close();
    }
  });

  test('names the file that could not be written', async () => {
    const error = Object.assign(new Error('ENOSPC: no space left on device, fdatasync'), { syscall: 'fdatasync' });
    vi.spyOn(fs, 'fdatasync').mockImplementation((_, done) => done(error));
    syncBuiltinESMExports();
    try {
      const file = new FileDisk(folder).open('log.1');
      const outcome = await new Promise<Error | null>((resolve) => file.sync(resolve));
      expect(outcome?.message).toBe(`ENOSPC: no space left on device, fdatasync '${join(folder, 'log.1')}'`);
      file.close();
    } finally {
      vi.restoreAllMocks();
      syncBuiltinESMExports();
    }
  });

  test('reports success as null, also where the runtime calls back with undefined', async () => {
    const calls = ['rename', 'unlink', 'open', 'fsync', 'close', 'write', 'fdatasync', 'ftruncate'] as const;
    for (const name of calls) {
      const original = fs[name] as unknown as (...args: unknown[]) => void;
      vi.spyOn(fs, name).mockImplementation((...args: unknown[]) => {
        const callback = args.pop() as (...results: unknown[]) => void;
        original(...args, (error: unknown, ...results: unknown[]) => callback(error ?? undefined, ...results));
      });
    }
    syncBuiltinESMExports();
    try {
      const disk = new FileDisk(folder);
      const file = disk.open('a');
      const outcome = (run: (done: Done) => void) => new Promise((resolve) => run(resolve));
      expect(await outcome((done) => file.write(0, Buffer.alloc(100_000), done))).toBeNull();
      expect(await outcome((done) => file.truncate(10, done))).toBeNull();
      expect(file.size).toBe(10);
      expect(await outcome((done) => file.sync(done))).toBeNull();
      expect(await outcome((done) => disk.syncDirectory(done))).toBeNull();
      expect(await outcome((done) => disk.rename('a', 'b', done))).toBeNull();
      expect(await outcome((done) => disk.remove('b', done))).toBeNull();
      file.close();
    } finally {
      vi.restoreAllMocks();
      syncBuiltinESMExports();
    }
  });

  test('carries a log that is written, synced, closed and recovered', async () => {
    const disk = new FileDisk(folder);
    const synced: Zxid[] = [];
    const log = new TxnLog({
      disk,
      lastZxid: ZERO_ZXID,
      preallocateBytes: 65_536,
      clock: new SystemClock(),
      onSynced: (zxid) => synced.push(zxid),
      onFailure: (error) => {
        throw error;
      },
    });
    for (let zxid = 1n; zxid <= 100n; zxid++) {
      log.append(Batch.of({ zxid: toZxid(zxid), bytes: recordOf(zxid, 3000) }));
      if (zxid % 30n === 0n) log.roll();
      log.flush();
    }
    const closeError = await new Promise<Error | null>((resolve) => log.close(resolve));
    expect(closeError).toBeNull();
    expect(synced.at(-1)).toBe(100n);
    expect(readFileSync(join(folder, 'log.1')).subarray(0, 8).toString('hex')).toBe('5a4b4c4700000002');

    const applied: bigint[] = [];
    const recovered = new FileDisk(folder);
    const replayed = replayLogs(
      recovered,
      { kind: 'beginning' },
      { apply: ({ stamp }) => void applied.push(stamp.zxid) },
    );
    expect(replayed).toMatchObject({
      lastZxid: 100n,
      transactions: 100,
      files: ['log.1', 'log.1f', 'log.3d', 'log.5b'],
      tornTails: [],
    });
    expect(await new Promise<Error | null>((resolve) => repairLogs(recovered, replayed, resolve))).toBeNull();
    expect(applied).toEqual(Array.from({ length: 100 }, (_, i) => BigInt(i + 1)));
  });
});
