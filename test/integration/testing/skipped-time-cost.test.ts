// @module-tag measures
import { expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { schedule } from 'zookeeper-recipes-ts';
import { TestingClock, TestingCluster, TestingServer } from 'zookeeper-server-ts/testing';
import { DAY, IDLE_RECIPES } from './idle-recipes.fixture.ts';

/** The baseline. A slow or busy machine makes these requests dearer too, and the skipping of time has no part in them. */
const READS = 3000;

async function cpuMsOf(run: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage();
  await run();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

it.each([
  ['a server', (clock: TestingClock) => TestingServer.start({ clock })],
  ['a cluster', (clock: TestingClock) => TestingCluster.start(3, { clock })],
])(`fourteen idle days of three services cost less CPU than ${READS} reads of each, on %s`, async (_name, start) => {
  const clock = new TestingClock({ now: Date.UTC(2031, 0, 1) });
  await using server = await start(clock);
  const clients = await Promise.all([1, 2, 3].map(() => connect(server.connectString, { clock })));
  let ticks = 0;
  for (const [index, client] of clients.entries()) {
    for (const recipe of Object.values(IDLE_RECIPES)) await recipe(client, `client-${index}`, []);
    schedule(client, '/nightly', { cron: '0 3 * * *', id: String(index) }, () => void ticks++);
  }
  await clock.advance(0);
  const daysMs = await cpuMsOf(() => clock.advance(14 * DAY, { waitForHandlers: true }));
  const readsMs = await cpuMsOf(async () => {
    for (let count = 0; count < READS; count++) for (const client of clients) await client.checkExists('/nightly');
  });
  await Promise.all(clients.map((client) => client.close()));
  expect(ticks).toBe(14);
  expect(daysMs).toBeLessThan(readsMs);
});
