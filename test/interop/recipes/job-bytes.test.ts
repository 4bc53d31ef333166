/** With no options, a job queue must not fill the default heap of Apache's server. */
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { connect, hasCode } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';
import { startApacheZooKeeper, whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

/** As `zkServer.sh` starts it. */
const DEFAULT_HEAP = ['-Xmx1000m', '-XX:-UseSerialGC', '-XX:+UseG1GC', '-XX:+ExitOnOutOfMemoryError'];
const MIB = 2 ** 20;
const ignore = () => undefined;
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

/** Each queue has a client of its own. */
async function openQueues(count: number) {
  // A disk that is slow would be the limit.
  const server = await startApacheZooKeeper({ tickTimeMs: 2_000, jvmFlags: DEFAULT_HEAP, config: { forceSync: 'no' } });
  const clients = await Promise.all(Array.from({ length: count }, () => connect(server.connectString, { logger })));
  onTestFinished(async () => {
    await Promise.all(clients.map((client) => client.close()));
    await server.stop();
  });
  return { server, queues: clients.map((client) => new JobQueue<string, string>(client, '/scans')) };
}

/** Resolves to false if the queue is full. */
const tryAdd = (queue: JobQueue<string, string>, data: string): Promise<boolean> =>
  queue.add(data).then(
    () => true,
    (error: unknown) => (hasCode(error, 'JOB_QUEUE_FULL') ? false : Promise.reject(error)),
  );

describe.skipIf(missing !== undefined)("Apache's server with its default heap", { timeout: 300_000 }, () => {
  it('survives a backlog, results and failures of 250 kB, from four producers and four workers', async () => {
    const { server, queues } = await openQueues(4);
    const large = 'x'.repeat(250_000);
    const fill = async (queue: JobQueue<string, string>) => {
      while (await tryAdd(queue, large));
    };
    const counts = () => (queues[0] as JobQueue<string, string>).counts();
    await Promise.all(queues.map(fill));
    expect((await counts()).waiting * large.length).toSatisfy((bytes) => bytes > 60 * MIB && bytes < 72 * MIB);

    let runs = 0;
    const handler = () => (++runs <= 200 ? Promise.reject(new Error('planned')) : large);
    for (const queue of queues) queue.work(handler, { concurrency: 8, attempts: 1 });
    const press = async (queue: JobQueue<string, string>) => {
      while (runs < 4_500) if (!(await tryAdd(queue, large))) await sleep(20);
    };
    await Promise.all(queues.map(press));
    await expect
      .poll(counts, { timeout: 30_000 })
      .toEqual({ waiting: 0, delayed: 0, dependent: 0, running: 0, failed: 200, done: 134 });
    expect(await server.ask('ruok')).toBe('imok');
  });

  it.each([
    { bytes: 250_000, workers: 4, concurrency: 8, jobs: 4_500 },
    { bytes: 900_000, workers: 4, concurrency: 8, jobs: 700 },
    { bytes: 900_000, workers: 1, concurrency: 64, jobs: 700 },
  ])(
    'survives results of $bytes bytes from $workers x $concurrency lanes',
    async ({ bytes, workers, concurrency, jobs }) => {
      const { server, queues } = await openQueues(workers);
      const [first] = queues as [JobQueue<string, string>];
      await first.addBulk(Array.from({ length: jobs }, () => ({ data: '' })));
      const result = 'x'.repeat(bytes);
      for (const queue of queues) queue.work(() => result, { concurrency });
      const done = Math.floor((32 * MIB) / (bytes + 250));
      await expect
        .poll(() => first.counts(), { timeout: 270_000, interval: 500 })
        .toMatchObject({ waiting: 0, running: 0, done });
      expect(await server.ask('ruok')).toBe('imok');
    },
  );
});
