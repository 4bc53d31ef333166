/** A job while it runs, when it fails, and afterwards. */

import { once } from 'node:events';
import { firstValueFrom, mergeMap, toArray } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { type HeldJob, type Job, JobQueue, json, UnrecoverableError, withTrace } from 'zookeeper-recipes-ts';
import { messages$ } from 'zookeeper-recipes-ts/rx';
import { messagesOf, moreClients, numbers } from '../../support/recipes/queue.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';
import { forever, NO_JOBS, newJobs, withJobs } from './jobs.fixture.ts';

describe('a completion', () => {
  it('adds follow-ups and writes once, whichever reply is lost', { tags: ['long'] }, async () => {
    for (let lost = 1; lost <= 24; lost++) {
      const faults: MessageFault[] = [];
      const { run, jobs, others } = await withJobs({}, { faults });
      const { jobs: next } = newJobs(run.client, {}, '/next');
      await run.performElsewhere(() => run.other.ensurePath('/log').then(() => others.add('a', { key: 'k' })));
      faults.push({ direction: 'reply', kind: 'cut before', message: run.wire.messages.reply + lost });
      let runs = 0;
      jobs.work((job) => {
        runs++;
        job.followUp(next, 'b');
        job.write([run.client.op.create('/log/', { mode: 'PERSISTENT_SEQUENTIAL' })]);
      });
      await run.runFor(5000);
      expect([lost, runs, run.childrenAt('/log').length, run.childrenAt('/next/jobs').length]).toEqual([lost, 1, 1, 1]);
    }
  });

  it('with a refused write fails only its own attempt, and adds nothing', async () => {
    const { run, jobs, counts, info } = await withJobs();
    await run.perform(() => jobs.addBulk(['a', 'b', 'c'].map((id) => ({ data: id, id }))));
    const handler = (job: Job<string>) => {
      job.followUp(jobs, 'later', { delayMs: 60_000 });
      job.write([run.client.op.create(job.id === 'b' ? '/missing/b' : `/${job.id}`)]);
    };
    jobs.work(handler, { concurrency: 3, attempts: 1 });
    await run.runFor(1000);
    expect(await counts()).toEqual({ ...NO_JOBS, done: 2, failed: 1, delayed: 2 });
    expect(await info('b')).toMatchObject({ state: 'failed', error: { name: 'NoNodeError' } });
  });

  it('can add its own id again', async () => {
    const { run, jobs } = await withJobs();
    jobs.work((job) => job.data.length < 3 && job.followUp(jobs, `${job.data}x`, { id: 'id', ifKnown: 'replace' }));
    expect(await run.perform(async () => (await jobs.add('x', { id: 'id' })).result())).toBe(false);
  });

  it('counts although its result is no JSON', async () => {
    const { run, jobs, errors, info } = await withJobs();
    jobs.work(() => 1n);
    const job = await run.perform(() => jobs.add('a'));
    await expect(run.perform(() => job.result())).rejects.toThrow(/the job is done, but JSON can't hold/);
    expect([await info(job.id), errors]).toMatchObject([{ state: 'done', attempts: 1 }, [{ argument: 'result' }]]);
  });

  it('counts after an outage that the session survives, if the work has not read its signal', async () => {
    const { run, jobs, sleep, info } = await withJobs();
    const wasCutOff: boolean[] = [];
    jobs.work(async () => {
      run.world.network.block('s1', 'c1');
      await sleep(3000);
      wasCutOff.push(!run.client.connected);
      run.world.network.unblock('s1', 'c1');
    });
    await run.performElsewhere(() => newJobs(run.other).jobs.add('a', { id: 'a' }));
    await run.runFor(10_000);
    expect([wasCutOff, await info('a')]).toMatchObject([[true], { state: 'done', crashes: 0 }]);
  });

  it('is refused once the znode of its worker is gone', async () => {
    const { run, jobs, others, info } = await withJobs();
    await run.perform(() => jobs.add('a', { id: 'a' }));
    const { value } = await run.perform(() => jobs.consume()[Symbol.asyncIterator]().next());
    const job = value as HeldJob<string>;
    await run.performElsewhere(() => run.other.delete(`/jobs/workers/${run.childrenAt('/jobs/workers')[0]}`));
    const tokens: bigint[] = [];
    others.work(({ token }) => {
      expect(job.signal.aborted).toBe(true);
      tokens.push(token);
      return forever();
    });
    await run.runFor(1000);
    await expect(run.perform(() => job.complete('stale'))).rejects.toMatchObject({ code: 'OWNERSHIP_LOST' });
    expect([tokens.map((token) => token > job.token), await info('a')]).toMatchObject([[true], { state: 'running' }]);
  });
});

describe('a failure', () => {
  it('is retried after growing pauses, and then kept with its error', async () => {
    const { run, jobs, others, errors, info } = await withJobs();
    run.world.running('c1')?.clock.jumpWallClock(-3_600_000);
    const startedAt: number[] = [];
    let isMended = false;
    const handler = ({ attempt }: Job<string>) => {
      startedAt.push(run.world.nowMs);
      if (!isMended) throw new RangeError(`attempt ${attempt}`);
      return attempt;
    };
    jobs.work(handler, { attempts: 4 });
    await run.perform(() => jobs.add('a', { id: 'a' }));
    const result = () => run.performElsewhere(() => others.result('a'));
    await expect(result()).rejects.toMatchObject({ code: 'JOB_FAILED', failure: { message: 'attempt 4' } });
    expect(startedAt.slice(1).map((at, index) => Math.floor((at - (startedAt[index] ?? 0)) / 200))).toEqual([
      5, 10, 20,
    ]);
    expect(errors).toHaveLength(4);
    expect(await run.perform(() => jobs.getJobs('failed'))).toEqual([await info('a')]);
    expect(await info('a')).toMatchObject({ data: 'a', attempts: 4, error: { name: 'RangeError' } });
    isMended = true;
    expect(await run.perform(() => Promise.all([jobs.retry('a'), jobs.retry('a'), jobs.retry('b')]))).toEqual([
      true,
      false,
      false,
    ]);
    expect(await result()).toBe(1);
  });

  it.each([
    ['an UnrecoverableError', new UnrecoverableError('no'), 1, 'no'],
    ['a string', 'text', 3, 'text'],
    ['undefined', undefined, 3, 'undefined'],
    [
      'an object without a prototype',
      Object.assign(Object.create(null), { a: 1 }),
      3,
      'a thrown object that has no text',
    ],
  ])('by %s is stored', async (_, thrown, attempts, message) => {
    const { run, jobs, info } = await withJobs();
    jobs.work(() => Promise.reject(thrown), { retryPauseMs: 0 });
    await run.perform(() => jobs.add('a', { id: 'a' }));
    await run.runFor(500);
    expect(await info('a')).toMatchObject({ state: 'failed', attempts, error: { message } });
  });

  it('by the time limit fires the signal, frees the worker, and refuses a late follow-up', async () => {
    const { run, jobs, counts } = await withJobs();
    const stuck: Job<string>[] = [];
    jobs.work((job) => (job.data === 'stuck' ? stuck.push(job) && forever() : 'fine'), { timeoutMs: 500, attempts: 1 });
    await run.perform(() => jobs.addBulk([{ data: 'stuck' }, { data: 'next' }]));
    await run.runFor(1000);
    expect(await counts()).toEqual({ ...NO_JOBS, failed: 1, done: 1 });
    expect(stuck[0]?.signal.reason).toMatchObject({ code: 'OPERATION_TIMEOUT' });
    expect(() => stuck[0]?.followUp(jobs, 'late')).toThrow('within its timeoutMs of 500');
  });

  it('by data that is unreadable or damaged disturbs no other job', async () => {
    const { run, others, counts, info } = await withJobs();
    await run.performElsewhere(() =>
      others.addBulk(['bad', 'damaged', 'deleted', 'good'].map((id) => ({ data: id, id, key: 'k' }))),
    );
    await run.perform(() => run.client.setData('/jobs/jobs/damaged', 'by hand'));
    await run.perform(() => run.client.delete('/jobs/jobs/deleted'));
    const serializer = json((value) => (value === 'bad' ? JSON.parse('?') : String(value)));
    newJobs(run.client, { serializer }).jobs.work(() => undefined);
    await run.runFor(1000);
    expect(await counts()).toEqual({ ...NO_JOBS, failed: 2, done: 1 });
    expect(await info('bad')).toMatchObject({ attempts: 0, error: { name: 'DeserializationError' } });
  });

  it('of a job that kills its workers takes no other job along', async () => {
    const { run, others, counts, info, sleep } = await withJobs();
    await run.performElsewhere(() => others.addBulk(['a', 'poison', 'b'].map((id) => ({ data: id, id }))));
    let deaths = 0;
    for (const [index, client] of (await moreClients(run, 5)).entries()) {
      const process = run.world.running(`more${index}`);
      const handler = async ({ id }: Job<string>) => {
        await sleep(id === 'poison' ? 50 : 200);
        if (id !== 'poison' || process === undefined) return;
        deaths++;
        run.world.at(run.world.nowMs, () => run.world.kill(process));
        await forever();
      };
      const stop = newJobs(client).jobs.work(handler, { concurrency: 3 });
      await run.runFor(12_000);
      if (process?.state !== 'dead') await run.perform(() => stop());
    }
    expect([deaths, await counts()]).toEqual([3, { ...NO_JOBS, failed: 1, done: 2 }]);
    expect(await info('poison')).toMatchObject({ crashes: 3, error: { name: 'TooManyCrashesError' } });
  });
});

describe('control', () => {
  it('counts and lists show each state', async () => {
    const { run, jobs, counts } = await withJobs();
    expect([await counts(), run.textAt('/jobs')]).toEqual([NO_JOBS, undefined]);
    const ids = ['done1', 'done2', 'failed', 'running', 'blocked', 'waiting1', 'waiting2', 'delayed'];
    const keyOf = (id: string) => (['running', 'blocked'].includes(id) ? 'k' : undefined);
    await run.perform(() =>
      jobs.addBulk(ids.map((id) => ({ data: id, id, key: keyOf(id), delayMs: id === 'delayed' ? 1e6 : 0 }))),
    );
    jobs.work(({ id }) => (id === 'running' ? forever() : id === 'failed' ? Promise.reject(id) : id), { attempts: 1 });
    await run.runFor(500);
    expect(await counts()).toEqual({ waiting: 3, delayed: 1, dependent: 0, running: 1, failed: 1, done: 2 });
    const listed = async (...args: Parameters<typeof jobs.getJobs>) =>
      (await run.perform(() => jobs.getJobs(...args))).map(({ id }) => id);
    expect([await listed('waiting'), await listed('waiting', { offset: 1, limit: 1 })]).toEqual([
      ['waiting1', 'waiting2', 'blocked'],
      ['waiting2'],
    ]);
    expect([await listed('done'), await listed('delayed')]).toEqual([['done2', 'done1'], ['delayed']]);
    const worker = Buffer.from(internalsOf(run.client).lockData).toString();
    expect(await run.perform(() => jobs.getJobs('running'))).toMatchObject([{ id: 'running', worker }]);
    expect(await run.perform(() => Promise.all([jobs.promote('waiting1'), jobs.promote('delayed')]))).toEqual([
      false,
      true,
    ]);
    expect(await run.perform(() => Promise.all(ids.map((id) => jobs.remove(id))))).toEqual(
      ids.map((id) => id !== 'running'),
    );
    expect(await counts()).toEqual({ ...NO_JOBS, running: 1 });
    await expect(run.perform(() => jobs.result('done1'))).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' });
  });

  it('finished jobs go by count and by age', async () => {
    const { run, jobs, counts } = await withJobs({ keepDone: { count: 3, ageMs: 10_000 }, keepFailed: { count: 1 } });
    await run.perform(() => jobs.addBulk(numbers(12).map((id) => ({ data: id, id }))));
    jobs.work(({ id }) => (Number(id) % 4 === 0 ? Promise.reject(id) : id), { attempts: 1 });
    await run.runFor(9000);
    expect(run.childrenAt('/jobs/jobs')).toEqual(['10', '11', '8', '9']);
    await run.runFor(3000);
    expect([await counts(), run.childrenAt('/jobs/jobs')]).toEqual([{ ...NO_JOBS, failed: 1 }, ['8']]);
  });

  it('no worker takes a job after pause has resolved, even one that has not heard of it', async () => {
    const { run, jobs, others, sleep, counts } = await withJobs();
    await run.perform(() => jobs.addBulk(numbers(3).map((data) => ({ data }))));
    jobs.work(() => sleep(500));
    await run.runFor(200);
    run.world.network.block('s1', 'c1');
    await run.performElsewhere(() => others.pause());
    await run.runFor(500);
    run.world.network.unblock('s1', 'c1');
    await run.runFor(5000);
    expect([await counts(), await run.perform(() => jobs.isPaused())]).toEqual([
      { ...NO_JOBS, done: 1, waiting: 2 },
      true,
    ]);
    await run.performElsewhere(() => others.resume());
    await run.runFor(1500);
    expect(await counts()).toEqual({ ...NO_JOBS, done: 3 });
  });

  it('close finishes running jobs, stores what they add, and leaves nothing behind', async () => {
    const { run, jobs, errors, sleep, counts } = await withJobs();
    await run.perform(() => jobs.addBulk(numbers(3).map((data) => ({ data }))));
    jobs.work(() => sleep(500).then(() => void jobs.add('more')), { concurrency: 2 });
    await run.runFor(200);
    const waiting = jobs
      .add('last')
      .then((job) => job.result())
      .catch(String);
    await run.perform(() => jobs.close());
    expect([await counts(), errors]).toEqual([{ ...NO_JOBS, done: 2, waiting: 4 }, []]);
    expect([await waiting, await jobs.add('late').catch(String)]).toEqual(
      Array(2).fill(expect.stringContaining('is closed')),
    );
    expect([run.childrenAt('/jobs/workers'), run.childrenAt('/jobs-producers')]).toEqual([[], []]);
    await run.perform(() => run.client.close());
    expect(run.timers).toBe(0);
  });

  it('close gives jobs back after its limit, without an attempt or a crash', async () => {
    const { run, jobs, errors, info } = await withJobs();
    await run.perform(() => jobs.add('a', { id: 'a' }));
    const signals: AbortSignal[] = [];
    const work = ({ signal }) =>
      signals.push(signal) && jobs.close({ timeoutMs: 300 }).then(() => once(signal, 'abort'));
    jobs.work(work, { timeoutMs: 60_000 });
    await run.runFor(1000);
    expect([signals[0]?.aborted, errors]).toEqual([true, []]);
    expect(await info('a')).toMatchObject({ state: 'waiting', attempts: 0, crashes: 0 });
    await run.perform(() => run.client.close());
    expect(run.timers).toBe(0);
  });
});

it('a run whose claim was deleted by hand is lost when its worker takes the job again', async () => {
  const { run, jobs, info } = await withJobs();
  await run.perform(() => jobs.add('a', { id: 'a' }));
  const loop = jobs.consume({ concurrency: 2 })[Symbol.asyncIterator]();
  const { value: first } = await run.perform(() => loop.next());
  await run.perform(() => run.client.delete(`/jobs/running/${run.childrenAt('/jobs/running')[0]}`));
  const { value: second } = await run.perform(() => loop.next());
  expect([first.signal.reason?.reason, second.signal.aborted]).toEqual(['NODE_DELETED', false]);
  await run.perform(() => first.progress('late'));
  await run.runFor(100);
  expect((await info('a'))?.progress).toBeUndefined();
  for (const call of [() => first.update('b'), () => first.complete('first')])
    expect(await run.perform(() => call().catch(({ code }) => code))).toBe('OWNERSHIP_LOST');
  await run.perform(() => second.complete('second'));
  expect(await info('a')).toMatchObject({ state: 'done', data: 'a', result: 'second' });
});

describe('consuming', () => {
  it('workers that share a client and a namespace stop one at a time', async () => {
    const { run } = await withJobs();
    const { jobs } = newJobs(run.client.usingNamespace('shop'));
    const { jobs: outside } = newJobs(run.other, {}, '/shop/jobs');
    const stop = jobs.work(() => 'first');
    jobs.work(() => 'second');
    await run.runFor(500);
    await run.perform(() => stop());
    const added = await run.performElsewhere(() => outside.addBulk(numbers(4).map((data) => ({ data, delayMs: 10 }))));
    const results = await run.performElsewhere(() => Promise.all(added.map((job) => job.result())));
    expect(results).toEqual(Array(4).fill('second'));
  });

  it('a loop settles its jobs, and the one that it leaves after some work keeps its attempt', async () => {
    const { run, jobs, sleep, counts } = await withJobs();
    await run.perform(() => jobs.addBulk(['complete', 'fail', 'leave'].map((data) => ({ data }))));
    await run.perform(async () => {
      for await (const { data, complete, fail } of jobs.consume({ attempts: 1 })) {
        await sleep(10);
        if (data === 'leave') break;
        await (data === 'fail' ? fail(new Error(data)) : complete(data));
      }
    });
    expect(await counts()).toEqual({ ...NO_JOBS, waiting: 1, done: 1, failed: 1 });
  });

  it('an Observable has at most `concurrency` jobs, and close waits for them', async () => {
    const { run, jobs, sleep, counts } = await withJobs();
    await run.perform(() => jobs.addBulk(numbers(9).map((data) => ({ data }))));
    const handled = messages$(jobs, { concurrency: 3 }).pipe(mergeMap((job) => sleep(500).then(() => job.complete(0))));
    const all = firstValueFrom(handled.pipe(toArray()));
    await run.runFor(800);
    await run.perform(() => jobs.close());
    expect([(await all).length, await counts()]).toEqual([6, { ...NO_JOBS, done: 6, waiting: 3 }]);
  });

  it('a job has a span with the trace of its producer, and the queue a depth', async () => {
    const { run } = await withJobs();
    const [spans, depths] = [messagesOf('zookeeper:queue-item:end'), messagesOf('zookeeper:queue-depth')];
    const jobs = new JobQueue(run.client, '/traced', {
      serializer: withTrace(json(), () => ({ traceparent: 'p' })),
      partitions: 2,
    });
    jobs.on('error', () => undefined);
    await run.perform(() => jobs.add('a', { id: 'a' }));
    await run.runFor(5500);
    expect(depths.at(-1)).toMatchObject({ recipe: 'JobQueue', path: '/traced', depth: 1, oldestAt: expect.any(Date) });
    jobs.work(({ attempt }) => attempt > 1 || Promise.reject('once'), { retryPauseMs: 0 });
    await run.runFor(500);
    const span = { recipe: 'JobQueue', path: '/traced', item: 'a', trace: { traceparent: 'p' } };
    expect(spans).toEqual([{ ...span, error: 'once' }, span]);
  });
});
