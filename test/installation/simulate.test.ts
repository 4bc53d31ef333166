/**
 * `curator-ts/testing/simulate` in each test runner. The tests of `docs/guides/simulate.md` and `examples/simulated-bugs.ts`
 * pass, and each finds the bug that its `// wrong:` comment plants. SIM_SEEDS=1000 gives the right programs that many seeds.
 */

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, inject, it } from 'vitest';
import { blocksOf, programsOf } from '../support/manual/blocks.fixture.ts';
import { TUTORIAL_OPTIONS } from '../support/manual/pages.fixture.ts';
import { root, run, write } from '../support/process/user.fixture.ts';
import { BUDGET, LOADING, MODULES, SURROUNDINGS_COUNT, surroundings } from './simulate.fixture.ts';
import { runTests, TEST_RUNNERS, writeTests } from './test-runners.fixture.ts';

const SEEDS = Number(process.env.SIM_SEEDS ?? 5);
const page = await readFile(join(root, 'docs/guides/simulate.md'), 'utf8');
const billing = programsOf(page)['billing.test.mts'];
const others = await readFile(join(root, 'examples/simulated-bugs.ts'), 'utf8');
const code = billing + others;
const withoutRunner = (text) => text.replace(/^import .* from '(vitest|node:test)';$/m, '');
const changed = (files, change) =>
  Object.fromEntries(Object.entries(files).map(([name, text]) => [name, change(text)]));
const right = changed({ billing, others }, withoutRunner);
const wrong = changed(right, (text) => text.replace(/^( *)\S.* \/\/ wrong: (.*)$/gm, '$1$2'));
const NO_LIMIT = '--testTimeout=3000000';

const words = (name, ...flags) => [...TEST_RUNNERS[name].command, ...(name === 'node:test' ? [] : flags)];
const folderOf = (name, what) => `simulate-${what}-${name.replace(':', '-')}`;

it('the page and the example have three tests of at most 20 lines, and a bug for each', () => {
  const tests = code.match(/^test\([\s\S]*?^ {2}\}\)\);$/gm);
  expect(tests.map((test) => test.split('\n').length <= 20)).toEqual([true, true, true]);
  expect(code.match(/\/\/ wrong: /g)).toHaveLength(3);
});

it.for(['typescript7', 'typescript50'])('the page compiles with %s', async (compiler) => {
  const folder = inject('folder');
  const withRunner = (text) => `import { test } from 'node:test';\n${text}`;
  // TypeScript 5.0 lacks `Disposable`, which Node's declarations use too.
  const skipLibCheck = compiler === 'typescript50';
  const cwd = await write(join(folder, `simulate-${compiler}`), {
    'package.json': { type: 'module' },
    'tsconfig.json': { compilerOptions: { ...TUTORIAL_OPTIONS, skipLibCheck, noEmit: true }, include: ['*.ts'] },
    'billing.ts': withRunner(right.billing),
    'others.ts': withRunner(right.others),
    'wrong-billing.ts': withRunner(wrong.billing),
    'wrong-others.ts': withRunner(wrong.others),
  });
  await run(process.execPath, [join(folder, 'node_modules', compiler, 'bin/tsc')], { cwd });
});

it('the simulator is in one file of each format, which no other file loads', async () => {
  const dist = join(inject('folder'), 'node_modules/curator-ts/dist');
  const files = (await readdir(dist, { recursive: true })).filter((file) => file.endsWith('.js')).sort();
  const texts = await Promise.all(files.map((file) => readFile(join(dist, file), 'utf8')));
  const found = files.filter((_file, at) =>
    /SimulatedNetwork|curator-ts\.simulator|testing-simulate\.js/.test(texts[at]),
  );
  expect(found).toEqual(['commonjs/testing-simulate.js', 'testing-simulate.js']);
});

it('the story on the page is part of the real one', async () => {
  const cwd = await write(join(inject('folder'), 'simulate-story'), {
    'package.json': {},
    'billing.test.mts': `${wrong.billing}\nimport { test } from 'vitest';`,
  });
  const { output } = await runTests(words('vitest', NO_LIMIT), cwd);
  // Times, seeds and tokens change with the client's messages.
  const generalize = (text) =>
    text
      .replace(/[\d.]+/g, '#')
      .replace(/ +/g, ' ')
      .replace(/ s [abc] /g, ' s # ');
  for (const line of blocksOf('text', page)[0].trimEnd().split('\n'))
    expect(generalize(output)).toContain(generalize(line));
});

describe.for(['vitest', 'jest', 'node:test'] as const)('%s', (name) => {
  const runner = TEST_RUNNERS[name];

  it('finds each bug within 200 seeds, in a story of at most three faults', async () => {
    const cwd = await writeTests(folderOf(name, 'wrong'), runner, wrong);
    const { passes, output } = await runTests(words(name, NO_LIMIT), cwd);
    expect(passes).toBe(false);
    for (const thing of ['invoice', 'order', 'seat']) {
      const story = new RegExp(`seed \\d+ fails: not always true: each ${thing} once[\\s\\S]*?CURATOR_SEED=`).exec(
        output,
      );
      expect(story?.[0].match(/ FAULT /g)?.length, output).toBeLessThanOrEqual(3);
    }
  });

  it(`passes ${SEEDS} seeds of the right programs`, { timeout: 3_000_000 }, async () => {
    const tests = changed(right, (text) => text.replaceAll('seeds: 200', `seeds: ${SEEDS}`));
    const { passes, output } = await runTests(
      words(name, NO_LIMIT),
      await writeTests(folderOf(name, 'right'), runner, tests),
    );
    expect(passes, output).toBe(true);
    expect(output).toMatch(/\b3 passed|\bpass 3/);
    expect(output).not.toContain('fit into the budget');
  });

  it('follows libraries, loaders and signals, and refuses what is real', async () => {
    const tests = { surroundings: surroundings(LOADING[name], runner.fakeTimers) };
    const cwd = await write(await writeTests(folderOf(name, 'surroundings'), runner, tests), MODULES);
    const pools = name === 'vitest' ? ['--pool=forks', '--pool=threads'] : ['--maxWorkers=2'];
    for (const pool of pools) {
      const { passes, output } = await runTests(words(name, NO_LIMIT, pool), cwd);
      expect(passes, output).toBe(true);
      expect(output).toMatch(new RegExp(`\\b${SURROUNDINGS_COUNT} passed|\\bpass ${SURROUNDINGS_COUNT}`));
    }
  });
});

it.concurrent.for(['vitest', 'jest'] as const)("the search ends before %s's time limit, and says so", async (name) => {
  const cwd = await writeTests(folderOf(name, 'budget'), TEST_RUNNERS[name], { budget: BUDGET });
  const { passes, output } = await runTests(words(name), cwd);
  expect(passes, output).toBe(true);
  expect(output).toMatch(/only \d+ of 1000000 seeds fit into the budget of 16\.0 s/);
});

it('equal seeds give equal runs in two processes', async () => {
  const cwd = await writeTests('simulate-nodes', TEST_RUNNERS['node:test'], right);
  await write(cwd, { 'both.mjs': "import './billing.test.mjs';\nimport './others.test.mjs';" });
  const storiesOf = async (seed) => {
    const output = await run(process.execPath, ['both.mjs'], {
      cwd,
      env: { CURATOR_SEED: seed },
    });
    return output.match(/^simulate: seed .*|^ *[\d.]+ s {2}.*/gm);
  };
  for (const seed of ['3', '4']) {
    const [first, second] = await Promise.all([storiesOf(seed), storiesOf(seed)]);
    expect(first.filter((line) => line.includes('passes, with the hash'))).toHaveLength(3);
    expect(second).toEqual(first);
  }
});
