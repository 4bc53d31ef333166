/**
 * `npm run sim -- --planted-bugs`: puts bugs into a copy of the sources, one at a time. A seeded checker
 * must catch each. `docs/internals/simulator.md` describes the options and the data files.
 *
 * Prints a table row for each bug. Exits with 1 if a bug is not caught, or if the code that it changes is gone.
 */
import { spawn } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { PARTS } from '../../../package/manifests.js';
import { VITEST } from '../parts.js';

const root = fileURLToPath(new URL('../../..', import.meta.url));
/** The files and folders that the tests need. */
const COPIED = [...PARTS, 'package', 'test', 'package.json', 'tsconfig.base.json', 'vitest.config.ts'];
const LEFT_OUT = /(^|[\\/])(node_modules|dist)([\\/]|$)|\.tsbuildinfo$/;
/** A checker's name at the beginning of its message: A8, LIVENESS, LOG-3. */
const CHECKER = /\b([A-E]\d|LIVENESS|[A-Z]{3,}-\d|[HJPR]-[A-Z]+)\b(?=:)/;
/** Enough for the slowest test on a busy machine. */
const TIMEOUT_MS = 30 * 60_000;

/** @param {'server' | 'client' | 'recipes'} area */
const readPlantedBugs = (area) =>
  JSON.parse(readFileSync(join(root, `test/tools/planted-bugs/${area}.json`), 'utf8')).rows;

/** @returns whether all were caught */
export async function checkPlantedBugs({ only = '', seed = 1, jobs = availableParallelism() } = {}) {
  const rows = ['server', 'client', 'recipes'].flatMap(readPlantedBugs);
  const words = only.toLowerCase().split('|');
  const open = rows.filter((row) => words.some((word) => JSON.stringify(row).toLowerCase().includes(word)));
  const trees = Array.from({ length: Math.min(jobs, open.length) }, copyTree);
  try {
    const problem = await soundness(trees[0], open);
    if (problem !== undefined) {
      console.error(`planted bugs: without any change: ${problem}`);
      return false;
    }
    console.log('| row | bug | caught by | limit | in |');
    console.log('| --- | --- | --- | --- | --- |');
    let next = 0;
    let missed = 0;
    const work = async (tree) => {
      for (let row = open[next++]; row !== undefined; row = open[next++]) {
        const { isCaught, text } = await checkBug(tree, row, seed);
        if (!isCaught) missed++;
        console.log(`| ${row.row} | ${row.bug} | ${text} | ${row.by.seeds} seeds | ${placeOf(row)} |`);
      }
    };
    await Promise.all(trees.map(work));
    console.log(`planted bugs: ${open.length - missed} of ${open.length} caught`);
    return missed === 0;
  } finally {
    for (const tree of trees) rmSync(tree, { recursive: true });
  }
}

const placeOf = ({ by }) => (by.story === undefined ? by.test : `${by.test}, ${by.story}`);

function copyTree() {
  const tree = mkdtempSync(join(tmpdir(), 'planted-bugs-'));
  for (const name of COPIED) {
    const filter = (source) => !LEFT_OUT.test(relative(root, source));
    cpSync(join(root, name), join(tree, name), { recursive: true, filter });
  }
  symlinkSync(join(root, 'node_modules'), join(tree, 'node_modules'), 'junction');
  return tree;
}

/** A test that already fails without the bug proves nothing. */
async function soundness(tree, rows) {
  for (const test of new Set(rows.map(({ by }) => by.test))) {
    const { failure } = await runTests(tree, { test, seeds: 1 }, 1);
    if (failure !== undefined) return `${test}: ${failure}`;
  }
  return undefined;
}

/** Puts a bug back, runs its test, and restores the files. */
async function checkBug(tree, { changes, by }, seed) {
  const before = new Map();
  try {
    for (const { file, anchor, replacement } of changes) {
      const path = join(tree, file);
      const text = existsSync(path) ? readFileSync(path, 'utf8') : '';
      if (!before.has(path)) before.set(path, text);
      const count = text.split(anchor).length - 1;
      if (count !== 1) return { isCaught: false, text: `STALE: ${file} has ${count} times: ${anchor}` };
      writeFileSync(
        path,
        text.replace(anchor, () => replacement),
      );
    }
    const { failure, cause } = await runTests(tree, by, seed);
    if (cause !== undefined) return { isCaught: false, text: `NOT RUN: ${cause}` };
    if (failure === undefined) return { isCaught: false, text: 'NOT CAUGHT' };
    return { isCaught: true, text: checkerOf(failure) };
  } finally {
    for (const [path, text] of before) writeFileSync(path, text);
  }
}

function checkerOf(text) {
  const what = text.slice(text.indexOf('seed '));
  const [line = ''] = what.split('\n');
  const checker = CHECKER.exec(what)?.[1] ?? line.replace(/^seed \d+[:,] (Error: |WorldError: )*/, '').slice(0, 100);
  return `seed ${/\d+/.exec(line)?.[0]}: ${checker}`;
}

/** @returns `failure` of the first test that fails, `cause` if they could not be run; neither if all is well */
async function runTests(tree, { test, title, seeds, story }, seed) {
  const report = join(tree, 'report.json');
  rmSync(report, { force: true });
  const environment = {
    ...process.env,
    SIM_SEED: String(seed),
    SIM_SEEDS: String(seeds),
    ...(story === undefined ? {} : { SIM_STORY: story }),
  };
  const parameters = [VITEST, 'run', '--bail=1', '--reporter=json', `--outputFile=${report}`, test];
  // The file's other scenarios would run all their seeds first.
  if (title !== undefined) parameters.push('-t', title);
  const child = spawn(process.execPath, parameters, {
    cwd: tree,
    env: environment,
    stdio: 'ignore',
    timeout: TIMEOUT_MS,
  });
  await new Promise((resolve) => child.on('close', resolve));
  if (!existsSync(report)) return { cause: 'no report' };
  const { testResults } = JSON.parse(readFileSync(report, 'utf8'));
  if (testResults.length === 0) return { cause: `there is no ${test}` };
  for (const { assertionResults, status, message } of testResults) {
    const failed = assertionResults.find((result) => result.status === 'failed');
    if (failed === undefined && status === 'failed') return { cause: message.split('\n')[0] };
    if (failed === undefined) continue;
    const text = failed.failureMessages.join('\n');
    // With few seeds, a run may fail only for missing coverage. That does not count as catching the bug.
    if (/seed \d+/.test(text)) return { failure: text };
  }
  return {};
}
