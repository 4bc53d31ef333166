/** `node test/tools/run.js PART [words in paths] [options of Vitest]` runs a part of `parts.js`, once. */
import { spawnSync } from 'node:child_process';
import { toFile } from '../../package/files.js';
import { PARTS, VITEST } from './parts.js';

const [part, ...words] = process.argv.slice(2);
const firstOption = words.findIndex((word) => word.startsWith('-'));
const options = firstOption === -1 ? [] : words.splice(firstOption);

if (!Object.hasOwn(PARTS, part)) refuse(`Name one of the parts: ${Object.keys(PARTS).join(', ')}.`);
const isWanted = (file) => words.length === 0 || words.some((word) => file.includes(word));
const runs = PARTS[part]()
  .map((run) => ({ ...run, files: run.files.filter(isWanted) }))
  .filter(({ files }) => files.length > 0);
if (runs.length === 0) refuse(`No test file of the part ${part} has ${words.join(' or ')} in its path.`);

const passed = runs.map(passes).every(Boolean);
console.log(`${passed ? 'Passed' : 'FAILED'} in ${Math.round(process.uptime())} s.`);
process.exitCode = passed ? 0 : 1;

function passes({ files, only = [], without = [], env, workers = 2, config = 'vitest.config.ts' }) {
  const filters = [only.join(' || '), ...without.map((tag) => `!${tag}`)].filter(Boolean);
  const command = [
    VITEST,
    'run',
    ...files,
    ...filters.map((filter) => `--tagsFilter=${filter}`),
    `--config=${config}`,
    `--reporter=${toFile('test/tools/summary-reporter.ts')}`,
    '--silent=passed-only',
    ...(options.join().includes('--maxWorkers') ? [] : [`--maxWorkers=${workers}`]),
    ...options,
  ];
  const { status, stderr } = spawnSync(process.execPath, command, {
    cwd: toFile(''),
    env: { ...process.env, ...env, TEST_TAGS: JSON.stringify({ only, without }) },
    stdio: ['ignore', 'inherit', 'pipe'],
    maxBuffer: Infinity,
  });
  // Many tests cause warnings on purpose.
  if (status !== 0) process.stderr.write(stderr);
  return status === 0;
}

function refuse(problem) {
  console.error(problem);
  process.exit(2);
}
