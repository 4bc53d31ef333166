// @module-tag long
import { it } from 'vitest';
import { ZkServerProcess } from '../../support/process/zkserver-process.fixture.ts';
import { checkShardsUnderKills } from '../../support/recipes/killed-shards.fixture.ts';

it('each key has one owner while instances and the server are stopped and killed', { timeout: 180_000 }, async () => {
  await using server = await ZkServerProcess.start();
  await checkShardsUnderKills(server);
});
