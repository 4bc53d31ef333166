import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, sep } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { toPropertyValue } from 'zookeeper-protocol-ts/internal';
import { FolderChoice } from './config-folder.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'config-folder-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

/** What the name is to us, and to the original. */
const names = () => [join(folder, 'données'), join(folder, 'donnÃ©es')] as const;

function choose(): ReturnType<FolderChoice['choose']> {
  const [name, ofOriginal] = names();
  return new FolderChoice('zoo.cfg', `dataDir=${toPropertyValue(ofOriginal)}\n`).choose('dataDir', name);
}

test('a name outside of ASCII means the folder that the original opens, which is said', () => {
  const [name, ofOriginal] = names();
  const { folder: chosen, warning } = choose();
  expect(chosen).toBe(ofOriginal);
  expect(warning).toContain('reads ISO-8859-1');
  expect(warning).toContain(`${toPropertyValue(folder + sep)}donn\\u00e9es`);
  mkdirSync(name);
  expect(choose().folder).toBe(ofOriginal);
});

test.each(['version-2', 'myid'])('it means the other folder where only that has a %s', (file) => {
  const [name] = names();
  mkdirSync(join(name, file), { recursive: true });
  expect(choose()).toEqual({ folder: name, warning: expect.stringContaining('Apache ZooKeeper reads ISO-8859-1') });
});

test('it means neither where both hold data', () => {
  for (const name of names()) mkdirSync(join(name, 'version-2'), { recursive: true });
  expect(choose).toThrow(/zoo\.cfg: dataDir: both .* hold data; the name is in UTF-8/);
});

test('any other name means what it says', () => {
  expect(new FolderChoice('zoo.cfg', undefined).choose('dataDir', '/données')).toEqual({ folder: '/données' });
  expect(new FolderChoice('zoo.cfg', 'dataDir=/d\n#Ã©').choose('dataDir', '/d')).toEqual({ folder: '/d' });
});
