/** On servers that keep no leases, a holder whose server is cut off stops in time only if it proves its lease. */
import { beforeAll, describe, it } from 'vitest';
import { VERSIONS } from '../../support/simulator/apache-version.ts';
import { runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';
import { dropLeases } from '../../support/simulator/without-leases.ts';
import {
  CUTS,
  LeaseRun,
  type LeaseRunOptions,
  LIMITS,
  STALE_READ,
  STALLING_SYNC,
  TWO_HOLDERS,
} from './lease.fixture.ts';

beforeAll(dropLeases);

function profile(name: string, covers: readonly string[], options: LeaseRunOptions & { isDeaf?: true }): void {
  const run = async (seed: number) => {
    const life = new LeaseRun({ seed, policy: options.isHarmful ? 'lease' : 'proven' }, options);
    const marks = await (options.isDeaf ? life.runDeafFollower() : life.run());
    const violations = options.isHarmful ? [] : [TWO_HOLDERS, STALLING_SYNC].filter((mark) => marks.has(mark));
    if (violations.length > 0) throw new Error(`${violations} in a run with: ${[...marks.keys()].join('; ')}`);
    return marks;
  };
  const [file, seeds] = ['test/simulation/ensemble/proven-lease.test.ts', 40];
  it(name, seeded(seeds), () => runSeeds({ name, file, seeds, covers, run }));
}

describe('without the leases of the servers,', () => {
  const replaced = {
    home: 'leader',
    cuts: ["the holder's server, while the others restart"],
    version: '3.8.0',
  } as const;
  const roles = ['leader', 'follower', 'observer'].map((role) => `held through the ${role}`);
  const policies = ['lease', 'standard', 'session'].map((policy) => `policy ${policy}`);
  const kinds = [...roles, ...policies, ...VERSIONS.map((version) => `version ${version}`), 'was a reader'];

  profile('a proven lease allows no second holder', [...CUTS, ...kinds, 'healed', 'handed over'], {});
  profile('a replaced leader proves no lease', ['handed over', STALE_READ], replaced);
  profile('the answer to a create alone proves no lease', ['granted in time', 'not granted'], { isDeaf: true });
  profile('a proven lease outlasts a change of the limits', LIMITS, { cuts: replaced.cuts, changesLimits: true });
  profile('a client without the proof allows two holders', [TWO_HOLDERS], { isHarmful: true });
});
