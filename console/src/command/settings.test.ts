import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readPassword } from './settings.ts';

it('there is no password unless ZKCONSOLE_PASSWORD or ZKCONSOLE_PASSWORD_FILE sets one', () => {
  const folder = mkdtempSync(join(tmpdir(), 'console-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'password');
  writeFileSync(file, 'stored\n');
  expect(readPassword({})).toBeUndefined();
  expect(readPassword({ ZKCONSOLE_PASSWORD: 'given' })).toBe('given');
  expect(readPassword({ ZKCONSOLE_PASSWORD_FILE: file })).toBe('stored');
});
