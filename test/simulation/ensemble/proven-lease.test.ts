/** On servers that keep no leases, a holder whose server is cut off stops in time only if it proves its lease. */
import { beforeAll, describe, it } from 'vitest';
import { runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';
import { dropLeases } from '../../support/simulator/without-leases.ts';
import { CUTS, LeaseRun, type LeaseRunOptions, LIMITS, STALE_READ, TWO_HOLDERS } from './lease.fixture.ts';

beforeAll(dropLeases);

function profile(name: string, policy: 'lease' | 'proven', covers: readonly string[], options: LeaseRunOptions): void {
  const run = async (seed: number) => {
    const marks = await new LeaseRun({ seed, policy }, options).run();
    if (policy === 'proven' && marks.has(TWO_HOLDERS))
      throw new Error(`${TWO_HOLDERS} in a run with: ${[...marks.keys()].join('; ')}`);
    return marks;
  };
  const [file, seeds] = ['test/simulation/ensemble/proven-lease.test.ts', 40];
  it(name, seeded(seeds), () => runSeeds({ name, file, seeds, covers, run }));
}

describe('without the leases of the servers,', () => {
  const replaced = { home: 'leader', cuts: ["the holder's server, while the others restart"] } as const;
  const roles = ['leader', 'follower', 'observer'].map((role) => `held through the ${role}`);

  profile('a proven lease allows no second holder', 'proven', [...CUTS, ...roles, 'healed', 'handed over'], {});
  profile('a replaced leader proves no lease', 'proven', ['handed over', STALE_READ], replaced);
  profile('a proven lease outlasts a change of the limits', 'proven', LIMITS, {
    cuts: replaced.cuts,
    changesLimits: true,
  });
  profile('a client without the proof allows two holders', 'lease', [TWO_HOLDERS], { isHarmful: true });
});
