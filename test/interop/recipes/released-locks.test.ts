/** `test/released/recipes/own-recipes.test.ts` has the same race on our server. */
import { execFileSync } from 'node:child_process';
import { mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { lockManager } from 'zookeeper-recipes-ts';
import { startApacheZooKeeper, whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { type LockVersion, raceForNames } from '../../support/recipes/name-race.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

/** The last release that makes a folder and its znode in separate requests. */
const RELEASE = 'fe3923a';
const root = join(import.meta.dirname, '../../..');

/** Its packages find each other first, and their dependencies among ours. */
async function importReleased(): Promise<LockVersion> {
  const folder = await mkdtemp(join(tmpdir(), 'released-locks-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const modules = join(folder, 'released/node_modules');
  await mkdir(modules, { recursive: true });
  await symlink(join(root, 'node_modules'), join(folder, 'node_modules'));
  execFileSync('tar', ['-xzf', join(root, 'test/released/fixtures', RELEASE, 'packages.tgz'), '-C', modules]);
  const load = (name: string) => import(pathToFileURL(join(modules, name, 'dist/index.js')).href);
  return { ...(await load('zookeeper-client-ts')), ...(await load('zookeeper-recipes-ts')) };
}

it.skipIf(missing !== undefined)(
  "on Apache ZooKeeper, a released lockManager and today's exclude each other on new names",
  { timeout: 180_000 },
  async () => {
    // The server removes empty folders during the race.
    const properties = { 'znode.container.checkIntervalMs': 100, 'znode.container.maxPerMinute': 60_000 };
    await using server = await startApacheZooKeeper({ tickTimeMs: 2_000, properties });
    await raceForNames(server.connectString, [await importReleased(), { connect, lockManager }]);
  },
);
