/**
 * `npm run sim`: the scenarios of the simulator. `docs/internals/simulator.md` says more.
 *
 *     npm run sim                        each of them, with all its seeds
 *     npm run sim -- --seed 17           seed 17 of each profile, with the readable trace of what fails
 *     npm run sim -- --minutes 30        searches new seeds for so long
 *     npm run sim -- --seeds 100         searches so many new seeds of each profile; with --seed, from that one on
 *     npm run sim -- --only ensemble     only test files with that in their path
 *     npm run sim -- --profile standard  longer lives, where a profile has them (ensemble)
 *     npm run sim -- --planted-bugs      bugs that the checkers must catch; aliases: `--known-bugs`, `--museum`
 */
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { seededRuns, VITEST } from './parts.js';
import { checkPlantedBugs } from './planted-bugs/check.js';
import { Search } from './search.js';

/** Far above the seeds of the gate and the full run, and wide enough that two searches hardly ever meet. */
const NEW_SEEDS = [1_000_000, 500_000_000];

const OPTIONS = {
  seed: { type: 'string' },
  seeds: { type: 'string' },
  minutes: { type: 'string' },
  only: { type: 'string', default: '' },
  profile: { type: 'string' },
  'planted-bugs': { type: 'boolean', default: false },
  'known-bugs': { type: 'boolean', default: false },
  museum: { type: 'boolean', default: false },
  jobs: { type: 'string' },
};

const values = readOptions();
const { only } = values;
const [seed, count, jobs = availableParallelism()] = ['seed', 'seeds', 'jobs'].map((option) =>
  numberOf(option, 'a whole number above 0', (value) => Number.isInteger(value) && value > 0),
);
const minutes = numberOf('minutes', 'a number above 0, up to 10000', (value) => value > 0 && value <= 10_000);
if (![undefined, 'quick', 'standard'].includes(values.profile))
  refuse(`--profile takes quick or standard, not "${values.profile}".`);
if (values.profile !== undefined) process.env.SIM_PROFILE = values.profile;

process.exitCode = (await passes()) ? 0 : 1;

async function passes() {
  if (values['planted-bugs'] || values['known-bugs'] || values.museum) return checkPlantedBugs({ only, seed, jobs });
  if (count !== undefined || minutes !== undefined) return search();
  if (seed === undefined) return vitest(['--project', 'simulation', ...(only ? [only] : [])]);
  const [{ files }] = await wantedRuns();
  return vitest(['--tagsFilter=seeds', ...files], { SIM_SEED: String(seed), SIM_SEEDS: '1', SIM_TRACE: '1' });
}

async function search() {
  const runs = await wantedRuns();
  const first = seed ?? randomInt(...NEW_SEEDS);
  // The build has used some of the time.
  const ms = (minutes ?? Number.POSITIVE_INFINITY) * 60_000 - performance.now();
  const searching = new Search(runs, {
    first,
    count: count ?? Number.POSITIVE_INFINITY,
    ms,
    jobs,
    showsMarks: !!only,
  });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => searching.stop());
  console.log(`Searching from seed ${first} on. Ctrl-C ends the search, and prints its figures.`);
  return searching.run();
}

/** Whoever names a kind of server or a length of life gets only that. */
async function wantedRuns() {
  const all = seededRuns().map((run) => ({ ...run, files: run.files.filter((file) => file.includes(only)) }));
  if (all[0].files.length === 0)
    refuse(
      `No file with "${only}" in its path calls runSeeds. Fuzzers and property tests draw new cases in each run of Vitest.`,
    );
  // These simulate the compiled examples.
  if (all[0].files.some((file) => file.startsWith('test/integration/')))
    await import('../../package/build-examples.js');
  const isChosen = all.some(({ env = {} }) => Object.keys(env).some((name) => name in process.env));
  return isChosen ? all.slice(0, 1) : all;
}

// Avoid npx, which is not an executable on Windows.
function vitest(words, env = {}) {
  const options = { env: { ...process.env, ...env }, stdio: 'inherit' };
  return spawnSync(process.execPath, [VITEST, 'run', ...words], options).status === 0;
}

function readOptions() {
  try {
    return parseArgs({ options: OPTIONS }).values;
  } catch ({ message }) {
    return refuse(`${message}\nThe options are: --${Object.keys(OPTIONS).join(', --')}`);
  }
}

function numberOf(option, needed, isValid) {
  const text = values[option];
  if (text === undefined) return undefined;
  return text.trim() !== '' && isValid(Number(text))
    ? Number(text)
    : refuse(`--${option} takes ${needed}, not "${text}".`);
}

function refuse(problem) {
  console.error(problem);
  process.exit(2);
}
