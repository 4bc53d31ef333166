import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, inject, it } from 'vitest';
import { correctionsOf } from './corrections.ts';

const corrections = correctionsOf(inject('commit'));

it('each correction names one test or export, and its reason', () => {
  for (const correction of corrections) {
    const { test, export: type, reason, ...rest } = correction;
    expect(
      [test, type].filter((name) => typeof name === 'string' && name !== ''),
      JSON.stringify(correction),
    ).toHaveLength(1);
    expect(reason, JSON.stringify(correction)).toMatch(/\w+ \w+/);
    expect(rest).toEqual({});
  }
});

it('no two corrections name the same', () => {
  const names = corrections.map(({ test, export: type }) => test ?? type);
  expect(names.filter((name, i) => names.indexOf(name) !== i)).toEqual([]);
});

it('the files of corrected tests exist', () => {
  const files = corrections.flatMap(({ test }) => (test === undefined ? [] : [test.split(' > ')[0] ?? '']));
  const folders = [inject('project'), fileURLToPath(new URL('.', import.meta.url))];
  expect(files.filter((file) => !folders.some((folder) => existsSync(join(folder, file))))).toEqual([]);
});
