/** The code in the release's manual, as files in the folder `manual` of its project. */
import { join } from 'node:path';
import { blocksOf, isMissing, withImports } from '../../support/manual/document-blocks.fixture.ts';
import { TUTORIAL_OPTIONS } from '../../support/manual/pages.fixture.ts';
import { root, run, write } from '../../support/process/user.fixture.ts';
import { pagesOf } from '../documented-names.js';
import { consoleApp } from './console-app.ts';

/** What readers bring along. */
const ASSUMED = {
  client: "declare const client: import('curator-ts').CuratorFramework;",
  step: 'declare function step(token: bigint, signal: AbortSignal): Promise<void>;',
};

/** The imports of a fragment, with those that it leaves to its reader, and the rest of it. */
export function partsOf(code: string) {
  const { imports, body } = withImports(code);
  return { imports: imports.replace(/zookeeper-(client|recipes)-ts/g, 'curator-ts'), body };
}

/** A block that names its file is a program, and stays as it is. Any other is a fragment, and gets the names that it lacks. */
export function codeOf(project: string): Record<'programs' | 'fragments', Record<string, string>> {
  const programs: Record<string, string> = {};
  const fragments: Record<string, string> = {};
  for (const [path, text] of pagesOf(project)) {
    const mount = /^app\.use\(.*consoleHandler.*/m.exec(text)?.[0];
    if (mount !== undefined) programs['console-app.mts'] = consoleApp(mount);
    for (const { code, line } of blocksOf(text)) {
      const file = /^\/\/ (\S+\.m?ts)\n/.exec(code)?.[1];
      if (file !== undefined) {
        programs[file] = code;
        continue;
      }
      const { imports, body } = partsOf(code);
      const assumed = Object.entries(ASSUMED).flatMap(([name, type]) => (isMissing(code, name) ? type : []));
      fragments[`${path.replaceAll('/', '-')}-${line}.ts`] = [imports, ...assumed, body].join('\n');
    }
  }
  return { programs, fragments };
}

/** The JavaScript files that the programs load, by their paths beside the compiled programs. */
function modulesOf(project: string): Record<string, string> {
  const blocks = pagesOf(project).flatMap(([, page]) => [...page.matchAll(/```js\n\/\/ (\S+\.mjs)\n(.*?)```/gs)]);
  return Object.fromEntries(blocks.map(([, file, code = '']) => [`dist/${file}`, code]));
}

/** Next.js finds `./lib/start` without its ending, and Node does not. */
const withEndings = (code: string): string =>
  code.replace(/(?<=(?:from |import\()'\.\.?(?:\/(?:\.\.|[\w-]+))+)'/g, ".js'");

/** Rejects with the compiler's messages. */
export const compile = (cwd: string): Promise<string> => run(join(root, 'node_modules/.bin/tsc'), [], { cwd });

/** Compiles the manual into `manual/dist`, and the examples into `examples/dist`, with today's package. */
export async function compilePrograms(project: string): Promise<void> {
  const { programs, fragments } = codeOf(project);
  // The part `short` has no frameworks, so all that comes from them is `any`, and declarations can't be checked.
  const forFrameworks = {
    skipLibCheck: true,
    noImplicitAny: false,
    experimentalDecorators: true,
    emitDecoratorMetadata: true,
  };
  const manual = await write(join(project, 'manual'), {
    'tsconfig.json': { compilerOptions: { ...TUTORIAL_OPTIONS, ...forFrameworks, outDir: 'dist' } },
    'frameworks.d.ts': ['express', 'piscina', '@nestjs/*', '@prometheus-io/client']
      .map((name) => `declare module '${name}';`)
      .join('\n'),
    // One library has both names, and the repository installs the older one.
    'node_modules/@prometheus-io/client/index.js': "module.exports = require('prom-client');",
    ...modulesOf(project),
    ...Object.fromEntries(Object.entries(programs).map(([file, code]) => [file, withEndings(code)])),
    ...fragments,
  });
  // Their own settings refer to sources beside them. The Nest service is a project of its own.
  const examples = await write(join(project, 'examples'), {
    'tsconfig.json': {
      extends: '../tsconfig.base.json',
      compilerOptions: { composite: false, incremental: false, rootDir: '.', outDir: 'dist' },
      exclude: ['dist', 'nestjs'],
    },
  });
  await Promise.all([manual, examples].map(compile));
}
