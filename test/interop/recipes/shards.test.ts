import { describe, it } from 'vitest';
import { startApacheZooKeeper, whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { checkShardsUnderKills } from '../../support/recipes/killed-shards.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

describe.skipIf(missing !== undefined)('on Apache ZooKeeper', () => {
  it('each key has one owner while instances and the server are stopped and killed', { timeout: 180_000 }, async () => {
    await using server = await startApacheZooKeeper();
    await checkShardsUnderKills(server);
  });
});
