/** A resource that closes before the client waits for work that only this client would do. */
import { lastValueFrom } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { workloadOf } from 'zookeeper-client-ts/internal';
import { JobQueue } from 'zookeeper-recipes-ts';
import { watchJob$ } from 'zookeeper-recipes-ts/rx';
import { stage } from './drain.fixture.ts';

const jobsOf = (client, path = '/jobs') => new JobQueue(client, path, { partitions: 1 });

const WORKERS = {
  'a callback': (jobs, work) => jobs.work(work),
  async 'a loop'(jobs, work) {
    for await (const job of jobs.consume()) await job.complete(await work(job));
  },
};

async function service(startWorker = WORKERS['a callback']) {
  const staged = await stage();
  const { run, sleep, errors } = staged;
  const started = [];
  const work = ({ data }) => {
    started.push(data);
    return sleep(1000);
  };
  const [jobs, others] = [jobsOf(run.client), jobsOf(run.client, '/others')];
  await run.perform(async () => void [jobs, others].map((each) => startWorker(each, work)));
  await run.runFor(500);
  /** As `closeOnSignals(client, resource)` does. Resolves to the whole seconds that it takes. */
  async function shutDown(resource, timeoutMs?) {
    const start = run.world.nowMs;
    await run.perform(async () => {
      const workload = workloadOf(run.client);
      workload.stopTaking(timeoutMs);
      await resource().finally(workload.serveResource('the server'));
      await workload.drain();
    });
    expect(errors).toEqual([]);
    return Math.floor((run.world.nowMs - start) / 1000);
  }
  return { ...staged, jobs, others, started, shutDown };
}

describe.each(Object.entries(WORKERS))('a shutdown, with %s as its worker,', (_, worker) => {
  describe.each([undefined, 8000])('and the deadline %s,', (timeoutMs) => {
    it.each([
      ['the result of add', (added) => added.result()],
      ['result', ({ id }, jobs) => jobs.result(id)],
      ['watchJob$', ({ id }, jobs) => lastValueFrom(watchJob$(jobs, id))],
      [
        'a loop around getJob',
        async ({ id }, jobs, sleep) => {
          while ((await jobs.getJob(id)).state !== 'done') await sleep(100);
        },
      ],
    ])('runs the jobs that are awaited with %s, and no later ones', async (_, wait) => {
      const { run, jobs, others, sleep, started, shutDown } = await service(worker);
      const seconds = await shutDown(async () => {
        const [, a, b] = await jobs.addBulk(['earlier', 'a', 'b', 'later'].map((data) => ({ data })));
        await others.add('other');
        await Promise.all([a, b].map((added) => wait(added, jobsOf(run.client), sleep)));
      }, timeoutMs);
      expect([seconds, started]).toEqual([3, ['earlier', 'a', 'b']]);
    });
  });

  it('runs awaited jobs that come one after the other, and a delayed one', async () => {
    const { jobs, started, shutDown } = await service(worker);
    const seconds = await shutDown(async () => {
      for (const delayMs of [0, 0, 1000]) await (await jobs.add(delayMs, { delayMs })).result();
    });
    expect([seconds, started]).toEqual([4, [0, 0, 1000]]);
  });
});

describe('a shutdown', () => {
  it('leaves an awaited job to an idle worker of another process', async () => {
    const { run, jobs, sleep, started, shutDown } = await service();
    await run.performElsewhere(async () => void jobsOf(run.other).work(() => sleep(2000)));
    await run.runFor(500);
    await shutDown(async () => (await jobs.addBulk([{ data: 'a' }, { data: 'b' }]))[0].result());
    expect(started).toEqual([]);
  });

  it('starts no job for a resource that merely takes long', async () => {
    const { jobs, sleep, started, shutDown } = await service();
    await shutDown(() => jobs.add('a').then(() => sleep(22_000)));
    expect(started).toEqual([]);
  });

  it('starts no job for a wait whose job is not due', async () => {
    const { jobs, started, shutDown } = await service();
    await shutDown(async () => {
      const [later] = await jobs.addBulk([{ data: 'a', delayMs: 3_600_000 }, { data: 'b' }]);
      await expect(later.result({ timeoutMs: 3000 })).rejects.toMatchObject({ code: 'OPERATION_TIMEOUT' });
    });
    expect(started).toEqual([]);
  });

  it.each([
    ['one read', [500]],
    ['reads that have ended', [0, 100, 200]],
  ])('starts no job for %s of a job that is not yet due', async (_, times) => {
    const { jobs, sleep, started, shutDown } = await service();
    await shutDown(async () => {
      const [{ id }] = await jobs.addBulk([{ data: 'a', delayMs: 2000 }, { data: 'b' }]);
      await Promise.all([sleep(9000), ...times.map((ms) => sleep(ms).then(() => jobs.getJob(id)))]);
    });
    expect(started).toEqual([]);
  });

  it.each([
    ['one read', 1, 0],
    ['reads, until they end', 20, 3],
  ])('works towards a job deep in the backlog only for repeated reads: %s', async (_, reads, count) => {
    const { jobs, sleep, started, shutDown } = await service();
    await shutDown(async () => {
      const added = await jobs.addBulk([...'abcdefghij'].map((data) => ({ data })));
      for (let read = 0; read < reads; read++) await jobs.getJob(added[9].id).then(() => sleep(100));
      await sleep(9000);
    });
    expect(started).toHaveLength(count);
  });

  it('starts no job for two reads at once', async () => {
    const { jobs, sleep, started, shutDown } = await service();
    await shutDown(async () => {
      const { id } = await jobs.add('a');
      await Promise.all([jobs.getJob(id), jobs.getJob(id), sleep(3000)]);
    });
    expect(started).toEqual([]);
  });

  it('serves a poller that never pauses', async () => {
    const { jobs, shutDown } = await service();
    const seconds = await shutDown(async () => {
      const { id } = await jobs.add('a');
      while ((await jobs.getJob(id)).state !== 'done');
    });
    expect(seconds).toBe(1);
  });

  it('serves a poller that reads every 3 s', async () => {
    const { jobs, sleep, shutDown } = await service();
    const seconds = await shutDown(async () => {
      const { id } = await jobs.add('a');
      while ((await jobs.getJob(id)).state !== 'done') await sleep(3000);
    });
    expect(seconds).toBe(6);
  });
});
