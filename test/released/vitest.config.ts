import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

/** Oldest first. */
const RELEASES: readonly string[] = JSON.parse(readFileSync(new URL('releases.json', import.meta.url), 'utf8'));

/** Has a project of `project.js` for each released commit. `check.js` says where it is. */
const folder = process.env.RELEASED_PROJECTS;
if (folder === undefined) throw new Error('run `node test/released/check.js`');

declare module 'vitest' {
  interface ProvidedContext {
    commit: string;
    project: string;
  }
}

const here = (path: string) => fileURLToPath(new URL(path, import.meta.url));

/** Released tests that are not run, and why. Single tests are in `runner.ts`. */
const leftOut = [
  // They look inside: memory, queues and files of the server. They also take minutes.
  'ensemble-*',
  'limits',
  // It tests what happens to a client that breaks the protocol. No program relies on that.
  'hostile',
  // It tests how the packages are made, not what is in them.
  'packages',
  // It loads the sources twice through Vitest, which can't do that with an installed package.
  'two-copies',
];

const testsOf = (commit: string) => join(folder, commit, 'test/integration');

/** Whether a file imports sources that no package publishes, itself or through a fixture. No program could do that. */
function looksInside(file: string): boolean {
  if (!existsSync(file)) return true;
  const imports = readFileSync(file, 'utf8').matchAll(/(?:from |import\(|mock\()'(\.[^']+\.ts)'/g);
  return [...imports].some(([, path = '']) => looksInside(join(file, '..', path)));
}

/** Whether the next release has the same file, which then runs there. Those that run examples or documents always run. */
function isRepeated(name: string, commit: string): boolean {
  const next = RELEASES[RELEASES.indexOf(commit) + 1];
  if (next === undefined || !existsSync(join(testsOf(next), name))) return false;
  const [text, later] = [commit, next].map((each) => readFileSync(join(testsOf(each), name), 'utf8'));
  return text === later && !/examples|docs\//.test(text ?? '');
}

const projectsOf = (commit: string) => {
  const common = {
    runner: here('./runner.ts'),
    provide: { commit, project: join(folder, commit) },
    // Nobody can mend the released tests for a busy machine: they have all the time that it needs.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 60_000 } },
  };
  const programs = readdirSync(testsOf(commit), { recursive: true, encoding: 'utf8' }).filter(
    (name) => name.endsWith('.test.ts') && !looksInside(join(testsOf(commit), name)) && !isRepeated(name, commit),
  );
  return [
    {
      root: here('.'),
      test: {
        ...common,
        name: `promises of ${commit}`,
        include: ['**/*.test.ts'],
        // It tests the comparison itself, so once is enough.
        exclude: commit === RELEASES.at(-1) ? [] : ['types/type-comparison.test.ts'],
      },
    },
    {
      root: join(folder, commit),
      test: {
        ...common,
        name: `programs of ${commit}`,
        include: programs.map((name) => `test/integration/${name}`),
        exclude: leftOut.map((name) => `test/integration/${name}.test.ts`),
      },
    },
  ];
};

export default defineConfig({ test: { maxWorkers: 4, silent: 'passed-only', projects: RELEASES.flatMap(projectsOf) } });
