import { describe, it } from 'vitest';
import { startApacheZooKeeper, whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { checkMigrationsUnderKills } from '../../support/recipes/killed-migrations.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

describe.skipIf(missing !== undefined)('on Apache ZooKeeper', () => {
  it('each step and update is applied once while instances and the server are killed', {
    timeout: 180_000,
  }, async () => {
    await using server = await startApacheZooKeeper();
    await checkMigrationsUnderKills(server);
  });
});
