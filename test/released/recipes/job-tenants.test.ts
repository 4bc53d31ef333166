/** A queue that 0.2.0 has filled takes tenants, bursts, updates and `where`, and its workers misread none of them. */
import { expect, it, onTestFinished } from 'vitest';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { describeSince } from '../releases.ts';
import { PATH } from './left-jobs.js';
import { versions } from './versions.ts';

const HOUR_MS = 3_600_000;
const BURST = { max: 1, perMs: HOUR_MS, burst: 10 };
const LATER_LIMITS = [{ perKey: { ordered: false } }, { rate: BURST }, { perKey: { rate: BURST } }];

async function openBoth() {
  const server = await TestingServer.start();
  onTestFinished(() => server.close());
  const errors = [];
  const open = async ({ connect, JobQueue }) => {
    const client = await connect(server.connectString);
    const queue = new JobQueue(client, PATH, { partitions: 1 });
    onTestFinished(() => queue.close().then(() => client.close()));
    queue.on('error', ({ message }) => errors.push(message));
    return queue;
  };
  return { old: await open(versions.released), queue: await open(versions.current), errors };
}

/** Two pausing jobs have the seats of a key, and the next one is parked. */
async function stopTenant(old) {
  await old.configure({ perKey: { concurrency: 2 } });
  const ids = ['pausing 1', 'pausing 2', 'parked', 'reminder', 'last'];
  await old.addBulk(ids.map((id) => ({ id, data: id, key: 'k', delayMs: id === 'reminder' ? HOUR_MS : 0 })));
  const stop = old.work(() => Promise.reject(new Error('planned')), { retryPauseMs: HOUR_MS });
  await expect.poll(() => old.counts()).toMatchObject({ delayed: 3, running: 0 });
  await stop();
}

describeSince('dd7f5f9', 'a job queue of 0.2.0', () => {
  it('frees its stopped tenant, and that version still adds, reads and removes', async () => {
    const { old, queue } = await openBoth();
    await stopTenant(old);
    await queue.configure({ rate: BURST, perKey: { concurrency: 2, ordered: false, rate: BURST } });
    queue.work(({ key }) => key);
    await old.add('later', { id: 'later', key: 'k', delayMs: HOUR_MS });
    await old.add('new', { id: 'new', key: 'k' });
    for (const id of ['parked', 'last', 'new']) expect(await old.result(id)).toBe('k');
    expect(await old.getJob('later')).toMatchObject({ state: 'delayed', key: 'k' });
    expect([await old.remove('later'), await old.promote('reminder'), await old.result('reminder')]).toEqual([
      true,
      true,
      'k',
    ]);
    expect(await queue.getJobs('delayed', { where: ({ data }) => data.endsWith('2') })).toMatchObject([
      { id: 'pausing 2' },
    ]);
  });

  it.each([
    ['delayed', ['last', 'parked']],
    ['waiting', ['pausing 1', 'pausing 2', 'reminder']],
  ])('loses only its %s jobs to removeAll', async (state, left) => {
    const { old, queue } = await openBoth();
    await stopTenant(old);
    await queue.removeAll(state);
    const jobs = [...(await old.getJobs('waiting')), ...(await old.getJobs('delayed'))];
    expect(jobs.map(({ id }) => id).sort()).toEqual(left);
  });

  it.each(LATER_LIMITS)('refuses %j beside its worker, which starts no job if it comes later', async (limits) => {
    const { old, queue, errors } = await openBoth();
    const stop = old.work(() => 'old');
    await (await old.add(1)).result();
    await expect(queue.configure(limits)).rejects.toThrow(/earlier curator-ts .* would not obey \S*(burst|ordered)/);
    await stop();
    await queue.configure(limits);
    const job = await old.add(2);
    old.work(() => 'old');
    await expect.poll(() => String(errors)).toContain('no job starts');
    expect(await queue.getJob(job.id)).toMatchObject({ state: 'waiting' });
    await queue.configure({});
    expect(await job.result()).toBe('old');
  });

  it('gives its worker the data of an update', async () => {
    const { old, queue } = await openBoth();
    const added = await old.add('first');
    for await (const job of queue.consume()) {
      old.work(({ data }) => data.length);
      await expect.poll(() => queue.getWorkers()).toHaveLength(2);
      await job.update('x'.repeat(900_000));
      break;
    }
    expect(await added.result()).toBe(900_000);
  });
});
