import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { RunLog } from '../../ports.ts';
import { isWine } from '../wine.fixture.ts';
import { type FolderLock, lockAddress, lockFolder, machineAddress, Others } from './folder-lock.ts';

let above: string;
let folder: string;
let lines: string[];

const log = (line: string): void => void lines.push(line);
const runLog: RunLog = { info: log, warn: log, error: log };
const lock = (path = folder, waitMs = 0): Promise<FolderLock> => lockFolder(path, { runLog, waitMs });

beforeEach(() => {
  above = mkdtempSync(join(tmpdir(), 'folder-lock-'));
  folder = join(above, 'version-2');
  mkdirSync(folder);
  lines = [];
});

afterEach(() => rmSync(above, { recursive: true }));

const isWindows = process.platform === 'win32';
const NO_SOCKET_FILES = 'Windows has no socket files';
const SHARED_PIPES = 'Wine lets two servers listen on one named pipe';

describe('a folder', () => {
  beforeEach(({ skip }) => skip(isWine, SHARED_PIPES));

  test('has one user at a time, who is named to others', async () => {
    const first = await lock();
    await expect(lock()).rejects.toMatchObject({
      code: 'FOLDER_IN_USE',
      message: `${folder}: the folder is in use by this same process (${process.pid})`,
    });
    await first.release();
    await first.release();
    await (await lock()).release();
  });

  test('is handed over to who waits, without a word to the next one', async () => {
    const first = await lock();
    const second = lock(folder, 60_000);
    await expect
      .poll(() => lines)
      .toEqual([`${folder}: waiting for this same process (${process.pid}) to leave the folder`]);
    await first.release();
    await (await second).release();
    expect(readdirSync(above)).toEqual(['version-2']);
  });

  test('is given to one of many who come at the same moment', async () => {
    const outcomes = await Promise.allSettled(Array.from({ length: 8 }, () => lock(folder, 1000)));
    const winners = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []));
    expect(winners).toHaveLength(1);
    await winners[0]?.release();
    expect(readdirSync(above)).toEqual(['version-2']);
  });

  test('shows the socket beside it, where no list of its files has it', async ({ skip }) => {
    skip(isWindows, NO_SOCKET_FILES);
    const first = await lock();
    expect(readdirSync(folder)).toEqual([]);
    expect(readdirSync(above)).toEqual([expect.stringMatching(/^in-use\..*\.program\.\d+\./), 'version-2']);
    await first.release();
  });

  test('is the same by another name, and through a link', async () => {
    symlinkSync(folder, join(above, 'link'), 'junction');
    const first = await lock(join(above, 'link'));
    await expect(lock()).rejects.toMatchObject({ code: 'FOLDER_IN_USE' });
    await first.release();
  });

  test('may have a path that is too long for a socket', async () => {
    const long = join(above, 'ä'.repeat(60), 'x'.repeat(200), 'version-2');
    mkdirSync(long, { recursive: true });
    const first = await lock(long);
    await expect(lock(long)).rejects.toMatchObject({ code: 'FOLDER_IN_USE' });
    await first.release();
    expect(readdirSync(join(long, '..'))).toEqual(['version-2']);
  });

  test('is locked on macOS, whose temporary folder is itself too long for a socket', async ({ skip }) => {
    skip(isWindows, NO_SOCKET_FILES);
    const long = join(above, 'T'.repeat(48));
    mkdirSync(join(long, 'version-2'), { recursive: true });
    const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('darwin');
    vi.stubEnv('TMPDIR', long);
    onTestFinished(() => {
      platform.mockRestore();
      vi.unstubAllEnvs();
    });
    const first = await lock(join(long, 'version-2'));
    expect(lines).toEqual([]);
    await expect(lock(join(long, 'version-2'))).rejects.toMatchObject({ code: 'FOLDER_IN_USE' });
    await first.release();
  });

  test('is free when nobody listens on what was left there', async ({ skip }) => {
    skip(isWindows, NO_SOCKET_FILES);
    writeFileSync(join(above, 'in-use.0.zkserver.1.1.web-1'), 'a copy of a socket');
    const first = await lock();
    expect(lines).toEqual([expect.stringContaining('process 1 on host web-1 has not closed this folder')]);
    expect(readdirSync(above)).toHaveLength(2);
    await first.release();
  });

  test('is in use by a process of another container, or of an unknown version', async ({ skip }) => {
    skip(isWindows, NO_SOCKET_FILES);
    for (const [name, user] of [
      ['in-use.0.zkserver.1.77.web-1', 'process 1 of another container (host web-1)'],
      ['in-use.0.version-9', 'another process'],
    ] as const) {
      // With its own name, the path would be too long for a socket on macOS.
      const server = createServer().listen(join(above, 's'));
      renameSync(join(above, 's'), join(above, name));
      await expect(lock()).rejects.toThrow(`the folder is in use by ${user}`);
      await new Promise((resolve) => server.close(resolve));
    }
  });
});

describe('an address of the machine', () => {
  const take = (waitMs = 0): Promise<FolderLock> =>
    lockAddress(machineAddress(folder), new Others(folder, { runLog, waitMs }));

  test('has one user at a time, and is handed over', async ({ skip }) => {
    skip(process.platform !== 'linux' && !isWindows, 'only Linux and Windows have such addresses');
    skip(isWine, SHARED_PIPES);
    const first = await take();
    await expect(take()).rejects.toThrow(`the folder is in use by this same process (${process.pid})`);
    const second = take(60_000);
    await first.release();
    await (await second).release();
  });

  test('is another one for each folder, and the same by each of its names', ({ skip }) => {
    skip(isWine, 'Wine makes no links');
    symlinkSync(folder, join(above, 'link'), 'junction');
    expect(machineAddress(join(above, 'link'), 'win32')).toBe(machineAddress(folder, 'win32'));
    expect(machineAddress(above, 'win32')).not.toBe(machineAddress(folder, 'win32'));
    expect(machineAddress(folder, 'win32')).toMatch(/^\\\\\.\\pipe\\zookeeper-data-[0-9a-f]{32}$/);
  });
});
