import { expect, test, vi } from 'vitest';
import { AncestorFilter, nearestExisting } from './ancestors.ts';

const pathOf = (depth: number): string => '/a'.repeat(depth) || '/';

test.each([0, 1, 500, 999, 1000])('the nearest existing znode at depth %i of 1000 takes few lookups', (depth) => {
  const find = vi.fn((path: string) => (pathOf(depth).startsWith(path) ? path : undefined));
  expect(nearestExisting(pathOf(1000), find)).toBe(pathOf(depth));
  expect(find.mock.calls.length).toBeLessThan(12);
});

test('the filter keeps an ancestor until it was deleted as often as added', () => {
  const filter = new AncestorFilter();
  for (const path of ['/', '/a', '/a/a', '/a/a', '/b', pathOf(9)]) filter.add(path);
  for (const path of ['/a', '/a/a']) filter.delete(path);
  expect(filter.candidatesAbove(pathOf(9))).toEqual(['/a/a', '/']);
});
