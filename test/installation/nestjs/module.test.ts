/** `module.spec.ts` has the tests of the module. They need Nest and its decorators, so they run in a Nest project. */
import { cp, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, inject, it } from 'vitest';
import { root, run, write } from '../../support/process/user.fixture.ts';
import { runJest } from './jest.fixture.ts';

it('only the entry point for Nest loads it', async () => {
  const dist = join(inject('nestProjects')[0].cwd, 'node_modules/curator-ts/dist');
  const files = (await readdir(dist, { recursive: true })).filter((file) => /\.c?js$/.test(file)).sort();
  const texts = await Promise.all(files.map((file) => readFile(join(dist, file), 'utf8')));
  const found = files.filter((_file, at) => /(from |import ?\(?|require\()["'][^"']*nestjs/.test(texts[at]));
  expect(found).toEqual(['commonjs/nestjs.js', 'nestjs.js']);
});

describe.for(inject('nestProjects'))('Nest $major', (project) => {
  const { cwd } = project;

  it('compiles and passes the tests of the module', async () => {
    await cp(join(import.meta.dirname, 'module.spec.ts'), join(cwd, 'test/module.spec.ts'));
    await run('npx', ['tsc', '--noEmit'], { cwd });
    const { tests, output } = await runJest(project, 'module.spec');
    expect(tests.length).toBeGreaterThan(30);
    expect(tests.filter(({ status }) => status !== 'passed')).toEqual([]);
    expect(output).not.toMatch(/did not exit|open handle/);
  });

  it('has the declarations that our sources assume', async () => {
    const built = (path: string) => [join(root, `${path}.d.ts`)];
    const paths = {
      'zookeeper-client-ts': built('client/dist/index'),
      'zookeeper-client-ts/internal': built('client/dist/internal'),
      'zookeeper-recipes-ts': built('recipes/dist/index'),
    };
    const compilerOptions = { noEmit: true, composite: false, incremental: false, paths };
    const sources = await write(join(cwd, '.sources'), {
      'package.json': { type: 'module' },
      'tsconfig.json': { extends: join(root, 'tsconfig.base.json'), compilerOptions, include: ['*.ts'] },
    });
    await cp(join(root, 'nestjs/src'), sources, { recursive: true });
    expect(await run(join(root, 'node_modules/.bin/tsc'), ['-p', '.'], { cwd: sources })).toBe('');
  });
});
