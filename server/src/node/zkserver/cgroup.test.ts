import { expect, test } from 'vitest';
import { cgroupMemoryLimit } from './cgroup.ts';

const NONE = Number.POSITIVE_INFINITY;
const V1_MAX = '9223372036854771712';

const limitOf = (groups: string, mounts: string, files: Record<string, string>): number =>
  cgroupMemoryLimit((path) => ({ '/proc/self/cgroup': groups, '/proc/self/mountinfo': mounts, ...files })[path]);

const v2 = (root = '/', point = '/cg') => `46 36 0:42 ${root} ${point} rw shared:4 - cgroup2 cgroup2 rw\n`;
const v1 = (root = '/') => `40 36 0:36 ${root} /cg/memory rw - cgroup cgroup rw,memory\n`;

test.each([
  ['its own', { '/cg/a/b/memory.max': '300\n', '/cg/a/memory.max': 'max\n' }, 300],
  ["a parent's", { '/cg/a/b/memory.max': 'max\n', '/cg/a/memory.max': '200\n' }, 200],
  ["a parent's, if its own group has no controller", { '/cg/a/memory.max': '200\n' }, 200],
  ['the smallest', { '/cg/a/b/memory.max': '300\n', '/cg/memory.max': '100\n' }, 100],
  ['no soft one', { '/cg/a/b/memory.max': 'max\n', '/cg/a/b/memory.high': '50\n' }, NONE],
])('in version 2, the limit is %s', (_, files, limit) => {
  expect(limitOf('0::/a/b\n', v2(), files)).toBe(limit);
});

const stat = (limit: string) => `cache 0\nhierarchical_memory_limit ${limit}\nhierarchical_memsw_limit 7\n`;

test.each([
  ['what the kernel has inherited', { '/cg/memory/a/b/memory.stat': stat('200') }, 200],
  ["a parent's, without that figure", { '/cg/memory/a/memory.limit_in_bytes': '200\n' }, 200],
  [
    'no soft one',
    { '/cg/memory/a/b/memory.stat': stat(V1_MAX), '/cg/memory/a/b/memory.soft_limit_in_bytes': '50\n' },
    NONE,
  ],
])('in version 1, the limit is %s', (_, files, limit) => {
  expect(limitOf('5:cpu:/c\n4:memory:/a/b\n0::/\n', v1() + v2('/', '/cg/unified'), files)).toBe(limit);
});

test('a container sees its own group at the mount point', () => {
  expect(limitOf('4:memory:/docker/x\n', v1('/docker/x'), { '/cg/memory/memory.stat': stat('200') })).toBe(200);
  expect(limitOf('0::/\n', v2(), { '/cg/memory.max': '200\n' })).toBe(200);
});

test('names may have colons and spaces', () => {
  expect(limitOf('0::/a:b\n', v2('/', '/c\\040g'), { '/c g/a:b/memory.max': '200\n' })).toBe(200);
});

test("another group's mount doesn't count, and neither does a system without groups", () => {
  expect(limitOf('0::/a\n', v2('/b'), { '/cg/memory.max': '200\n' })).toBe(NONE);
  expect(cgroupMemoryLimit(() => undefined)).toBe(NONE);
});
