import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { FOREGROUND, isRunning, isServerOf, PidFile } from './pid-file.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'pid-file-'));
});

afterEach(() => rmSync(folder, { recursive: true }));

describe('a pid file', () => {
  test('holds a number as the original writes it, until it is removed', () => {
    const file = new PidFile(join(folder, 'pid'));
    expect(file.read()).toBeUndefined();
    file.write(4711);
    expect(file.read()).toBe(4711);
    file.remove();
    file.remove();
    expect(file.read()).toBeUndefined();
  });

  test('may end with a line end; anything but a number says nothing', () => {
    const file = new PidFile(join(folder, 'pid'));
    writeFileSync(file.path, '12\r\n');
    expect(file.read()).toBe(12);
    for (const text of ['', '0', '-1', '1 2', 'x', '99999999999']) {
      writeFileSync(file.path, text);
      expect(file.read()).toBeUndefined();
    }
  });
});

test('a device instead of a pid file is neither read nor removed', ({ skip }) => {
  skip(process.platform !== 'linux', 'only Linux has /dev/full');
  const file = new PidFile(join(folder, 'pid'));
  symlinkSync('/dev/full', file.path);
  expect(() => file.write(4711)).toThrow('ENOSPC');
  expect(file.read()).toBeUndefined();
  file.remove();
  expect(readlinkSync(file.path)).toBe('/dev/full');
});

describe('a process', () => {
  beforeEach(({ skip }) => skip(process.platform !== 'linux', 'only Linux has /proc'));

  /** Behaves as if it were a server of this file. */
  const serverOf = (file: string, word = FOREGROUND) =>
    spawn(process.execPath, ['-e', 'process.stdin.resume()', '--', word, file], { cwd: folder, stdio: 'pipe' });

  test.each([FOREGROUND, 'org.apache.zookeeper.server.quorum.QuorumPeerMain'])(
    'is known by its command line as the server of one zoo.cfg: %s',
    async (word) => {
      writeFileSync(join(folder, 'a.cfg'), '');
      writeFileSync(join(folder, 'b.cfg'), '');
      mkdirSync(join(folder, 'sub'));
      const child = serverOf('sub/../a.cfg', word);
      await once(child, 'spawn');
      const pid = child.pid ?? 0;
      await expect.poll(() => isServerOf(pid, join(folder, 'a.cfg'))).toBe(true);
      expect(isServerOf(pid, join(folder, 'b.cfg'))).toBe(false);
      expect(isServerOf(process.pid, join(folder, 'a.cfg'))).toBe(false);
      expect(isRunning(pid)).toBe(true);
      const ended = once(child, 'exit');
      child.kill('SIGKILL');
      await ended;
      expect(isServerOf(pid, join(folder, 'a.cfg'))).toBe(false);
      expect(isRunning(pid)).toBe(false);
    },
  );
});
