import { join } from 'node:path';
import { beforeAll, expect, inject, it } from 'vitest';
import { correctionsOf } from '../corrections.ts';
import { compareTypes } from './published-types.ts';
import type { Break } from './type-comparison.ts';

let breaks: readonly Break[];
const corrected = correctionsOf(inject('commit')).flatMap(({ export: name }) => (name === undefined ? [] : [name]));

beforeAll(() => {
  const project = inject('project');
  breaks = compareTypes(join(project, 'released'), project);
});

it('what programs could import, pass and get is still there', () => {
  const broken = breaks.filter(({ name }) => !corrected.includes(name));
  expect(broken.map(({ name, what }) => `${name}: ${what}`)).toEqual([]);
});

it('each corrected export has changed', () => {
  expect(corrected.filter((name) => !breaks.some((each) => each.name === name))).toEqual([]);
});
