import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { HistoryFile, historyPath, mayHavePassword } from './history-file.ts';

describe('the history of the shell', () => {
  let folder: string;
  let path: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'zkcli-history-'));
    path = join(folder, 'history');
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  it('has the lines of earlier shells, newest first', () => {
    new HistoryFile(path).add('ls /');
    new HistoryFile(path).add('get /größe');
    expect(new HistoryFile(path).lines).toEqual(['get /größe', 'ls /']);
  });

  it('can be read by its owner alone, also where it could be read by others', ({ skip }) => {
    skip(process.platform === 'win32', 'Windows has no file modes');
    new HistoryFile(path).add('ls /');
    expect(statSync(path).mode & 0o777).toBe(0o600);
    chmodSync(path, 0o644);
    new HistoryFile(path);
    expect(statSync(path).mode & 0o777).toBe(0o600);
  });

  it('keeps no line that may hold a password, and none that begins with a space', () => {
    const history = new HistoryFile(path);
    for (const line of ['addauth digest bob:secret', ' get /secret', 'ls /']) history.add(line);
    expect(readFileSync(path, 'utf8')).toBe('ls /\n');
  });

  it.each([
    ['addauth digest bob:secret', true],
    ['"addauth" digest bob:secret', true],
    ['AddAuth digest bob:secret', true],
    ['adduath digest bob:secret', true],
    ['setAcl /a digest:bob:aGFzaA==:cdrwa', true],
    ['setAcl /a world:anyone:r,digest:bob:aGFzaA==:cdrwa', true],
    ['get /services/auth', false],
    ['ls /digests', false],
  ])('%s may hold one: %s', (line, expected) => {
    expect(mayHavePassword(line)).toBe(expected);
  });

  it('is cut when it has grown too long', () => {
    writeFileSync(path, Array.from({ length: 10_001 }, (_, i) => `get /${i}\n`).join(''));
    expect(new HistoryFile(path).lines).toHaveLength(5000);
    expect(readFileSync(path, 'utf8').split('\n').slice(0, 1)).toEqual(['get /5001']);
  });

  it('disturbs nobody where it can not be kept', () => {
    for (const nowhere of ['', join(folder, 'none/history'), folder]) {
      const history = new HistoryFile(nowhere);
      history.add('ls /');
      expect(history.lines).toEqual([]);
    }
    expect(existsSync(path)).toBe(false);
  });

  it('leaves a device in its place as it is', ({ skip }) => {
    skip(process.platform === 'win32', 'Windows has no /dev/null');
    const before = statSync('/dev/null').mode;
    symlinkSync('/dev/null', path);
    new HistoryFile(path).add('ls /');
    expect(statSync('/dev/null').mode).toBe(before);
  });

  it('stands in the home folder, or where a variable says', () => {
    expect(historyPath({})).toMatch(/\.zkcli_history$/);
    expect(historyPath({ ZKCLI_HISTFILE: '/x/y' })).toBe('/x/y');
    expect(historyPath({ ZKCLI_HISTFILE: '' })).toBe('');
  });
});
