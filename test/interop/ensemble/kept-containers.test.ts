/** Containers with data, in an ensemble whose leader is ours at first, and Apache's later. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { DistributedAtomicLong, DistributedBarrier } from 'zookeeper-recipes-ts';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import { EnsembleOfProcesses, ours, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/kept-containers is skipped: ${missing}`);

describe.skipIf(missing !== undefined)('in a mixed ensemble', () => {
  it("a program's data stays under our leader, and a recipe's value under both", { timeout: 240_000 }, async () => {
    const ensemble = await EnsembleOfProcesses.start({
      runners: [java, java, ours],
      isLedByLast: true,
      settings: settingsWith('znode.container.checkIntervalMs=300'),
    });
    onTestFinished(() => ensemble.stop());
    const own = ensemble.member(3);
    await using client = await connect(own.connectString, { ensembleTracker: false });
    const paths = ['/data', '/counter', '/barrier'];
    for (const path of paths) await client.create(`${path}/child`, { containers: true });
    await client.setData('/data', 'checkpoint');
    await new DistributedAtomicLong(client, '/counter').add(5n);
    await expect(new DistributedBarrier(client, '/barrier').setBarrier()).rejects.toThrow('a path of its own');
    for (const path of paths) await client.delete(`${path}/child`);
    const top = () => client.getChildren('/').then((names) => names.toSorted());
    await expect.poll(top, { timeout: 20_000 }).toEqual(['counter', 'data', 'zookeeper']);

    await own.stop();
    await ensemble.untilServing(ensemble.others(own));
    await ensemble.restart(own, ours);
    // Apache's leader sweeps once a minute, and our follower does as it says.
    await expect.poll(top, { timeout: 150_000, interval: 1_000 }).toEqual(['counter', 'zookeeper']);
    expect(await new DistributedAtomicLong(client, '/counter').get()).toMatchObject({ postValue: 5n });
  });
});
