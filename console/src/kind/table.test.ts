import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { KINDS } from './table.ts';

const namesIn = (folder: string): string[] =>
  readdirSync(new URL(folder, import.meta.url))
    .filter((file) => !/^table\.|\.test\./.test(file))
    .map((file) => file.replace(/\.tsx?$/, ''))
    .sort();

it('each kind of the table has a module of its name in the back end, and one on the page', () => {
  const names = KINDS.map(({ name }) => name).sort();
  expect([namesIn('./'), namesIn('../../page/kind/')]).toEqual([names, names]);
});
