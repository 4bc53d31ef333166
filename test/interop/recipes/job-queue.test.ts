/** The parts of a job queue that rely on how a server refuses transactions, and on which watches it fires. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';
import {
  type ApacheZooKeeper,
  startApacheZooKeeper,
  whyNoApacheZooKeeper,
} from '../../support/apache/apache-zookeeper.ts';
import { TcpProxy } from '../../support/client/tcp-proxy.fixture.ts';
import { numbers } from '../../support/recipes/queue.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

const PATIENCE = { timeout: 60_000, interval: 10 };
const ignore = () => undefined;
const keyOf = (id: string) => (Number(id) % 3 === 0 ? undefined : `key ${Number(id) % 4}`);
const mixed = (count: number) =>
  numbers(count).map((id) => ({ data: id, id, key: keyOf(id), delayMs: Number(id) % 50 === 7 ? 200 : 0 }));

describe.skipIf(missing !== undefined)('a job queue on Apache ZooKeeper', { timeout: 180_000 }, () => {
  let server: ApacheZooKeeper;
  beforeAll(async () => {
    server = await startApacheZooKeeper({ tickTimeMs: 2_000 });
  });
  afterAll(() => server?.stop());

  /** A queue with a session of its own. */
  async function open(path: string, connectString = server.connectString) {
    const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };
    const client = await connect(connectString, { sessionTimeoutMs: 40_000, logger });
    const jobs = new JobQueue<string>(client, path);
    const errors: unknown[] = [];
    jobs.on('error', (error) => errors.push(error));
    onTestFinished(() => jobs.close({ timeoutMs: 0 }).finally(() => client.close()));
    return { client, jobs, errors };
  }

  it('is destroyed beside a worker, which then runs the jobs of the next queue', async () => {
    const [{ client, jobs }, worker] = [await open('/destroyed'), await open('/destroyed')];
    await jobs.addBulk(mixed(3_000));
    const signals: AbortSignal[] = [];
    const hold = (signal: AbortSignal) =>
      new Promise((resolve) => signals.push(signal) && signal.addEventListener('abort', resolve));
    worker.jobs.work(({ data, signal }) => (data === 'later' ? data : hold(signal)), { concurrency: 3 });
    await expect.poll(() => signals.length, PATIENCE).toBe(3);
    const waiting = worker.jobs.result('2999').catch((error) => error.code);

    await jobs.destroy();
    expect(await waiting).toBe('JOB_NOT_FOUND');
    await expect.poll(() => signals.map(({ aborted }) => aborted), PATIENCE).toEqual([true, true, true]);
    expect(await client.checkExists('/destroyed')).toBeUndefined();
    expect(await (await jobs.add('later')).result()).toBe('later');
  });

  it.each(['waiting', 'blocked delayed done', 'keys running workers'])(
    'that has lost the folders "%s" is repaired, and runs each job once',
    async (folders) => {
      const path = `/lost ${folders}`;
      const { client, jobs } = await open(path);
      await jobs.addBulk(mixed(120));
      for (const folder of folders.split(' ')) await client.delete(`${path}/${folder}`, { children: true });

      const worker = await open(path);
      const ran: string[] = [];
      worker.jobs.work(({ id }) => void ran.push(id), { concurrency: 4 });
      await expect.poll(() => jobs.counts(), PATIENCE).toMatchObject({ done: 120, waiting: 0, running: 0 });
      expect(ran.toSorted()).toEqual(numbers(120).sort());
      expect([await client.getChildren(`${path}/keys`), worker.errors]).toEqual([[], []]);
    },
  );

  it.each([undefined, 'key'])('lets a far worker run a job that is replaced all the time (key: %s)', async (key) => {
    const path = `/replaced ${key}`;
    const proxy = await TcpProxy.start(server.port);
    onTestFinished(() => proxy.close());
    proxy.delay(10, ['reply']);
    const [{ client, jobs }, worker] = [await open(path), await open(path, proxy.connectString)];
    await client.create(`${path} ends`);
    worker.jobs.work((job) => job.id === 'hot' && job.write([worker.client.op.setData(`${path} ends`, '')]), {
      concurrency: 4,
    });
    let isOver = false;
    const replacing = (async () => {
      while (!isOver) await jobs.add('hot', { id: 'hot', ifKnown: 'replace', key });
    })();
    try {
      await expect.poll(async () => (await client.checkExists(`${path} ends`))?.version, PATIENCE).toBeGreaterThan(8);
      await (await worker.jobs.add('other')).result({ timeoutMs: PATIENCE.timeout });
    } finally {
      isOver = true;
      await replacing;
    }
    expect(worker.errors).toEqual([]);
  });

  it('lets idle workers be passive, and runs each job once when their monitor has gone', async () => {
    const { client, jobs } = await open('/dozing');
    await jobs.resume();
    const workers = await Promise.all(numbers(6).map(() => open('/dozing')));
    const ran: string[] = [];
    for (const worker of workers) worker.jobs.work(({ id }) => void ran.push(id), { concurrency: 2 });
    const added: string[] = [];
    const addOne = async () => {
      const job = await jobs.add('', { delayMs: added.length % 10 === 9 ? 20 : 0 });
      added.push(job.id);
      await job.result({ timeoutMs: PATIENCE.timeout });
    };
    const monitorAfterJob = () => addOne().then(() => client.checkExists('/dozing/lookout'));
    let monitor = await monitorAfterJob();
    // One that has renewed its promise has been there long enough for the others to become passive.
    while (!monitor?.version) monitor = await sleep(10).then(monitorAfterJob);

    const { ephemeralOwner } = monitor;
    const leaving = workers.filter((worker) => worker.client.sessionId === ephemeralOwner);
    expect(leaving).toHaveLength(1);
    await leaving[0]?.client.close();
    for (const _ of numbers(50)) await addOne();
    expect(ran).toEqual(added);
  });
});
