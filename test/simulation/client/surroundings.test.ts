/**
 * A client among names, addresses and old servers as users have them, drawn from the seed, while its connection breaks and the server moves
 * to another address. Whatever they are: the client comes back, its streams and its lock go on, and it sends nothing that old members of an
 * ensemble can't deal with.
 */
import { expect, it } from 'vitest';
import { ExponentialBackoffRetry } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import { DistributedAtomicLong, InterProcessMutex } from 'zookeeper-recipes-ts';
import { ClientWorld, QUIET_MS } from '../../support/client/client-world.fixture.ts';
import { runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';

const COVERS = [
  'a look-up that hangs',
  'a look-up that fails',
  'several addresses',
  'an address that is silent',
  'an address that refuses',
  'a server that refuses persistent watches',
  'a server that hangs up over persistent watches',
  'a transaction',
];

/** One attempt after another may meet a look-up that hangs, or an address that is silent. */
const RECONNECTED_WITHIN_MS = 100_000;

async function run(seed: number) {
  const world = new ClientWorld({ seed, retry: new ExponentialBackoffRetry(100, 20), hasSurroundings: true });
  const { client, other, surroundings } = world;
  await world.runFor(10);
  await world.performElsewhere(async () => {
    other.start();
    await other.blockUntilConnected();
    await other.create('/watched', { data: '0' });
  });
  await world.perform(() => client.start().blockUntilConnected());
  const seen: (string | undefined)[] = [];
  const total = new DistributedAtomicLong(client, '/total');
  await world.perform(() => {
    watch(client, '/watched').data$.subscribe({ next: ({ node }) => seen.push(node?.text()), error: () => undefined });
  });
  for (let round = 1; round <= 3; round++) {
    await world.perform(() => new InterProcessMutex(client, '/lock').using(() => total.add(1n)));
    if (round === 2) surroundings.move();
    world.wire.breakAll();
    await world.performElsewhere(() => other.setData('/watched', String(round)));
    await world.runUntil(() => client.connected, RECONNECTED_WITHIN_MS);
    await world.runFor(QUIET_MS);
    expect([client.connected, seen.at(-1)]).toEqual([true, String(round)]);
  }
  expect((await world.perform(() => total.get())).postValue).toBe(3n);
  await world.perform(() => client.close());
  expect(world.violations).toEqual([]);
  expect([world.timers, world.wire.openConnections]).toEqual([0, 0]);
  return surroundings.marks;
}

it('comes back, whatever lies between it and the server', seeded(), () =>
  runSeeds({ name: 'comes back', file: 'test/simulation/client/surroundings.test.ts', covers: COVERS, run }),
);
