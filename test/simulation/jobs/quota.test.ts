/** A queue that has filled a hard quota refuses new jobs, and works off the old ones. */
// @module-tag long
import { describe, expect, it } from 'vitest';
import type { JobOptions } from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { UNREADABLE } from '../../support/recipes/full-queue.fixture.ts';
import { numbers } from '../../support/recipes/queue.fixture.ts';
import { ageZnodes } from '../../support/simulator/old-age.ts';
import { NO_JOBS, newJobs, treeAt, withJobs } from './jobs.fixture.ts';

type Limit = 'count' | 'byte';

const usageOf = (run: ClientWorld, limit: Limit, path = '/jobs'): number =>
  treeAt(run, path).reduce((sum, each) => sum + (limit === 'count' ? 1 : Buffer.byteLength(run.textAt(each) ?? '')), 0);

function setQuota(run: ClientWorld, limit: Limit, max: number, path = '/jobs') {
  return run.performElsewhere(async () => {
    const at = `/zookeeper/quota${path}`;
    await run.other.create(`${at}/zookeeper_limits`, {
      parents: true,
      data: `count=-1,bytes=-1=;${limit}HardLimit=${max}`,
    });
    await run.other.create(`${at}/zookeeper_stats`, { data: 'count=0,bytes=0' });
  });
}

const SHAPES: Record<string, (n: number) => JobOptions> = {
  plain: () => ({}),
  'with one key': () => ({ key: 'k' }),
  'with many keys': (n) => ({ key: `k${n % 40}` }),
  delayed: () => ({ delayMs: 5_000 }),
};
const FILLS = ['one by one', 'in bulk', 'before the quota was set', 'beyond a quota that came later'] as const;
const CASES = (['count', 'byte'] as const).flatMap((limit) =>
  Object.keys(SHAPES).flatMap((shape) => FILLS.map((fill) => ({ limit, shape, fill }))),
);

describe('a full queue', () => {
  it.each(CASES)('with a $limit quota runs its jobs ($shape, added $fill) once, and takes new ones', async (each) => {
    const { limit, shape, fill } = each;
    const { run, jobs, others, errors, counts } = await withJobs();
    const toJob = (data: string) => ({ data, ...SHAPES[shape]?.(Number(data)) });
    await run.performElsewhere(() => others.resume());
    if (fill === 'one by one' || fill === 'in bulk') {
      await setQuota(run, limit, limit === 'count' ? 200 : 12_000);
      // `addBulk` adds nothing if it sees that the quota is too small.
      await run.performElsewhere(() => run.other.setACL('/zookeeper/quota/jobs/zookeeper_limits', UNREADABLE));
      const fillUp = async () => {
        if (fill === 'in bulk') return await others.addBulk(numbers(500).map(toJob));
        for (const { data, ...options } of numbers(500).map(toJob)) await others.add(data, options);
      };
      await expect(run.performElsewhere(fillUp)).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' });
    } else {
      await run.performElsewhere(() => others.addBulk(numbers(80).map(toJob)));
      await setQuota(run, limit, Math.floor(usageOf(run, limit) * (fill === 'before the quota was set' ? 1 : 0.8)));
    }
    const accepted = run.childrenAt('/jobs/jobs').length;
    const ran: number[] = [];
    jobs.work(({ data }) => void ran.push(Number(data)), { concurrency: 4 });
    await run.runUntil(() => ran.length >= accepted, 60_000);
    await run.runFor(2_000);
    expect([...ran].sort((a, b) => a - b)).toEqual(numbers(accepted).map(Number));
    for (const key of new Set(ran.flatMap((n) => toJob(`${n}`).key ?? []))) {
      const ofKey = ran.filter((n) => toJob(`${n}`).key === key);
      expect(ofKey).toEqual([...ofKey].sort((a, b) => a - b));
    }
    expect([await counts(), errors]).toMatchObject([{ ...NO_JOBS, done: expect.any(Number) }, []]);
    for (const data of numbers(20)) await run.performElsewhere(async () => (await others.add(data)).id);
  });

  it.each(['count', 'byte'] as const)('with a %s quota drains while a producer keeps pressing', async (limit) => {
    const { run, jobs, others, sleep } = await withJobs();
    await run.performElsewhere(() => others.resume());
    await setQuota(run, limit, limit === 'count' ? 200 : 12_000);
    const added: string[] = [];
    const ran: string[] = [];
    const end = run.world.nowMs + 15_000;
    const pressing = run.performElsewhere(async () => {
      for (let n = 0; run.world.nowMs < end; n++, await sleep(5))
        await others.add(`${n}`).then(
          () => added.push(`${n}`),
          (error) => expect(error).toMatchObject({ code: 'QUOTA_EXCEEDED' }),
        );
    });
    jobs.work(({ data }) => sleep(50).then(() => void ran.push(data)), { concurrency: 2 });
    await pressing;
    // The worker can do about 35 a second.
    expect(ran.length).toBeGreaterThan(400);
    await run.runFor(10_000);
    expect(ran.sort()).toEqual(added.sort());
  });

  it('accepts no job while tickets are missing, however long that lasts', async () => {
    const { run, jobs, others } = await withJobs();
    await run.performElsewhere(() => others.addBulk(numbers(60).map((data) => ({ data, key: 'k' }))));
    await setQuota(run, 'count', usageOf(run, 'count'));
    const stop = jobs.work(() => undefined);
    await run.runUntil(() => run.childrenAt('/jobs/keys/k').length < 50, 1_000);
    await run.perform(() => stop());
    await run.runFor(5_000);
    const adding = run.performElsewhere(() => others.add('60', { key: 'k' }));
    await expect(adding).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' });
    jobs.work(() => undefined);
    await run.runFor(10_000);
    await run.performElsewhere(async () => (await others.add('60', { key: 'k' })).result());
  });

  it('drains although a line without its holder has taken all room', async () => {
    const { run, jobs, others, counts } = await withJobs({ partitions: 1 });
    await run.performElsewhere(() => others.addBulk(numbers(40).map((data) => ({ data, key: 'k' }))));
    await run.performElsewhere(() => run.other.delete(`/jobs/waiting/0/${run.childrenAt('/jobs/waiting/0')[0]}`));
    await setQuota(run, 'count', usageOf(run, 'count') + 1);
    const ran: string[] = [];
    jobs.work(({ data }) => void ran.push(data));
    await run.runFor(20_000);
    expect([ran, await counts()]).toMatchObject([numbers(40), { waiting: 0 }]);
  });

  it('with a quota of bytes tries a job again, although the error does not fit', async () => {
    const { run, jobs, others } = await withJobs();
    await run.performElsewhere(() => others.add('a'));
    await setQuota(run, 'byte', usageOf(run, 'byte'));
    const attempts: number[] = [];
    jobs.work(({ attempt }) => attempts.push(attempt) === 1 && Promise.reject(new Error('no')), {
      attempts: 2,
      retryPauseMs: 100,
    });
    await run.runFor(2_000);
    expect(attempts).toEqual([1, 2]);
  });

  it('with a quota of bytes ends a job whose record has the version -1', async () => {
    const { run, jobs, others, counts } = await withJobs();
    ageZnodes(run.server.database.tree, { versionEnd: -1, stepsMax: 1 });
    await run.performElsewhere(() => others.add('a', { id: 'a' }));
    const record = '/jobs/jobs/a';
    const stat = await run.performElsewhere(() => run.other.setData(record, run.textAt(record) ?? ''));
    expect(stat.version).toBe(-1);
    await setQuota(run, 'byte', 1);
    jobs.work(() => undefined);
    await run.runFor(2_000);
    expect(await counts()).toEqual(NO_JOBS);
  });

  it('that had no room for an intake does not report the tickets that its worker has shed as lost', async () => {
    const warnings: string[] = [];
    const unused = () => undefined;
    const logger = { debug: unused, info: unused, warn: (line: string) => void warnings.push(line), error: unused };
    const { run, jobs, others, counts } = await withJobs({}, { logger });
    await run.performElsewhere(() => others.addBulk(numbers(80).map((data) => ({ data }))));
    // Earlier versions make none.
    await run.performElsewhere(() => run.other.delete('/jobs/intake-4'));
    await setQuota(run, 'count', 80);
    jobs.work(() => undefined);
    await run.runFor(2_000);
    expect(run.childrenAt('/jobs/waiting/0').length).toBeLessThan(2);
    await run.performElsewhere(() => run.other.delete('/zookeeper/quota/jobs', { children: true }));
    await run.runFor(30_000);
    expect(await counts()).toEqual({ ...NO_JOBS, done: 80 });
    expect(warnings).toEqual([expect.stringContaining('has filled a hard quota')]);
  });

  it('with a quota of bytes runs its other jobs while many wait to store a follow-up', async () => {
    const { run, jobs, others } = await withJobs({ partitions: 1 });
    await run.performElsewhere(() => others.addBulk(numbers(60).map((data) => ({ data }))));
    await setQuota(run, 'byte', usageOf(run, 'byte') >> 1);
    run.world.network.shape('s1', 'c1', { delayMs: [5, 5] });
    const ran = new Set<string>();
    jobs.work((job) => ran.add(job.data) && Number(job.data) < 12 && job.followUp(jobs, `${job.data}+`), {
      concurrency: 12,
    });
    await run.runUntil(() => ran.size === 72, 120_000);
    expect(ran.size).toBe(72);
  });

  it('with a quota of bytes keeps the data of jobs that fail', async () => {
    const { run, jobs, others, counts } = await withJobs();
    await run.performElsewhere(() => others.addBulk(numbers(40).map((n) => ({ data: n.padStart(2_000, '0'), id: n }))));
    await setQuota(run, 'byte', usageOf(run, 'byte'));
    let runs = 0;
    jobs.work(({ id }) => ++runs && Number(id) < 3 && Promise.reject(new Error('no')), { attempts: 1 });
    await run.runFor(5_000);
    expect([runs, await counts()]).toMatchObject([40, { waiting: 0, running: 0, failed: 3 }]);
    const failed = await run.performElsewhere(() => others.getJobs('failed'));
    expect(failed.map(({ data }) => data?.length)).toEqual([2_000, 2_000, 2_000]);
  });

  it('under the quota of its parent runs the follow-ups of its jobs', async () => {
    const { run } = await withJobs();
    const { jobs } = newJobs(run.client, {}, '/shop/jobs');
    await run.perform(() => jobs.addBulk(numbers(60).map((data) => ({ data }))));
    await setQuota(run, 'count', usageOf(run, 'count', '/shop'), '/shop');
    const ran: string[] = [];
    jobs.work((job) => ran.push(job.data) && !job.data.endsWith('+') && job.followUp(jobs, `${job.data}+`));
    await run.runFor(30_000);
    expect(ran.sort()).toEqual(
      numbers(60)
        .flatMap((n) => [n, `${n}+`])
        .sort(),
    );
  });
});
