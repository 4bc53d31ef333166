/** The programs and faults of `features.test.ts`, with keys as tenants, bursts, updates, and deletions by `where`. */
import { it } from 'vitest';
import { type Life, runLives } from '../../../support/simulator/policies.fixture.ts';
import { seeded } from '../../../support/simulator/seeds.fixture.ts';
import { runPrograms } from './programs.fixture.ts';

const file = 'test/simulation/jobs/feature-faults/tenants.test.ts';
const SEEDS = 40;

it('tenants keep their limits, and no due job waits beside a free place', seeded(SEEDS), async () => {
  const covers = [
    ...['detached after a run', 'detached for its delay', 'all due jobs passed a reminder'],
    ...['rejoined its line', 'rejoined an ordered line', 'all seats of a key taken', 'back from parking'],
    ...['a whole burst of the queue', 'a whole burst of a key', 'removeAll waiting', 'removeAll delayed'],
    ...['resumed after a failure', 'resumed in its first attempt'],
    ...['JOB_CANCELLED', 'RECIPE_STATE', 'SESSION_FAILED'].map((code) => `update rejected: ${code}`),
  ];
  const run = (life: Life) => runPrograms(life, life.seed % 5 < 2 ? 'sometimes' : 'always');
  await runLives({ name: 'tenants keep their limits', file, covers, seeds: SEEDS, run });
});
