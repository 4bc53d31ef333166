// @module-tag long
import { it } from 'vitest';
import { orKeeper } from '../../support/keeper/keeper-switch.fixture.ts';
import { ZkServerProcess } from '../../support/process/zkserver-process.fixture.ts';
import { checkMigrationsUnderKills } from '../../support/recipes/killed-migrations.fixture.ts';

it('each step and update is applied once while instances and the server are killed', { timeout: 180_000 }, async () => {
  await using server = await orKeeper(ZkServerProcess.start());
  await checkMigrationsUnderKills(server);
});
