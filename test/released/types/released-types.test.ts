import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, inject, it } from 'vitest';
import { CORRECTED_TYPES } from './corrected-types.ts';
import { compareTypes } from './published-types.ts';

let differences: readonly string[];

/** Two packages publish each type, and a correction is stated once. */
const withoutPackage = (difference: string): string => difference.slice(difference.indexOf(' ') + 1);

beforeAll(() => {
  const project = inject('project');
  differences = compareTypes(join(project, 'released'), project).map(({ name, what }) => `${name}: ${what}`);
});

it('what programs could import, pass and get is still there', () => {
  const corrected = Object.values(CORRECTED_TYPES).flat();
  expect(differences.filter((each) => !corrected.includes(withoutPackage(each)))).toEqual([]);
});

it('each corrected type differs from its release as stated', () => {
  const releases = readdirSync(new URL('../fixtures', import.meta.url));
  expect(releases).toEqual(expect.arrayContaining(Object.keys(CORRECTED_TYPES)));
  const found = differences.map(withoutPackage);
  expect((CORRECTED_TYPES[inject('commit')] ?? []).filter((each) => !found.includes(each))).toEqual([]);
});
