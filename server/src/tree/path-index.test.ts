import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { PathIndex, PROBES_MAX } from './path-index.ts';
import { ZnodePath } from './znode-path.ts';

/** An index of the paths /0, /1 and so on, each under its number. */
function indexWith(hashOf?: (id: number) => number) {
  const paths = { hasPath: vi.fn((id, path) => `${path}` === `/${id}`), pathOf: vi.fn((id) => `/${id}`) };
  const pathOf = (id: number) => Object.assign(ZnodePath.of(`/${id}`), hashOf && { hash: hashOf(id) });
  return { index: new PathIndex<number>(paths), paths, pathOf };
}

it.each([
  ['their own hashes', undefined],
  ['one hash', () => 5],
  ['neighbouring hashes', (id: number) => id % 7],
  ['hashes that wrap around the end of a table', (id: number) => 0xfffd + (id % 6)],
  ['scattered hashes in one shard', (id: number) => (id * id) % 509],
])('is a map of paths with %s', (_, hashOf) => {
  fc.assert(
    fc.property(fc.array(fc.nat(299), { maxLength: 600, size: 'max' }), (ids) => {
      const { index, pathOf } = indexWith(hashOf);
      const model = new Set<number>();
      for (const id of ids) {
        if (model.delete(id)) index.delete(pathOf(id), id);
        else {
          index.add(pathOf(id), id);
          model.add(id);
        }
      }
      const all = Array.from({ length: 300 }, (_, id) => id);
      expect(all.map((id) => index.get(pathOf(id)))).toEqual(all.map((id) => (model.has(id) ? id : undefined)));
      expect(index.size).toBe(model.size);
    }),
    { numRuns: 12, seed: 1 },
  );
});

it('compares a limited number of paths, however many collide', () => {
  const { index, paths, pathOf } = indexWith(() => 5);
  for (let id = 0; id <= PROBES_MAX; id++) index.add(pathOf(id), id);
  expect(paths.pathOf.mock.calls).toEqual([[PROBES_MAX]]);
  expect(index.get(pathOf(PROBES_MAX))).toBe(PROBES_MAX);
  expect(paths.hasPath).toHaveBeenCalledTimes(PROBES_MAX);
  index.delete(pathOf(PROBES_MAX), PROBES_MAX);
  expect(index.get(pathOf(PROBES_MAX))).toBeUndefined();
});

it('finds ordinary paths with one comparison, and keeps no string of them', () => {
  const { index, paths, pathOf } = indexWith();
  for (let id = 0; id < 5000; id++) index.add(pathOf(id), id);
  for (let id = 0; id < 10_000; id++) index.get(pathOf(id));
  expect([paths.hasPath.mock.calls.length, paths.pathOf.mock.calls.length]).toEqual([5000, 0]);
});

it('finds a path at the last probe after the first one is deleted', () => {
  const last = PROBES_MAX - 1;
  const { index, pathOf } = indexWith((id) => id % last);
  for (let id = 0; id <= last; id++) index.add(pathOf(id), id);
  index.delete(pathOf(0), 0);
  expect(index.get(pathOf(last))).toBe(last);
});
