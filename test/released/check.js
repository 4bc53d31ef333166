/**
 * `node test/released/check.js`, after `npm run build`: programs that worked with a released commit work with the packages of today.
 * README.md says what is checked, and what to do when it fails. Other words are passed on to vitest:
 *
 *     node test/released/check.js zkcli -t 'quota'
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { makeProject, packCurrent } from './project.js';

const RELEASES = JSON.parse(readFileSync(new URL('releases.json', import.meta.url), 'utf8'));
const root = fileURLToPath(new URL('../..', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'released-'));
const report = join(folder, 'report.json');

const run = (command, ...words) =>
  spawnSync(join(root, 'node_modules/.bin', command), words, {
    env: { ...process.env, RELEASED_PROJECTS: folder },
    stdio: 'inherit',
  }).status === 0;

const test = (...words) =>
  run(
    'vitest',
    'run',
    `--config=${fileURLToPath(new URL('vitest.config.ts', import.meta.url))}`,
    `--reporter=${join(root, 'test/tools/summary-reporter.ts')}`,
    '--reporter=json',
    `--outputFile.json=${report}`,
    ...words,
  );

/** Released tests can't be mended for a busy machine. Those that fail are run again, alone: that counts. */
function testAgain() {
  const { testResults } = JSON.parse(readFileSync(report, 'utf8'));
  const failed = testResults.filter(({ status }) => status === 'failed').map(({ name }) => name);
  if (failed.length === 0 || !failed.every((file) => file.startsWith(folder))) return false;
  // Vitest has written these to the error output, which the long run drops if a stage passes.
  for (const { fullName, status, failureMessages } of testResults.flatMap((file) => file.assertionResults))
    if (status === 'failed') console.log(`\nFirst run of ${fullName}: ${failureMessages.join('\n')}`);
  console.log('\nThe released tests that failed are run again, alone. What counts is how they end now.');
  return test('--maxWorkers=1', ...failed);
}

try {
  const tarballs = packCurrent(folder);
  for (const commit of RELEASES) makeProject(commit, join(folder, commit), tarballs);
  const compiles = RELEASES.every((commit) => run('tsc', '-p', join(folder, commit, 'examples')));
  const words = process.argv.slice(2);
  const passes = test(...words) || (words.length === 0 && testAgain());
  if (!compiles || !passes) {
    console.error(
      `\nPrograms that worked with ${RELEASES.join(' or ')} no longer do. What to do: test/released/README.md`,
    );
    process.exitCode = 1;
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}
