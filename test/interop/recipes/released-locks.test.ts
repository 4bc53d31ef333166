/** Locks and shards of the latest release beside today's. `test/released/recipes/` has the same tests on our server. */
import { describe, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { lockManager, shards } from 'zookeeper-recipes-ts';
import { importKept } from '../../released/kept-package.ts';
import { startApacheZooKeeper, whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import {
  contendForNames,
  DEPLOYMENTS,
  deployShards,
  tryHeldNames,
  type Version,
} from '../../support/recipes/mixed-versions.fixture.ts';
import { raceForNames } from '../../support/recipes/name-race.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

const current = { connect, lockManager, shards };
const importReleased = () => importKept<Version>('.');

/** The server removes empty folders during a test. */
function startServer() {
  const properties = { 'znode.container.checkIntervalMs': 100, 'znode.container.maxPerMinute': 60_000 };
  return startApacheZooKeeper({ tickTimeMs: 2_000, properties });
}

describe.skipIf(missing !== undefined)('on Apache ZooKeeper', { timeout: 180_000 }, () => {
  it('the lockManagers of both versions exclude each other on new names', async () => {
    await using server = await startServer();
    await raceForNames(server.connectString, [await importReleased(), current]);
  });

  it('ifAvailable refuses a name that the other version holds, and gets it after the release', async () => {
    await using server = await startServer();
    const released = await importReleased();
    await tryHeldNames(server.connectString, released, current);
    await tryHeldNames(server.connectString, current, released);
  });

  it('lists and requests with ifAvailable of both versions take turns', async () => {
    await using server = await startServer();
    await contendForNames(server.connectString, { released: await importReleased(), current });
  });

  it.each(DEPLOYMENTS)(
    '$to instances replace $from ones, and share the keys with them (even: $even)',
    async (deployment) => {
      await using server = await startServer();
      await deployShards(server.connectString, { released: await importReleased(), current }, deployment);
    },
  );
});
