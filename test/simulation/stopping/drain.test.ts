/** What a drain does besides waiting for each kind of work: `ways-to-end.test.ts` has that. */
import { describe, expect, it } from 'vitest';
import { workloadOf } from 'zookeeper-client-ts/internal';
import {
  InterProcessMutex,
  LeaderLatch,
  LeaderSelector,
  lockManager,
  readSchedule,
  SimpleDistributedQueue,
  schedule,
} from 'zookeeper-recipes-ts';
import { aborted, forever, ifInterrupted, stage } from './drain.fixture.ts';
import { JOB, jobsOf, PLACES, queueOf } from './places.fixture.ts';

const FED = Object.entries(PLACES).filter(([, { feed }]) => feed);

describe('a drain', () => {
  it.each(FED)('takes no more of: %s', async (_, place) => {
    const { run, sleep, drain } = await stage();
    let starts = 0;
    for (let count = 0; count < 5; count++) await run.performElsewhere(() => place.feed(run.other));
    await run.perform(async () => void place.start(run.client, () => sleep(1000).then(() => starts++)));
    await run.runFor(500);
    expect([await drain(), starts]).toEqual([500, 1]);
    await run.runFor(5000);
    expect(starts).toBe(1);
  });

  it('completes a job and a message that never look at their signals, and end just in time', async () => {
    const { run, sleep, drain } = await stage();
    const [jobs, queue] = [jobsOf(run.client), queueOf(run.client, '/q')];
    await run.perform(async () => {
      await Promise.all([jobs.add('a'), queue.put('a')]);
      jobs.work(() => sleep(4000));
      queue.onMessage(() => sleep(4000));
    });
    await run.runFor(500);
    expect(await drain({ timeoutMs: 4000 })).toBe(3500);
    expect([(await run.perform(() => jobs.counts())).done, run.childrenAt('/q')]).toEqual([1, []]);
  });

  it.each([{}, { timeoutMs: 8000 }])('lets a job use closed queues and new locks, with %o', async (options) => {
    const { run, errors, sleep, drain } = await stage();
    const [jobs, next, queue] = [jobsOf(run.client), jobsOf(run.client, '/next'), queueOf(run.client, '/q')];
    await run.perform(() => jobs.add('a'));
    jobs.work(async () => {
      await sleep(1000);
      await Promise.all([next.close(), queue.close()]);
      await lockManager(run.client, '/locks').request('a', async ({ signal }) => {
        await sleep(5000);
        signal.throwIfAborted();
        await Promise.all([next.add('b'), queue.put('c')]);
      });
    }, JOB);
    await run.runFor(500);
    expect([await drain(options), errors]).toEqual([5500, []]);
    expect([run.childrenAt('/next/jobs').length, run.childrenAt('/q').length]).toEqual([1, 1]);
    await expect(run.perform(() => next.add('d'))).rejects.toThrow('is closed');
    await expect(run.perform(() => queue.put('d'))).rejects.toThrow('is closed');
  });

  it('hands an idle schedule over at once', async () => {
    const { run, drain } = await stage();
    schedule(run.client, '/w', { cron: '@yearly' }, forever);
    await run.runFor(500);
    expect([await drain({ timeoutMs: 8000 }), run.childrenAt('/w')]).toEqual([0, []]);
  });

  it('lets a tick finish although its schedule is stopped, and begins no other', async () => {
    const { run, sleep, drain } = await stage();
    let starts = 0;
    const stop = schedule(run.client, '/w', { everyMs: 100, catchUp: 'all' }, async ({ signal }) => {
      starts++;
      await sleep(3000);
      signal.throwIfAborted();
    });
    await run.runUntil(() => starts > 0, 1000);
    void sleep(500).then(() => stop());
    expect([await drain({ timeoutMs: 8000 }), starts]).toEqual([3000, 1]);
    expect(await run.perform(() => readSchedule(run.client, '/w'))).toMatchObject({ runs: [{ outcome: 'done' }] });
  });

  it('refuses a put that finds no room in a closed queue', async () => {
    const { run, sleep, drain } = await stage();
    const queue = queueOf(run.client, '/q', { maxItems: 1 });
    await run.perform(() => queue.put('a'));
    const put = new InterProcessMutex(run.client, '/lock').using(async () => {
      void sleep(1000).then(() => queue.close());
      return await queue.put('b').catch(String);
    });
    await run.runFor(500);
    expect([await drain({ timeoutMs: 8000 }), await run.perform(() => put)]).toEqual([
      500,
      expect.stringContaining('is closed'),
    ]);
  });

  describe.each([
    ['a callback', (client, work) => new InterProcessMutex(client, '/lock').using(work)],
    ['a handle', (client, work) => PLACES['a handle'].start(client.usingNamespace('lock'), work)],
  ])('with the lock of %s', (_, withLock) => {
    it.each(FED)('inside %s fires its signal only with that of the work, and counts no attempt', async (_, place) => {
      const { run, errors, now, drain } = await stage();
      const seen = {};
      await run.performElsewhere(() => place.feed(run.other));
      const stops = ({ signal }) =>
        aborted(signal).then(() => {
          seen.signal = now();
          signal.throwIfAborted();
        });
      await run.perform(async () => void place.start(run.client, () => withLock(run.client, stops)));
      await run.runFor(500);
      await drain({ timeoutMs: 8000 });
      await run.performElsewhere(async () => void place.start(run.other, async () => (seen.successor = now())));
      await run.runFor(1000);
      expect([seen, errors]).toEqual([{ signal: 6000, successor: 6000 }, []]);
    });

    it.each(FED)('inside %s repeats work that has returned at the signal of that lock', async (_, place) => {
      const { run, drain } = await stage();
      let repeats = 0;
      await run.performElsewhere(() => place.feed(run.other));
      await run.perform(
        async () => void place.start(run.client, () => withLock(run.client, (held) => aborted(held.signal))),
      );
      await run.runFor(500);
      await drain();
      await run.performElsewhere(async () => void place.start(run.other, async () => repeats++));
      await run.runFor(1000);
      expect(repeats).toBe(1);
    });

    it('beside a job fires its signal at once', async () => {
      const { run, sleep, now, drain } = await stage();
      await run.perform(() => jobsOf(run.client).add('a'));
      jobsOf(run.client).work(() => sleep(5500));
      const signalled = withLock(run.client, ({ signal }) => aborted(signal))
        .catch(ifInterrupted)
        .then(now);
      await run.runFor(500);
      expect([await drain(), await signalled]).toEqual([5000, 0]);
    });
  });

  it('repeats the job of a loop that has stopped at the signal of a lock, and settles before it releases', async () => {
    const { run, drain } = await stage();
    const jobs = jobsOf(run.client);
    await run.perform(() => jobs.add('a'));
    void (async () => {
      for await (const job of jobs.consume()) {
        await using held = await new InterProcessMutex(run.client, '/lock').acquire();
        await aborted(held.signal);
        await job.complete();
      }
    })().catch(() => undefined);
    await run.runFor(500);
    await drain();
    expect(await run.perform(() => jobs.counts())).toMatchObject({ waiting: 1, done: 0 });
  });

  it('repeats a job that has stopped at the signal of a lock that it took through a limiter', async () => {
    const { run, sleep, drain } = await stage();
    const jobs = jobsOf(run.client);
    await run.perform(() => jobs.addBulk([{ data: 'a' }, { data: 'b' }]));
    const locks = lockManager(run.client, '/locks');
    let next: () => void;
    const first = () => sleep(100).then(() => void sleep(50).then(() => next()));
    const second = () =>
      new Promise((resolve) => (next = () => resolve(locks.request('a', (lock) => aborted(lock.signal)))));
    jobs.work(({ data }) => (data === 'a' ? first() : second()), { concurrency: 2 });
    await run.runFor(500);
    await drain();
    expect(await run.perform(() => jobs.counts())).toMatchObject({ waiting: 1, done: 1 });
  });

  it('after a stop signal interrupts a callback at once that has run for longer than the deadline', async () => {
    const { run, time } = await stage();
    lockManager(run.client, '/locks')
      .request('a', ({ signal }) => aborted(signal))
      .catch(ifInterrupted);
    await run.runFor(26_000);
    workloadOf(run.client).stopTaking(undefined);
    expect(await time(() => run.client.close())).toBe(0);
  });

  it('counts no attempt for a job that fails because it has awaited a refused call', async () => {
    const { run, errors, sleep, drain } = await stage();
    const batch = sleep(1000).then(() => lockManager(run.client, '/locks').request('a', () => undefined));
    await run.perform(() => jobsOf(run.client).add('a'));
    jobsOf(run.client).work(() => batch.catch(() => Promise.reject(new Error('no batch'))), JOB);
    await run.runFor(500);
    await drain();
    expect([await run.perform(() => jobsOf(run.client).counts()), errors]).toMatchObject([{ waiting: 1 }, []]);
  });

  it('keeps a lock that is never released for as long as a job runs, which may need it', async () => {
    const { run, sleep, drain } = await stage();
    await run.perform(() =>
      Promise.all([jobsOf(run.client).add('a'), new InterProcessMutex(run.client, '/l').acquire()]),
    );
    jobsOf(run.client).work(() => sleep(5500));
    await run.runFor(500);
    const line = sleep(4500).then(() => run.childrenAt('/l').length);
    expect([await drain(), await line, run.childrenAt('/l')]).toEqual([5000, 1, []]);
  });

  it('ends although loops take their locks again and again', async () => {
    const { run, sleep, drain } = await stage();
    const locks = lockManager(run.client, '/locks');
    const loops = ['a', 'b', 'c'].map(async (name) => {
      const work = ({ signal }) => Promise.race([aborted(signal), sleep(60_000)]);
      for (;;) await locks.request(name, work).catch(ifInterrupted);
    });
    const ends = Promise.all(loops.map((loop) => loop.catch(({ code }) => code)));
    await run.runFor(500);
    expect((await run.perform(() => locks.query())).held).toHaveLength(3);
    expect(await drain()).toBeLessThan(500);
    expect(await run.perform(() => run.client.close().then(() => ends))).toEqual(Array(3).fill('CLIENT_CLOSED'));
  });

  it('leaves elections at once, and keeps calls and loops waiting until it is over', async () => {
    const { run, sleep, now, drain } = await stage();
    await run.performElsewhere(() => new LeaderLatch(run.other, '/latch').start().leadership());
    await run.performElsewhere(() => new InterProcessMutex(run.other, '/selector').acquire());
    const ends = {};
    const note = (name) => () => (ends[name] = now());
    const simple = new SimpleDistributedQueue(run.client, '/simple');
    await run.perform(async () => {
      new LeaderLatch(run.client, '/latch').start().leadership().catch(note('leadership'));
      new LeaderSelector(run.client, '/selector', { takeLeadership: note('led') }).autoRequeue().start();
      void queueOf(run.client).consume()[Symbol.asyncIterator]().next().then(note('loop'));
      simple.take().then(note('take'), () => undefined);
      void new InterProcessMutex(run.client, '/lock').using(async () => {
        await sleep(1500);
        ends.lines = [run.childrenAt('/latch').length, run.childrenAt('/selector').length];
        await simple.offer(Buffer.from('a'));
        await sleep(1000);
      });
    });
    await run.runFor(500);
    await drain({ timeoutMs: 8000 });
    await run.runFor(100);
    expect(ends).toEqual({ lines: [1, 1], loop: 2000 });
  });

  it('ends a loop that collects messages, so that it can settle them', async () => {
    const { run, drain } = await stage();
    const queue = queueOf(run.client);
    await run.perform(() => Promise.all([queue.put('a'), queue.put('b')]));
    void (async () => {
      const batch = [];
      for await (const held of queue.consume({ prefetch: 10 })) batch.push(held);
      await Promise.all(batch.map((held) => held.ack()));
    })();
    await run.runFor(500);
    expect([await drain({ timeoutMs: 8000 }), run.childrenAt('/w')]).toEqual([0, []]);
  });

  it.each(['callback', 'loop'])('waits for a %s whose message is already deleted', async (form) => {
    const { run, sleep, drain } = await stage();
    const queue = queueOf(run.client);
    const options = { delivery: 'at-most-once' } as const;
    await run.perform(() => queue.putMulti(['a', 'b']));
    if (form === 'callback') queue.onMessage(() => sleep(2500), options);
    else
      void (async () => {
        for await (const _ of queue.consume(options)) await sleep(2500);
      })();
    await run.runFor(500);
    expect([await drain(), run.childrenAt('/w').length]).toEqual([2000, 1]);
  });

  it('waits through an outage, so that a finished job is not repeated', async () => {
    const { run, sleep, drain } = await stage();
    const jobs = jobsOf(run.client);
    await run.perform(() => jobs.add('a'));
    jobs.work(async () => {
      await sleep(1000);
      run.world.network.block('c1', 's1');
      void sleep(1500).then(() => run.world.network.heal());
    });
    await run.runFor(500);
    expect(await drain({ timeoutMs: 8000 })).toBeGreaterThanOrEqual(2000);
    await run.perform(() => run.client.close());
    expect(await run.performElsewhere(() => jobsOf(run.other).counts())).toMatchObject({ done: 1, running: 0 });
  });

  it('ends an idle latch at once, and waits for its notLeader listener', async () => {
    const { run, sleep, drain } = await stage();
    const latch = new LeaderLatch(run.client, '/w');
    latch.on('notLeader', () => sleep(750));
    await run.perform(() => latch.start().leadership());
    expect([await drain({ timeoutMs: 8000 }), run.childrenAt('/w')]).toEqual([750, []]);
    latch.resume();
    await run.runFor(100);
    expect(run.childrenAt('/w')).toEqual([]);
  });

  it.each([
    ['an earlier deadline', (client) => client.drain({ timeoutMs: 1000 }), 2000],
    ['that of a close', (client) => client.close({ timeoutMs: 1000 }), 2000],
    ['no later deadline', (client) => client.drain({ timeoutMs: 20_000 }), 8000],
    ['not the default of a close', (client) => client.close(), 8000],
  ])('follows %s', async (_, cut, at) => {
    const { run, sleep, drain } = await stage();
    void new InterProcessMutex(run.client, '/w').using(forever);
    await run.runFor(100);
    void sleep(1000).then(() => cut(run.client));
    expect(await drain({ timeoutMs: 8000 })).toBe(at);
  });

  it('does not wait for a handle that was lost and never released', async () => {
    const { run, drain } = await stage();
    const held = await run.perform(() => new InterProcessMutex(run.client, '/w').acquire());
    await run.performElsewhere(() => run.other.delete(held.path));
    await run.runFor(100);
    expect(await drain({ timeoutMs: 8000 })).toBe(0);
  });

  it('logs what it waits for, ever more rarely, and what it gives up', async () => {
    const { run, warnings, drain } = await stage();
    const jobs = jobsOf(run.client);
    await run.perform(() => jobs.addBulk(['a', 'b', 'c', 'd'].map((id) => ({ id, data: id }))));
    jobs.work(forever, { concurrency: 4 });
    void new InterProcessMutex(run.client, '/lock').using(forever);
    await run.runFor(500);
    await drain({ timeoutMs: 10_000 });
    jobs.work(forever);
    await run.runFor(500);
    const all = 'the holder of the lock /lock; the work of /w (a, b, c and 1 more)';
    expect(warnings).toEqual([
      `info: after 1 s, the shutdown still waits for ${all}`,
      `after 4 s, the shutdown still waits for ${all}`,
      `the shutdown's time is up, and it waits no longer for ${all}`,
      'a consumer of /w takes no work: it was started after its client was drained by a shutdown or by drain()',
    ]);
    expect(await run.perform(() => jobs.counts())).toMatchObject({ waiting: 4, running: 0 });
  });

  it('refuses a view and a wrong deadline, and stops nothing then', async () => {
    const { run } = await stage();
    await expect(run.client.usingNamespace('a').drain()).rejects.toMatchObject({ code: 'ILLEGAL_STATE' });
    await expect(run.client.drain({ timeoutMs: -1 })).rejects.toMatchObject({ argument: 'timeoutMs' });
    await expect(run.client.drain(8000)).rejects.toMatchObject({ argument: 'options' });
    await run.perform(() => new LeaderLatch(run.client, '/w').start().leadership({ timeoutMs: 1000 }));
  });
});
