import { describe, it } from 'vitest';
import {
  OUTLASTS_RESTART_MS,
  startApacheZooKeeper,
  whyNoApacheZooKeeper,
} from '../../support/apache/apache-zookeeper.ts';
import { checkGraphUnderKills } from '../../support/recipes/killed-graph.fixture.ts';
import { checkJobsUnderKills } from '../../support/recipes/killed-jobs.fixture.ts';
import { checkLimitsUnderKills } from '../../support/recipes/killed-limits.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

describe.skipIf(missing !== undefined)('on Apache ZooKeeper', () => {
  it('each job is completed once while workers and the server are killed', { timeout: 180_000 }, async () => {
    await using server = await startApacheZooKeeper();
    await checkJobsUnderKills(server);
  });

  it('a graph of 1,000 jobs has the right result while processes and the server are killed', {
    timeout: 180_000,
  }, async () => {
    await using server = await startApacheZooKeeper();
    await checkGraphUnderKills(server);
  });

  it('limits, schedules and cancels hold while workers and the server are killed', { timeout: 180_000 }, async () => {
    await using server = await startApacheZooKeeper({ config: { maxSessionTimeout: OUTLASTS_RESTART_MS } });
    await checkLimitsUnderKills(server);
  });
});
