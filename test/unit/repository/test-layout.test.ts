/** The order of `test/`, as its README describes it. */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path/posix';
import { expect, it } from 'vitest';

const METHODS = ['unit', 'property', 'simulation', 'integration', 'interop', 'installation', 'released'];
const FOLDER_FILES_MAX = 25;

const at = (path: string) => new URL(`../../${path}`, import.meta.url);
const folders = [...METHODS, 'support', 'tools'];
const files = folders
  .flatMap((folder) =>
    readdirSync(at(folder), { recursive: true }).map((file) => `${folder}/${file}`.replaceAll('\\', '/')),
  )
  .filter((file) => /\.[jt]s$/.test(file) && !file.includes('node_modules'));

it('test/ has a folder for each method, and no loose files', () => {
  const names = readdirSync(at('.')).filter((name) => !/^(dist|node_modules)$|\.tsbuildinfo$/.test(name));
  expect(names.sort()).toEqual([...folders, 'README.md', 'package.json', 'tsconfig.json'].sort());
});

it(`no folder has more than ${FOLDER_FILES_MAX} files of code`, () => {
  const parents = files.map(dirname);
  const full = parents.filter((parent) => parents.filter((each) => each === parent).length > FOLDER_FILES_MAX);
  expect(new Set(full)).toEqual(new Set());
});

it('a file imports from no other folder of test/ than its own, support/ and tools/', () => {
  const imports = files.flatMap((file) =>
    [...readFileSync(at(file), 'utf8').matchAll(/from '(\.[^']+)'/g)].map(([, path]) => [
      file,
      join(dirname(file), path),
    ]),
  );
  expect(imports.length).toBeGreaterThan(300);
  const topOf = (path) => path.split('/')[0];
  expect(imports.filter(([from, to]) => !['..', 'support', 'tools', topOf(from)].includes(topOf(to)))).toEqual([]);
});
