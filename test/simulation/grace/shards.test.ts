/** Shards whose clients have the policy `lease`. */
import { expect, it } from 'vitest';
import { shards } from 'zookeeper-recipes-ts';
import { keysOf, ShardOwners } from '../../support/recipes/shard-owners.fixture.ts';
import { Stage } from './stage.fixture.ts';

async function restartAll(how: 'stop' | 'kill', keyCount: number, instances: number): Promise<void> {
  const stage = await new Stage().start();
  const { world, ensemble } = stage;
  const owners = new ShardOwners();
  const keys = keysOf(keyCount);
  const clients = [];
  for (let count = 0; count < instances; count++) clients.push(await stage.connect());
  for (const { client, name, run } of clients)
    await run(async () => shards(client, '/tenants', { keys, id: name }, owners.workOf(name)));
  await world.runUntil(() => owners.running.size === keyCount);
  await world.runFor(1000);
  for (const name of ensemble.names) {
    ensemble[how](name);
    await world.runFor(3000);
    ensemble.start(name);
    await ensemble.settle();
    await world.runFor(3000);
  }
  expect(clients.filter(({ states }) => !states.includes('RECONNECTED'))).toEqual([]);
  expect([owners.running.size, owners.starts, owners.violations]).toEqual([keyCount, keyCount, []]);
}

it('a rolling restart of the servers moves no key', () => restartAll('stop', 30, 3));

it('nor does one that kills them', { tags: ['long'] }, () => restartAll('kill', 30, 3));

it('nor does it move one of 10,000 keys on 20 instances', { tags: ['long'], timeout: 300_000 }, () =>
  restartAll('stop', 10_000, 20),
);
