import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, it } from 'vitest';
import { write } from '../support/process/user.fixture.ts';
import { codeWordsOf } from './documented-names.js';
import { manifestOf, released } from './installed.ts';
import { compile } from './programs/manual.ts';
import { here, RELEASES, root } from './project.js';

it("each name that the release's manual shows is exported as it was, unless a step of the changelog names it", async () => {
  const changelog = readFileSync(join(root, 'CHANGELOG.md'), 'utf8');
  const [, steps = ''] = changelog.split(`\n### Steps from ${manifestOf(released).version}\n`);
  const named = codeWordsOf(steps.split('\n## ')[0]);

  const documented = JSON.parse(readFileSync(here('fixtures', RELEASES.at(-1), 'names.json'), 'utf8'));
  expect(documented['curator-ts']).toEqual(expect.arrayContaining(['connect', 'type Job']));
  const files = Object.entries(documented).map(([entry, names]) => {
    const owed = names.filter((name) => !named.has(name.replace('type ', '')));
    return [`${entry.replaceAll('/', '-')}.ts`, `export { ${owed.join(', ')} } from '${entry}';`];
  });
  // With this option, the compiler also refuses a value that has become a type.
  const compilerOptions = { module: 'nodenext', verbatimModuleSyntax: true, skipLibCheck: true, noEmit: true };
  const all = { ...Object.fromEntries(files), 'tsconfig.json': { compilerOptions } };
  await compile(await write(join(inject('project'), 'names'), all));
});
