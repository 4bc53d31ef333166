// @module-tag long
import { it } from 'vitest';
import { orKeeper } from '../../support/keeper/keeper-switch.fixture.ts';
import { ZkServerProcess } from '../../support/process/zkserver-process.fixture.ts';
import { checkScheduleUnderKills } from '../../support/recipes/killed-schedules.fixture.ts';

it('each tick is recorded once while leaders and the server are killed', { timeout: 180_000 }, async () => {
  await using server = await orKeeper(ZkServerProcess.start());
  await checkScheduleUnderKills(server);
});
