/** A reader of a whole queue relies on how a server counts the children of a znode. Batches give it a load. */
import { expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';
import { javaOf, whyNoVersion } from '../../support/apache/versions.fixture.ts';
import { startOldRelays } from '../../support/client/zookeeper-3.5.fixture.ts';
import { EnsembleOfProcesses, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { numbers } from '../../support/recipes/queue.fixture.ts';

const PATIENCE = { timeout: 120_000, interval: 50 };
/** More than the queue keeps. */
const JOBS = 12_000;

// For 3.5, relays stand in front of 3.6.
it.for(['3.5', '3.6', '3.8', '3.9'] as const)(
  'on %s, a reader sees each job of a worker with batches once, and a slow one counts the removed jobs',
  { timeout: 240_000 },
  async (name, test) => {
    const version = name === '3.5' ? '3.6' : name;
    const missing = whyNoVersion(version);
    test.skip(missing !== undefined, missing);
    const settings = settingsWith('syncLimit=50', 'maxSessionTimeout=40000');
    const ensemble = await EnsembleOfProcesses.start({ runners: [javaOf(version)], settings });
    test.onTestFinished(() => ensemble.stop());
    await using relays = name === '3.5' ? await startOldRelays(ensemble.connectString) : undefined;
    const { connectString } = relays ?? ensemble;
    await using reading = await connect(connectString);
    await using working = await connect(connectString);
    await using read = new JobQueue<string, string>(reading, '/jobs');
    await using worked = new JobQueue<string, string>(working, '/jobs');

    const results: string[] = [];
    const following = (async () => {
      for await (const event of read.watchQueue()) results.push(event.type === 'done' ? event.result : event.type);
    })();
    const slow = read.watchQueue()[Symbol.asyncIterator]();
    const first = slow.next();
    await read.counts();

    const batches = { now: 0, most: 0 };
    const worker = worked.workInBatches(async (jobs) => {
      batches.most = Math.max(batches.most, ++batches.now);
      await working.checkExists('/');
      batches.now--;
      return new Map(jobs.map((job) => [job, job.data]));
    });
    await worked.add('first');
    expect((await first).value).toMatchObject({ type: 'done', result: 'first' });
    worker.concurrency = 4;
    await worked.addBulk(numbers(JOBS).map((data) => ({ data })));
    await expect.poll(() => results.length, PATIENCE).toBe(JOBS + 1);
    expect(results.toSorted()).toEqual([...numbers(JOBS), 'first'].sort());
    expect(batches.most).toSatisfy((most: number) => most > 1 && most <= 4);

    await expect.poll(async () => (await read.counts()).done, PATIENCE).toBe(10_000);
    expect((await slow.next()).value).toEqual({ type: 'gap', missed: JOBS - 10_000 });
    await read.close();
    await following;
  },
);
