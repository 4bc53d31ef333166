/** The hard memory limit of Linux control groups. Node's own figure misses a parent's limit, and may be a soft one. */
import { posix } from 'node:path';

/** @returns the contents of a file; undefined if it can't be read */
export type ReadFile = (path: string) => string | undefined;

/** The smallest limit of this process's group and of those above it, in bytes. Infinity if there is none. */
export function cgroupMemoryLimit(read: ReadFile): number {
  const groups = linesOf(read('/proc/self/cgroup')).map((line) => {
    const [, controllers = '', ...path] = line.split(':');
    return { controllers: controllers.split(','), path: path.join(':') };
  });
  const limits = linesOf(read('/proc/self/mountinfo')).flatMap((line) => {
    const [mount = '', source = ''] = line.split(' - ');
    const [, , , root = '', point = ''] = mount.split(' ').map(unescaped);
    const [type, , options = ''] = source.split(' ');
    const isV1 = type === 'cgroup' && options.split(',').includes('memory');
    if (!isV1 && type !== 'cgroup2') return [];
    const group = groups.find(({ controllers }) => controllers.includes(isV1 ? 'memory' : ''));
    if (group === undefined) return [];
    const folders = foldersUpFrom(group.path, root, point);
    if (!isV1) return folders.map((folder) => read(`${folder}/memory.max`));
    // The kernel's own figure also covers the groups that a container can't see.
    const stat = folders.map((folder) => read(`${folder}/memory.stat`)).find((text) => text !== undefined);
    const inherited = /^hierarchical_memory_limit (\d+)$/m.exec(stat ?? '')?.[1];
    return inherited === undefined ? folders.map((folder) => read(`${folder}/memory.limit_in_bytes`)) : [inherited];
  });
  const sizes = limits.map(Number).filter((bytes) => bytes > 0 && bytes < NO_LIMIT_BYTES);
  return sizes.reduce((least, bytes) => Math.min(least, bytes), Number.POSITIVE_INFINITY);
}

/** Version 1 writes "no limit" as almost 2^63. */
const NO_LIMIT_BYTES = 2 ** 62;

/** The folder of a group, and those above it, in a mount that shows the group `root` at `point`. */
function foldersUpFrom(group: string, root: string, point: string): string[] {
  const names = posix.relative(root, group).split('/').filter(Boolean);
  // The mount shows another part of the hierarchy.
  if (names[0] === '..') return [];
  return [...names.map((_, up) => posix.join(point, names.slice(0, names.length - up).join('/'))), point];
}

const linesOf = (text = ''): string[] => text.split('\n').filter(Boolean);

/** mountinfo writes spaces and backslashes in octal. */
const unescaped = (field: string): string =>
  field.replace(/\\([0-7]{3})/g, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 8)));
