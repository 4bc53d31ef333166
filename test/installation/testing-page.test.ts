/**
 * The test of `docs/guides/testing.md`, and those of `examples/ten-tests.ts` in each test runner. They pass; and each fails when the
 * application has the fault that it is for: a line as the comment `// wrong:` behind it says, one for each test, in their order.
 */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, inject, it } from 'vitest';
import { blocksOf, programsOf } from '../support/manual/blocks.fixture.ts';
import { TUTORIAL_OPTIONS } from '../support/manual/pages.fixture.ts';
import { root, run, write } from '../support/process/user.fixture.ts';
import { runTests, TEST_RUNNERS, writeTests } from './test-runners.fixture.ts';

const page = await readFile(join(root, 'docs/guides/testing.md'), 'utf8');
const code = await readFile(join(root, 'examples/ten-tests.ts'), 'utf8');
const blocks = blocksOf('ts', page);
const tests = [...code.matchAll(/^test\('(.*)'/gm)].map(([, title]) => title);

const importsOf = (text: string): string => (text.match(/^import [^;]*;$/gm) ?? []).join('\n');
const imports = importsOf(code).replace(/^.*'node:test';$/m, '');
const body = code.replace(/^import [^;]*;$/gm, '');

const WRONG = /^( *)\S.* \/\/ wrong: (.*)$/gm;
const faults = [...body.matchAll(WRONG)];

/** The tests with one fault in what they test. Of them, only the one that is for it runs. */
function withFault({ 0: line, 1: indent, 2: wrong = '', index }: RegExpExecArray, number: number): string {
  const replacement = wrong === 'without this line' ? '' : `${indent}${wrong}`;
  const application = body.slice(0, index) + replacement + body.slice(index + line.length);
  return `
describe('fault ${number + 1}', () => {
  let tests = 0;
  const test = (title: string, run: () => Promise<void>) => {
    if (tests++ === ${number}) runnersTest(title, () => assert.rejects(run, { code: 'ERR_ASSERTION' }));
  };
  ${application}
});`;
}

it('has ten tests, and a fault for each', () => {
  expect(tests).toHaveLength(10);
  expect(faults).toHaveLength(10);
});

it('the test of a lost leadership passes, and fails if the leader ignores its signal', async () => {
  const right = programsOf(page)['leader.test.mts'] ?? '';
  const cwd = await write(join(inject('folder'), 'testing-page-leader'), {
    'package.json': {},
    'leader.test.mts': right,
    'careless.test.mts': right.replace('while (!signal.aborted)', 'while (true)'),
  });
  const words = [...TEST_RUNNERS.vitest.command, '--testTimeout=60000'] as const;
  const [passing, failing] = await Promise.all([
    runTests([...words, '--expect.poll.timeout=20000', 'leader.test.mts'], cwd),
    runTests([...words, '--expect.poll.timeout=5000', 'careless.test.mts'], cwd),
  ]);
  expect(passing.passes, passing.output).toBe(true);
  expect(failing.passes).toBe(false);
  expect(failing.output).toMatch(/expected \[.*'first'.*\] to deeply equal/);
});

it('the ten tests run with the command in their comment', async () => {
  const folder = inject('folder');
  const cwd = await write(join(folder, 'testing-page-copy'), {
    'package.json': { type: 'module' },
    'ten-tests.ts': code,
  });
  expect(await run(join(folder, 'node_modules/.bin/tsx'), ['--test', 'ten-tests.ts'], { cwd })).toMatch(/\bpass 10/);
});

it('compiles', async () => {
  const folder = inject('folder');
  const cwd = await write(join(folder, 'testing-page'), {
    'package.json': { type: 'module' },
    // The declarations of vitest and chai contradict each other.
    'tsconfig.json': { compilerOptions: { ...TUTORIAL_OPTIONS, skipLibCheck: true, noEmit: true }, include: ['*.ts'] },
    ...Object.fromEntries(blocks.map((block, index) => [`block-${index}.ts`, block])),
    'tests.ts': code,
  });
  await run(process.execPath, [join(folder, 'node_modules/typescript7/bin/tsc')], { cwd });
});

it.concurrent.for(['vitest', 'jest', 'node:test'] as const)('%s', async (name) => {
  const runner = TEST_RUNNERS[name];
  const cwd = await writeTests(`testing-page-${name.replace(':', '-')}`, runner, {
    right: imports + body,
    'fake-timers': imports + runner.fakeTimers + body,
    faults: `${imports}\nconst runnersTest = test;\n${faults.map(withFault).join('\n')}`,
  });
  const words = name === 'node:test' ? [] : ['--testTimeout=60000'];
  const { passes, output } = await runTests([...runner.command, ...words], cwd);
  expect(passes, output).toBe(true);
  expect(output).toMatch(/\b30 passed|\bpass 30/);
});
