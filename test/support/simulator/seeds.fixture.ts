/**
 * Runs a profile over many seeds. SIM_SEEDS=10000 runs so many of each profile, SIM_SEED=17 begins there; with SIM_SEEDS=1 that
 * is the replay of one seed, which a failure asks for by name.
 *
 * What must always hold: a run that has met none of what the profile is there for is a failure as well.
 */
import { expect } from 'vitest';

const FIRST_SEED = Number(process.env.SIM_SEED ?? 1);
const SEEDS_DEFAULT = 15;
const SEED_TIMEOUT_MS = 5_000;
/** Set by `test/tools/search.js`: after this time, a profile starts no further seed. */
const SEARCH_MS = process.env.SIM_SEARCH_MS;
/** These change what a seed does, so its replay needs them. */
const VARIANT = ['SIM_POLICY', 'SIM_OFFERS', 'SIM_PROFILE', 'SIM_STORY', 'SIM_SERVERS']
  .flatMap((name) => (process.env[name] === undefined ? [] : `${name}=${process.env[name]} `))
  .join('');

export const isSearch = SEARCH_MS !== undefined;

const seedsOf = (count = SEEDS_DEFAULT): number => Number(process.env.SIM_SEEDS ?? count);

/** The options of a test that runs so many seeds. The gate runs another one, and `.ci/full` these. */
export const seeded = (count?: number) => ({ tags: ['seeds'], timeout: 600_000 + seedsOf(count) * SEED_TIMEOUT_MS });

/** The options of `simulate` for such a test. */
export const seedRange = (count?: number) => ({ firstSeed: FIRST_SEED, seeds: seedsOf(count) });

/** How often each situation was met. */
export type Marks = ReadonlyMap<string, number>;

export interface Profile {
  readonly name: string;
  /** The test file that has it. */
  readonly file: string;
  /** What has to be met in all of its seeds together. */
  readonly covers: readonly string[];
  /** What has to be met more than so often for each seed, on average. */
  readonly exceeds?: Readonly<Record<string, number>>;
  /** How many, unless SIM_SEEDS says so; with fewer than these the rarer situations need not come. Default: 15. */
  readonly seeds?: number;
  /** Rejects if the seed finds something wrong. */
  readonly run: (seed: number) => Promise<Marks>;
}

/**
 * Runs all seeds, or until the first one that fails. In a search, it reports each seed and goes on.
 * @throws Error that names the first seed that failed, and how to replay it, or the situations that were never met
 */
export async function runSeeds(profile: Profile): Promise<void> {
  if (isSearch) return await searchSeeds(profile);
  const { name, covers, exceeds = {}, run, seeds: seedsCovering = SEEDS_DEFAULT } = profile;
  const seeds = seedsOf(seedsCovering);
  const met = new Map<string, number>();
  for (let seed = FIRST_SEED; seed < FIRST_SEED + seeds; seed++) {
    try {
      for (const [mark, count] of await run(seed)) met.set(mark, (met.get(mark) ?? 0) + count);
    } catch (cause) {
      throw new Error(`seed ${seed}: ${cause}\n  replay: ${replayOf(profile, seed)}`, { cause });
    }
  }
  if (process.env.SIM_SEEDS !== undefined) {
    const counts = [...met].sort().map(([mark, count]) => `${mark} ${count}`);
    console.info(`${name}: ${seeds} seeds from ${FIRST_SEED}; ${counts.join(', ')}`);
  }
  if (seeds < seedsCovering) return;
  const missed = covers.filter((mark) => !met.has(mark));
  if (missed.length > 0)
    throw new Error(`${name}: in ${seeds} seeds from ${FIRST_SEED} there was never: ${missed.join(', ')}`);
  for (const [mark, mean] of Object.entries(exceeds)) expect(met.get(mark) ?? 0, mark).toBeGreaterThan(mean * seeds);
}

/** A line before each seed lets the search name one that hangs or crashes. Vitest would hold back `console.log`. */
async function searchSeeds(profile: Profile): Promise<void> {
  const { name, covers, run, seeds: seedsCovering = SEEDS_DEFAULT } = profile;
  const report = (event: object) => process.stdout.write(`\nsearch ${JSON.stringify({ name, ...event })}\n`);
  const until = performance.now() + Number(SEARCH_MS);
  let seed = FIRST_SEED;
  do {
    report({ kind: 'start', seed, replay: replayOf(profile, seed), covers, seedsCovering });
    try {
      report({ kind: 'end', marks: [...(await run(seed))] });
    } catch (error) {
      report({ kind: 'end', marks: [], error: String(error) });
    }
  } while (++seed < FIRST_SEED + seedsOf() && performance.now() < until);
}

/** The pattern selects the running test. A profile's name need not be a part of its title. */
function replayOf({ name, file }: Profile, seed: number): string {
  const title = expect.getState().currentTestName?.split(' > ').at(-1) ?? name;
  const pattern = (title.includes(name) ? name : title).replace(/[^\w ,-]/g, '.');
  return `${VARIANT}SIM_SEED=${seed} SIM_SEEDS=1 npx vitest run ${file} -t '${pattern}'`;
}
