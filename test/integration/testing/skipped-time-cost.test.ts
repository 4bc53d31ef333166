// @module-tag measures
import { expect, it } from 'vitest';
import { connect, recommended } from 'zookeeper-client-ts';
import { schedule } from 'zookeeper-recipes-ts';
import { TestingClock, TestingCluster, TestingServer } from 'zookeeper-server-ts/testing';
import { DAY, IDLE_RECIPES } from './idle-recipes.fixture.ts';

it.each([
  ['a server', (clock: TestingClock) => TestingServer.start({ clock })],
  ['a cluster', (clock: TestingClock) => TestingCluster.start(3, { clock })],
])('fourteen days of three services with every idle recipe take under a second of CPU on %s', async (_name, start) => {
  const clock = new TestingClock({ now: Date.UTC(2031, 0, 1) });
  await using server = await start(clock);
  const clients = await Promise.all([1, 2, 3].map(() => connect(server.connectString, { ...recommended, clock })));
  let ticks = 0;
  for (const [index, client] of clients.entries()) {
    for (const recipe of Object.values(IDLE_RECIPES)) await recipe(client, `client-${index}`, []);
    schedule(client, '/nightly', { cron: '0 3 * * *', id: String(index) }, () => void ticks++);
  }
  await clock.advance(0);
  const before = process.cpuUsage();
  await clock.advance(14 * DAY, { waitForHandlers: true });
  const { user, system } = process.cpuUsage(before);
  await Promise.all(clients.map((client) => client.close()));
  expect(ticks).toBe(14);
  expect((user + system) / 1000).toBeLessThan(1000);
});
