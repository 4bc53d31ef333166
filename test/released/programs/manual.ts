/** The code in a release's manual, as files in the folder `manual` of its project. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { blocksOf, isMissing, withImports } from '../../support/manual/document-blocks.fixture.ts';
import { TUTORIAL_OPTIONS } from '../../support/manual/pages.fixture.ts';
import { root, run, write } from '../../support/process/user.fixture.ts';
import { consoleApp } from './console-app.ts';
import { NEST_APP } from './nest-app.ts';

/** The text of each page for users, by its path. */
export function pagesOf(project: string): [path: string, text: string][] {
  const manual = readdirSync(join(project, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.md') && !path.startsWith('internals/'))
    .map((path) => `docs/${path}`);
  const ofPackages = ['protocol', 'client', 'recipes', 'server'].map(
    (name) => `released/node_modules/zookeeper-${name}-ts/README.md`,
  );
  return ['README.md', ...manual, ...ofPackages].map((path) => [path, readFileSync(join(project, path), 'utf8')]);
}

/** What readers bring along. */
const ASSUMED = {
  client: "declare const client: import('zookeeper-client-ts').CuratorFramework;",
  store: 'declare const store: { write(row: string, options: { fencingToken: bigint }): Promise<void> };',
  step: 'declare function step(token: bigint, signal: AbortSignal): Promise<void>;',
};

/** A block that names its file is a program, and stays as it is. Any other is a fragment, and gets the names that it lacks. */
export function codeOf(project: string): Record<'programs' | 'fragments', Record<string, string>> {
  const programs: Record<string, string> = {};
  const fragments: Record<string, string> = {};
  for (const [path, page] of pagesOf(project)) {
    // In b727a63, the blocks below this heading make one file.
    const [text = '', tests] = path === 'docs/testing.md' ? page.split('## Ten tests') : [page];
    if (tests !== undefined)
      programs['ten.test.ts'] = blocksOf(tests)
        .map(({ code }) => code)
        .join('\n');
    const mount = /^app\.use\(.*consoleHandler.*/m.exec(text)?.[0];
    if (mount !== undefined) programs['console-app.mts'] = consoleApp(mount);
    for (const { code, line } of blocksOf(text)) {
      const file = /^\/\/ (\S+\.m?ts)\n/.exec(code)?.[1];
      if (file !== undefined) {
        programs[file] = code;
        continue;
      }
      const { imports, body } = withImports(code);
      const assumed = Object.entries(ASSUMED).flatMap(([name, declaration]) =>
        isMissing(code, name) ? declaration : [],
      );
      let head = [imports, ...assumed].join('\n');
      // To the compiler, a client of the joined package is none of the single ones.
      if (code.includes("from 'curator-ts")) head = head.replace(/zookeeper-(client|recipes)-ts/g, 'curator-ts');
      fragments[`${path.replaceAll('/', '-')}-${line}.ts`] = `${head}\n${body}`;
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

/** Compiles all of it into `manual/dist`, with the packages of today. Rejects with the compiler's messages. */
export async function compileManual(project: string): Promise<void> {
  const { programs, fragments } = codeOf(project);
  // The part `promises` has no frameworks, so all that comes from them is `any`.
  const forFrameworks = { noImplicitAny: false, experimentalDecorators: true, emitDecoratorMetadata: true };
  const cwd = await write(join(project, 'manual'), {
    'tsconfig.json': { compilerOptions: { ...TUTORIAL_OPTIONS, ...forFrameworks, outDir: 'dist' } },
    'frameworks.d.ts': ['express', 'piscina', '@nestjs/*', '@prometheus-io/client']
      .map((name) => `declare module '${name}';`)
      .join('\n'),
    // One library has both names, and the repository installs the older one.
    'node_modules/@prometheus-io/client/index.js': "module.exports = require('prom-client');",
    // The services leave these to their reader.
    'shop.ts': `
      export const checkOut = async (id: string, _held: { signal: AbortSignal }) => ({ id, paid: true });
      export const writeReport = async (day: Date, _signal: AbortSignal) => console.log('report for', day);`,
    ...('zookeeper-module.mts' in programs && { 'nest-app.ts': NEST_APP }),
    ...modulesOf(project),
    ...Object.fromEntries(Object.entries(programs).map(([file, code]) => [file, withEndings(code)])),
    ...fragments,
  });
  await run(join(root, 'node_modules/.bin/tsc'), [], { cwd });
}
