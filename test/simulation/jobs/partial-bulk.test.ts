/** A call on many jobs changes none of them, or its error says how many. */
import { describe, expect, it } from 'vitest';
import { type JobQueue, PartialBulkError } from 'zookeeper-recipes-ts';
import { setQuota, UNREADABLE } from '../../support/recipes/full-queue.fixture.ts';
import { numbers } from '../../support/recipes/queue.fixture.ts';
import { newJobs, withJobs } from './jobs.fixture.ts';

const ALL = 1_000;
const BULK = numbers(ALL).map((id) => ({ data: id, id }));
type World = Awaited<ReturnType<typeof withJobs>>;

describe('addBulk checks the room first', () => {
  it.each([{ maxBacklog: ALL - 1 }, { maxBacklogBytes: 100 * ALL }])('and adds nothing beyond %j', async (options) => {
    const { run, jobs } = await withJobs(options);
    await expect(run.perform(() => jobs.addBulk(BULK))).rejects.toMatchObject({ name: 'JobQueueFullError' });
    expect(run.childrenAt('/jobs/jobs')).toEqual([]);
  });

  it.each([
    ['count', '/app/jobs', 1_000],
    ['byte', '/app', 50_000],
  ] as const)('and adds nothing beyond a %s quota of %s', async (limit, path, max) => {
    const { run } = await withJobs();
    const { jobs } = newJobs(run.client.usingNamespace('app'));
    await run.perform(() => jobs.resume());
    await run.performElsewhere(() => setQuota(run.other, path, { limit, max }));
    await expect(run.perform(() => jobs.addBulk(BULK))).rejects.toMatchObject({ name: 'QuotaExceededError' });
    expect(run.childrenAt('/app/jobs/jobs')).toEqual([]);
    expect(await run.perform(() => jobs.addBulk(BULK.slice(0, 300)))).toHaveLength(300);
  });

  it('where known and repeated ids need none', async () => {
    const { run, jobs } = await withJobs({ maxBacklog: ALL });
    await run.perform(() => jobs.addBulk(BULK.slice(0, 600)));
    const added = await run.perform(() => jobs.addBulk([...BULK, ...BULK]));
    expect(added.filter(({ outcome }) => outcome === 'added')).toHaveLength(400);
  });

  it.each([
    [undefined, 'JobQueueFullError'],
    ['join', 'JobQueueFullError'],
    ['replace', 'JobQueueFullError'],
    ['ignore', 'resolved'],
  ] as const)('where the ids of ended jobs need some, unless they are ignored: %s', async (ifKnown, expected) => {
    const { run, jobs, counts } = await withJobs({ maxBacklog: 600 });
    const bulk = BULK.slice(0, 400).map((job) => ({ ...job, ifKnown }));
    await run.perform(() => jobs.addBulk(bulk));
    await run.perform(() => Promise.all(bulk.map(({ id }) => jobs.cancel(id))));
    await run.perform(() => jobs.addBulk(BULK.slice(-300)));
    const outcome = await run
      .perform(() => jobs.addBulk(bulk))
      .then(
        () => 'resolved',
        ({ name }) => name,
      );
    expect([outcome, await counts()]).toMatchObject([expected, { waiting: 300, failed: 400 }]);
  });

  it('where done jobs make way in a quota', async () => {
    const { run, jobs } = await withJobs();
    const stop = jobs.work(() => undefined, { concurrency: 20 });
    await run.perform(() => jobs.addBulk(BULK.slice(0, 400)));
    await run.runFor(5_000);
    await run.perform(() => stop());
    await run.performElsewhere(() => setQuota(run.other, '/jobs', { limit: 'count', max: 1_000 }));
    expect(await run.perform(() => jobs.addBulk(BULK.slice(-300)))).toHaveLength(300);
  });
});

describe('a call that stops halfway', () => {
  type Options = { signal: AbortSignal; timeoutMs: number | undefined };
  const CALLS: Record<string, (jobs: JobQueue<string>, options: Options) => Promise<unknown>> = {
    addBulk: (jobs, options) => jobs.addBulk(BULK, options),
    retryAll: (jobs, options) => jobs.retryAll('failed', options),
    removeAll: (jobs, options) => jobs.removeAll('failed', options),
  };
  const STOPS: Record<
    string,
    { code: unknown; isExact: boolean; stop(world: World, abort: AbortController): unknown }
  > = {
    'its signal': { code: 'PARTIAL_BULK', isExact: true, stop: (_, abort) => abort.abort() },
    'its time limit': {
      code: 'OPERATION_TIMEOUT',
      isExact: false,
      stop: ({ run }) => run.world.network.block('s1', 'c1'),
    },
    'an outage': {
      code: expect.stringMatching(/CONNECTION_LOSS|SESSION_EXPIRED/),
      isExact: false,
      stop({ run }) {
        run.wire.refuses = true;
        run.world.network.block('s1', 'c1');
      },
    },
    'a close that does not wait': {
      code: 'CLIENT_CLOSED',
      isExact: false,
      stop: ({ run }) => void run.client.close({ timeoutMs: 0 }).catch(() => undefined),
    },
  };
  const CASES = Object.keys(CALLS).flatMap((call) => Object.keys(STOPS).map((why) => [call, why] as const));

  it.each(CASES)('%s says how far it has come before %s', { tags: ['long'] }, async (call, why) => {
    const world = await withJobs();
    const { run, jobs, others } = world;
    const failed = () => numbers(4).flatMap((folder) => run.childrenAt(`/jobs/failed/${folder}`)).length;
    if (call !== 'addBulk') {
      await run.performElsewhere(() => others.addBulk(BULK));
      others.work(() => Promise.reject('planned'), { attempts: 1, concurrency: 100 });
      await run.runUntil(() => failed() === ALL, 10_000);
      await run.performElsewhere(() => others.pause());
    }
    const changed = () => (call === 'addBulk' ? run.childrenAt('/jobs/jobs').length : ALL - failed());
    const { code, isExact, stop } = STOPS[why] as (typeof STOPS)[string];
    const abort = new AbortController();
    const options = { signal: abort.signal, timeoutMs: why === 'its time limit' ? 1_000 : undefined };
    let error: unknown;
    run.world.network.shape('s1', 'c1', { delayMs: [5, 5] });
    CALLS[call]?.(jobs, options).catch((thrown) => (error = thrown));
    await run.runUntil(() => changed() > 300, 10_000);
    stop(world, abort);
    await run.runUntil(() => error !== undefined, 300_000);
    await run.runFor(2_000);
    expect(error).toBeInstanceOf(PartialBulkError);
    const { count, uncertain, added } = error as PartialBulkError;
    expect(error).toMatchObject({ code, cause: abort.signal.reason ?? expect.any(Error) });
    expect(changed()).toSatisfy((stored) => stored >= count && stored <= count + (isExact ? 0 : uncertain));
    expect(uncertain).toBeLessThanOrEqual(isExact ? 0 : 256);
    expect(added.map(({ id }) => id)).toEqual(call === 'addBulk' ? numbers(count) : []);
  });

  it('addBulk carries the jobs that a hidden quota has let in, and the rest can follow', async () => {
    const { run, jobs } = await withJobs();
    await run.perform(() => jobs.resume());
    await run.performElsewhere(() => setQuota(run.other, '/jobs', { limit: 'count', max: 500 }));
    await run.performElsewhere(() => run.other.setACL('/zookeeper/quota/jobs/zookeeper_limits', UNREADABLE));
    const error: PartialBulkError = await run.perform(() => jobs.addBulk(BULK)).catch((thrown) => thrown);
    expect(error).toMatchObject({ code: 'QUOTA_EXCEEDED', count: run.childrenAt('/jobs/jobs').length, uncertain: 0 });
    await run.performElsewhere(() => run.other.delete('/zookeeper/quota/jobs/zookeeper_limits'));
    const rest = await run.perform(() => jobs.addBulk(BULK.slice(error.count)));
    expect([...error.added, ...rest].map(({ id, outcome }) => id + outcome)).toEqual(
      BULK.map(({ id }) => `${id}added`),
    );
  });

  it('addBulk adds no small job after a large one that has found no room', async () => {
    const { run, jobs } = await withJobs({ maxBacklogBytes: 2_000 });
    await run.perform(() => jobs.add('', { id: 'known' }));
    const large = { data: 'x'.repeat(5_000), id: 'known', ifKnown: 'replace' } as const;
    await expect(run.perform(() => jobs.addBulk([large, { data: '' }]))).rejects.toThrow('maxBacklogBytes');
    expect(run.childrenAt('/jobs/jobs')).toEqual(['known']);
  });

  it('removeAll counts the jobs that went before its filter threw', async () => {
    const { run, jobs } = await withJobs();
    await run.perform(() => jobs.addBulk(BULK));
    const cause = new Error('planned');
    let seen = 0;
    const where = () => {
      if (++seen > 600) throw cause;
      return true;
    };
    const error = await run.perform(() => jobs.removeAll('waiting', { where })).catch((thrown) => thrown);
    expect(error).toMatchObject({ cause, count: ALL - run.childrenAt('/jobs/jobs').length, uncertain: 0 });
  });
});
