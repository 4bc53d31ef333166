// @module-tag long
import { it } from 'vitest';
import { orKeeper } from '../../support/keeper/keeper-switch.fixture.ts';
import { ZkServerProcess } from '../../support/process/zkserver-process.fixture.ts';
import { checkGraphUnderKills } from '../../support/recipes/killed-graph.fixture.ts';
import { checkJobsUnderKills } from '../../support/recipes/killed-jobs.fixture.ts';
import { checkLimitsUnderKills } from '../../support/recipes/killed-limits.fixture.ts';

it('each job is completed once while workers and the server are killed', { timeout: 180_000 }, async () => {
  await using server = await orKeeper(ZkServerProcess.start());
  await checkJobsUnderKills(server);
});

it('a graph of 1,000 jobs has the right result while processes and the server are killed', {
  timeout: 180_000,
}, async () => {
  await using server = await orKeeper(ZkServerProcess.start());
  await checkGraphUnderKills(server);
});

it('limits, schedules and cancels hold while workers and the server are killed', { timeout: 180_000 }, async () => {
  await using server = await orKeeper(ZkServerProcess.start());
  await checkLimitsUnderKills(server);
});
