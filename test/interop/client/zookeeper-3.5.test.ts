/**
 * What the manual says about ZooKeeper 3.5, on a real one. Debian has none, so this runs only on request:
 *
 *     ZOOKEEPER_3_5_CLASSPATH='apache-zookeeper-3.5.9-bin/lib/*' npx vitest run test/interop/zookeeper-3.5
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DistributedPriorityQueue, InterProcessMutex, string } from 'zookeeper-recipes-ts';
import { connectThrough, expectOneTree, Writers } from '../../support/ensemble/ensemble-checks.fixture.ts';
import {
  EnsembleOfProcesses,
  ours,
  type Runner,
  settingsWith,
} from '../../support/ensemble/ensemble-processes.fixture.ts';
import { numbers } from '../../support/recipes/queue.fixture.ts';
import { leadInTurn } from '../sasl/peers.fixture.ts';

const { ZOOKEEPER_3_5_CLASSPATH: classpath = '' } = process.env;
if (classpath === '') console.warn('interop/zookeeper-3.5 is skipped: ZOOKEEPER_3_5_CLASSPATH is not set');

const old: Runner = (zooCfg) => ['java', '-cp', classpath, 'org.apache.zookeeper.server.quorum.QuorumPeerMain', zooCfg];

describe.skipIf(classpath === '')('ZooKeeper 3.5, which has led our servers and now follows them', () => {
  let ensemble: EnsembleOfProcesses;
  beforeAll(async () => {
    ensemble = await EnsembleOfProcesses.prepare({
      runners: [ours, old, ours],
      settings: settingsWith('syncLimit=50'),
    });
    await leadInTurn(ensemble);
    expect(await ensemble.member(2).ask('srvr')).toContain('version: 3.5.');
  });
  afterAll(() => ensemble?.stop());

  it('has the same tree', async () => {
    await using writers = await Writers.start(ensemble.connectString, '/written');
    await writers.go(10);
    await expectOneTree(ensemble, await writers.stop());
  });

  it('serves a long queue, and the client keeps its connection and its lock', async () => {
    await using client = await connectThrough(ensemble.member(2).connectString);
    const [states, consumed]: string[][] = [[], []];
    const held = await new InterProcessMutex(client, '/lock').acquire();
    client.on('state', (state) => void states.push(state));
    await using queue = new DistributedPriorityQueue(client, '/queue', { serializer: string });
    for (const value of numbers(40)) await queue.put(value, 1);
    queue.onMessage((value) => void consumed.push(value));
    await expect.poll(() => consumed).toEqual(numbers(40));
    expect([await client.zookeeper.supportsPersistentWatches(), states, held.isHeld()]).toEqual([false, [], true]);
  });

  it('keeps the connection of a stream; a deletion has a gap', async () => {
    await using client = await connectThrough(ensemble.member(2).connectString);
    const states: string[] = [];
    await client.sync('/');
    client.on('state', (state) => void states.push(state));
    for (const path of ['/a', '/b']) {
      await client.create(path);
      const changes = client.watch(path)[Symbol.asyncIterator]();
      await changes.next();
      await client.delete(path);
      expect((await changes.next()).value).toMatchObject({ kind: 'deleted', gap: true });
      await changes.return?.();
    }
    expect(states).toEqual([]);
  });
});
