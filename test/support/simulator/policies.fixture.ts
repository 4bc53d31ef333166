/**
 * Runs the seeds of a profile whose programs own something. Each seed runs with the profile's own error policy, and
 * every third runs again with `lease`. With SIM_POLICY=lease, each seed runs with that policy alone.
 */
import { type Marks, type Profile, runSeeds } from './seeds.fixture.ts';

const LEASE_EVERY = 3;
const { SIM_POLICY } = process.env;
if (SIM_POLICY !== undefined && SIM_POLICY !== 'lease') throw new Error(`SIM_POLICY is ${SIM_POLICY}, not lease`);

export const isLeaseForced = SIM_POLICY !== undefined;

/** One run of a profile. */
export interface Life {
  readonly seed: number;
  /** Default: the profile's own. */
  readonly policy?: 'lease' | undefined;
}

export function runLives(profile: Omit<Profile, 'run'> & { readonly run: (life: Life) => Promise<Marks> }) {
  const withLease = (seed: number) =>
    profile.run({ seed, policy: 'lease' }).catch((cause: unknown) => {
      throw new Error(`with the policy lease: ${cause}`, { cause });
    });
  const run = async (seed: number): Promise<Marks> => {
    if (isLeaseForced) return withLease(seed);
    const marks = new Map(await profile.run({ seed }));
    if (seed % LEASE_EVERY !== 0) return marks;
    for (const [mark, count] of await withLease(seed)) marks.set(mark, (marks.get(mark) ?? 0) + count);
    return marks;
  };
  return runSeeds({ ...profile, run });
}
