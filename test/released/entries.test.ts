/**
 * Each entry point can be imported and required, and has all values that it had. Some were never meant to be public, such as
 * `zookeeper-recipes-ts/held-together`: they stay, undocumented. `types/` compares what the values are.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, inject, it } from 'vitest';
import { entriesOf } from './installed-packages.ts';

const project = inject('project');
const released = join(project, 'released');
const entries = entriesOf(released);

/** The names of the values of all entry points, as a program in a folder finds them. */
function valuesIn(folder: string, load: 'await import' | 'require') {
  const type = load === 'require' ? 'commonjs' : 'module';
  const program = `const names = {};
    for (const entry of ${JSON.stringify(entries)}) names[entry] = Object.keys(${load}(entry));
    console.log(JSON.stringify(names));`;
  const words = [`--input-type=${type}`, '--eval', program];
  return JSON.parse(execFileSync(process.execPath, words, { cwd: folder, encoding: 'utf8' }));
}

const before = valuesIn(released, 'await import');

it.each(['await import', 'require'] as const)('%s finds all values of each entry point', (load) => {
  const now = valuesIn(project, load);
  for (const entry of entries) expect(now[entry], entry).toEqual(expect.arrayContaining(before[entry]));
});
