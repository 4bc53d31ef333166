/**
 * Runs the seeds of a profile whose programs own something. Each seed runs with the profile's own error policy, and
 * every third runs again with `lease`. With SIM_POLICY=lease, each seed runs with that policy alone. With
 * SIM_POLICY=proven, the servers keep no leases, so the clients prove theirs.
 */
import { type Marks, type Profile, runSeeds } from './seeds.fixture.ts';
import { dropLeases } from './without-leases.ts';

const LEASE_EVERY = 3;
const { SIM_POLICY } = process.env;
if (SIM_POLICY !== undefined && SIM_POLICY !== 'lease' && SIM_POLICY !== 'proven')
  throw new Error(`SIM_POLICY is ${SIM_POLICY}, not lease or proven`);

export const isLeaseForced = SIM_POLICY !== undefined;

/** One run of a profile. */
export interface Life {
  readonly seed: number;
  /** Default: the profile's own. With `proven`, the servers keep no leases, and the profile chooses the policy. */
  readonly policy?: 'lease' | 'proven' | undefined;
}

export function runLives(profile: Omit<Profile, 'run'> & { readonly run: (life: Life) => Promise<Marks> }) {
  const policy = SIM_POLICY === 'proven' ? 'proven' : 'lease';
  const withLease = (seed: number) =>
    profile.run({ seed, policy }).catch((cause: unknown) => {
      throw new Error(`with the policy ${policy}: ${cause}`, { cause });
    });
  const run = async (seed: number): Promise<Marks> => {
    if (isLeaseForced) return withLease(seed);
    const marks = new Map(await profile.run({ seed }));
    if (seed % LEASE_EVERY !== 0) return marks;
    for (const [mark, count] of await withLease(seed)) marks.set(mark, (marks.get(mark) ?? 0) + count);
    return marks;
  };
  if (policy === 'lease') return runSeeds({ ...profile, run });
  // The profile's own situations are met on one server.
  const covers = profile.covers.includes('partition') ? ['leader cut off', 'follower cut off', 'session expired'] : [];
  const restoreLeases = dropLeases();
  return runSeeds({ ...profile, covers, run }).finally(restoreLeases);
}
