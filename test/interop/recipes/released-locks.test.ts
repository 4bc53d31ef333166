/** Locks and shards of a release beside today's. `test/released/recipes/` has the same tests on our server. */
import { execFileSync } from 'node:child_process';
import { mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { lockManager, shards } from 'zookeeper-recipes-ts';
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

/** The last release that makes a folder and its znode in separate requests. */
const WITH_SEPARATE_FOLDERS = 'fe3923a';
/** The first release with lists of names and with shards. */
const WITH_SHARDS = 'dd7f5f9';
const current = { connect, lockManager, shards };
const root = join(import.meta.dirname, '../../..');

/** Its packages find each other first, and their dependencies among ours. */
async function importReleased(release: string): Promise<Version> {
  const folder = await mkdtemp(join(tmpdir(), 'released-locks-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const modules = join(folder, 'released/node_modules');
  await mkdir(modules, { recursive: true });
  await symlink(join(root, 'node_modules'), join(folder, 'node_modules'));
  execFileSync('tar', ['-xzf', join(root, 'test/released/fixtures', release, 'packages.tgz'), '-C', modules]);
  const load = (name: string) => import(pathToFileURL(join(modules, name, 'dist/index.js')).href);
  return { ...(await load('zookeeper-client-ts')), ...(await load('zookeeper-recipes-ts')) };
}

/** The server removes empty folders during a test. */
function startServer() {
  const properties = { 'znode.container.checkIntervalMs': 100, 'znode.container.maxPerMinute': 60_000 };
  return startApacheZooKeeper({ tickTimeMs: 2_000, properties });
}

describe.skipIf(missing !== undefined)('on Apache ZooKeeper', { timeout: 180_000 }, () => {
  it.each([WITH_SEPARATE_FOLDERS, WITH_SHARDS])(
    "the lockManager of %s and today's exclude each other on new names",
    async (release) => {
      await using server = await startServer();
      await raceForNames(server.connectString, [await importReleased(release), current]);
    },
  );

  it('ifAvailable refuses a name that the other version holds, and gets it after the release', async () => {
    await using server = await startServer();
    const released = await importReleased(WITH_SHARDS);
    await tryHeldNames(server.connectString, released, current);
    await tryHeldNames(server.connectString, current, released);
  });

  it('lists and requests with ifAvailable of both versions take turns', async () => {
    await using server = await startServer();
    await contendForNames(server.connectString, { released: await importReleased(WITH_SHARDS), current });
  });

  it.each(DEPLOYMENTS)(
    '$to instances replace $from ones, and share the keys with them (even: $even)',
    async (deployment) => {
      await using server = await startServer();
      await deployShards(server.connectString, { released: await importReleased(WITH_SHARDS), current }, deployment);
    },
  );
});
