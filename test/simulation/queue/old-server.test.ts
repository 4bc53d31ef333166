/** Queues on servers that close the connection when a client asks for a persistent watch, as ZooKeeper 3.5 does. */
import { expect, it, onTestFinished } from 'vitest';
import { ExponentialBackoffRetry } from 'zookeeper-client-ts';
import { DistributedPriorityQueue, InterProcessMutex, string } from 'zookeeper-recipes-ts';
import { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { numbers } from '../../support/recipes/queue.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';
import { dropLeases } from '../../support/simulator/without-leases.ts';

it('a long queue costs its client neither the connection nor a lock', async () => {
  const met = new Set<string>();
  for (let seed = 1; seed <= 8; seed++) {
    const run = new ClientWorld({ seed, retry: new ExponentialBackoffRetry(100, 20), hasSurroundings: true });
    const { client } = run;
    await run.runFor(10);
    await run.perform(() => client.start().blockUntilConnected());
    const held = await run.perform(() => new InterProcessMutex(client, '/lock').acquire());
    const queue = new DistributedPriorityQueue(client, '/queue', { serializer: string });
    await run.perform(() => Promise.all(numbers(40).map((value) => queue.put(value, 1))));
    run.states.length = 0;
    const got: string[] = [];
    queue.onMessage((value) => void got.push(value));
    await run.runFor(3000);
    expect([got, run.states, held.signal.aborted]).toEqual([numbers(40), [], false]);
    expect(run.wire.openConnections).toBe(1);
    await run.perform(() => queue.close().then(() => client.close()));
    expect([run.timers, run.wire.openConnections]).toEqual([0, 0]);
    for (const mark of run.surroundings.marks.keys()) met.add(mark);
  }
  expect(met).toContain('a server that refuses persistent watches');
  expect(met).toContain('a server that hangs up over persistent watches');
});

it('one lost connection is no refusal, however many requests for persistent watches it takes along', async () => {
  const faults: MessageFault[] = [];
  const run = await connected({ faults });
  faults.push({ direction: 'request', kind: 'cut before', message: run.wire.messages.request + 1 });
  const heard: string[] = [];
  const watch = (name: string) => run.client.addWatch(`/${name}`, ({ path }) => path && heard.push(path));
  await run.perform(() => Promise.all(numbers(8).map(watch)));
  await run.perform(() => run.client.create('/7'));
  expect([run.states, heard]).toEqual([['CONNECTED', 'SUSPENDED', 'RECONNECTED'], ['/7']]);
});

it('the probe is repeated after a refused connection, and not after a success', async () => {
  onTestFinished(dropLeases());
  const run = await connected({ hasOffers: false });
  const results: boolean[] = [];
  for (const refuses of [true, false, true]) {
    run.wire.refuses = refuses;
    results.push(await run.perform(() => run.client.zookeeper.supportsPersistentWatches()));
  }
  expect([results, run.states]).toEqual([[false, true, true], ['CONNECTED']]);
});

it('the probe ends with its client', async () => {
  onTestFinished(dropLeases());
  const run = await connected({ hasOffers: false });
  await run.perform(() => Promise.all([run.client.zookeeper.supportsPersistentWatches(), run.client.close()]));
  expect([run.timers, run.wire.openConnections]).toEqual([0, 0]);
});
