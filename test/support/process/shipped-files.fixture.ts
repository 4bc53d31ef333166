/** What holds for the package after `npm pack`. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect } from 'vitest';
import { root } from './user.fixture.ts';

export const filesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => statSync(join(folder, file)).isFile())
    .map((file) => file.replaceAll('\\', '/'));

/** It has no source, also not inside a map, and no test. Each map that a comment names is there, and no other. */
export function expectOnlyWhatRuns(folder: string): void {
  const files = filesIn(folder).filter((file) => !file.startsWith('examples/'));
  const read = (file: string) => readFileSync(join(folder, file), 'utf8');
  expect(files.filter((file) => /(?<!\.d)\.tsx?$|\.(test|fixture)\.|tsbuildinfo/.test(file))).toEqual([]);
  const maps = files.filter((file) => file.endsWith('.map'));
  expect(maps.length).toBeGreaterThan(10);
  // Tools warn of a source that is neither a file nor in its map.
  const isBlank = ({ sources, sourcesContent }: Record<string, string[]>) =>
    sources?.every((_, at) => /^\s+$/.test(sourcesContent?.[at] ?? ''));
  expect(maps.filter((map) => !isBlank(JSON.parse(read(map))))).toEqual([]);
  const named = files.flatMap((file) =>
    [...read(file).matchAll(/^\/\/# sourceMappingURL=(.*)/gm)].map(([, map = '']) => join(folder, file, '..', map)),
  );
  expect(named.sort()).toEqual(maps.map((map) => join(folder, map)).sort());
}

/**
 * Runs a program that fails inside the package.
 * @param modules the `node_modules` that has the package
 * @returns the line of this repository that the stack names first
 */
export function lineThatFails(program: string, modules: string): string | undefined {
  const { stderr } = spawnSync(process.execPath, ['--enable-source-maps', program], { encoding: 'utf8' });
  const [, source = '', line] = /^ +at .*\((.*\.ts):(\d+):\d+\)$/m.exec(stderr) ?? expect.unreachable(stderr);
  const file = join(root, relative(modules, source).replace(/^curator-ts./, ''));
  expect(existsSync(file), source).toBe(true);
  return readFileSync(file, 'utf8').split('\n')[Number(line) - 1];
}
