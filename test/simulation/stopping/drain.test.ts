/** `client.drain`, for each kind of work. A second client does the same work, and takes over. */
import { mergeMap } from 'rxjs';
import { describe, expect, it } from 'vitest';
import type { CuratorFramework } from 'zookeeper-client-ts';
import {
  DistributedQueue,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  JobQueue,
  LeaderLatch,
  LeaderSelector,
  lockManager,
  oncePerPeriod,
  readSchedule,
  SimpleDistributedQueue,
  schedule,
  shards,
  string,
} from 'zookeeper-recipes-ts';
import { messages$ } from 'zookeeper-recipes-ts/rx';
import { aborted, forever, stage } from './drain.fixture.ts';

type Work = (signal: AbortSignal) => Promise<unknown>;

interface Place {
  readonly start: (client: CuratorFramework, work: Work) => unknown;
  /** Gives it something to do. */
  readonly feed?: (client: CuratorFramework) => Promise<unknown>;
  /** Nothing is left for the successor once it has ended. */
  readonly isDoneOnce?: boolean;
  /** Without a deadline: when its signal fires, and when the drain gives it up. */
  readonly times: readonly [signalMs: number, endMs: number];
}

const jobsOf = (client: CuratorFramework, path = '/w') => new JobQueue<string>(client, path, { partitions: 1 });
const queueOf = (client: CuratorFramework, path = '/w', more = {}) =>
  new DistributedQueue(client, path, { serializer: string, errorPath: '/errors', ...more });
let instances = 0;
/** One failure or crash would end the job, or the message. */
const JOB = { attempts: 1, maxCrashes: 1 };
const MESSAGE = { maxAttempts: 1, maxCrashes: 1 };
const job = { feed: (client) => jobsOf(client).add('a'), times: [25_000, 27_000] } as const;
const message = { feed: (client) => queueOf(client).put('a'), times: [25_000, 27_000] } as const;
const callback = { times: [0, 4000] } as const;
const using = (lock) => ({ ...callback, start: (client, work) => lock(client).using(({ signal }) => work(signal)) });
const settle = (held, work) =>
  work(held.held.signal)
    .then(() => held.ack())
    .catch(() => held.held.release());

const PLACES: Record<string, Place> = {
  'a job': { ...job, start: (client, work) => jobsOf(client).work(({ signal }) => work(signal), JOB) },
  'a job of a loop': {
    ...job,
    async start(client, work) {
      for await (const held of jobsOf(client).consume(JOB)) await work(held.signal).then(held.complete, held.fail);
    },
  },
  'a message': { ...message, start: (c, work) => queueOf(c).onMessage((_, { held }) => work(held.signal), MESSAGE) },
  'a message of a loop': {
    ...message,
    async start(client, work) {
      for await (const held of queueOf(client).consume(MESSAGE)) await settle(held, work);
    },
  },
  'a message of a stream': {
    ...message,
    ...callback,
    start: (client, work) =>
      messages$(queueOf(client), MESSAGE)
        .pipe(mergeMap((held) => settle(held, work)))
        .subscribe(),
  },
  'a tick': {
    times: [0, 27_000],
    isDoneOnce: true,
    start: (client, work) =>
      oncePerPeriod(client, '/w', 86_400_000, ({ signal }) => work(signal), { ...JOB, id: `instance ${++instances}` }),
  },
  'a mutex': using((client) => new InterProcessMutex(client, '/w')),
  'a write lock': using((client) => new InterProcessReadWriteLock(client, '/w').writeLock),
  'a lease': using((client) => new InterProcessSemaphoreV2(client, '/w', 1)),
  'a semaphore mutex': using((client) => new InterProcessSemaphoreMutex(client, '/w')),
  'a multi lock': using((client) => new InterProcessMultiLock(client, ['/w', '/x'])),
  'a web lock': { ...callback, start: (c, work) => lockManager(c, '/w').request('a', ({ signal }) => work(signal)) },
  'a lock of a view': using((client) => new InterProcessMutex(client.usingNamespace('w'), '/w')),
  'a handle': {
    times: [0, 1000],
    async start(client, work) {
      await using held = await new InterProcessMutex(client, '/w').acquire();
      await work(held.signal);
    },
  },
  'a selector': {
    ...callback,
    start: (client, work) =>
      new LeaderSelector(client, '/w', { takeLeadership: (_, { signal }) => work(signal) }).autoRequeue().start(),
  },
  'a latch': {
    ...callback,
    start(client, work) {
      const latch = new LeaderLatch(client, '/w');
      latch.on('leader', ({ signal }) => work(signal));
      latch.start();
    },
  },
};

/** Drains the first client during its work, and returns the times of what happened. */
async function play(place: Place, options, behave: (signal: AbortSignal, sleep) => Promise<unknown>) {
  const { run, errors, sleep, now, drain } = await stage();
  const seen = { starts: 0, signal: undefined, successor: undefined, drained: 0, errors };
  const start = (client, work) => void Promise.resolve(place.start(client, work)).catch(() => undefined);
  await run.performElsewhere(async () => place.feed?.(run.other));
  await run.perform(async () =>
    start(run.client, (signal) => {
      seen.starts++;
      signal.addEventListener('abort', () => {
        if (signal.reason.reason === 'INTERRUPTED') seen.signal = now();
      });
      return behave(signal, sleep);
    }),
  );
  await run.runFor(300);
  await run.performElsewhere(async () =>
    start(run.other, () => {
      seen.successor ??= now();
      return forever();
    }),
  );
  await run.runFor(200);
  seen.drained = await drain(options);
  await run.runFor(3000);
  return seen;
}

describe.each(Object.entries(PLACES))('%s', (_, place) => {
  const DEADLINE = { timeoutMs: 8000 };
  const [signalMs, endMs] = place.times;
  const once = { starts: 1, errors: [] };
  const cleansUp = async (signal, sleep) => {
    await aborted(signal);
    await sleep(500);
    signal.throwIfAborted();
  };

  it('ends undisturbed before the deadline', async () => {
    const seen = await play(place, DEADLINE, (_signal, sleep) => sleep(5500));
    expect(seen).toMatchObject({
      ...once,
      drained: 5000,
      successor: place.feed || place.isDoneOnce ? undefined : 5000,
    });
    expect(seen.signal ?? 5000).toBe(5000);
  });

  it('gets its signal before the deadline, and passes on when it has cleaned up', async () => {
    expect(await play(place, DEADLINE, cleansUp)).toEqual({ ...once, signal: 6000, drained: 6500, successor: 6500 });
  });

  it('passes on at the deadline if it hangs', async () => {
    expect(await play(place, DEADLINE, forever)).toEqual({ ...once, signal: 6000, drained: 8000, successor: 8000 });
  });

  it(`gets its signal after ${signalMs} ms without a deadline`, async () => {
    const at = signalMs + 500;
    expect(await play(place, {}, cleansUp)).toEqual({ ...once, signal: signalMs, drained: at, successor: at });
  });

  it(`passes on after ${endMs} ms without a deadline if it hangs`, async () => {
    expect(await play(place, {}, forever)).toEqual({ ...once, signal: signalMs, drained: endMs, successor: endMs });
  });
});

describe('the work for a key of shards, which never ends without its signal,', () => {
  const DEADLINE = { timeoutMs: 8000 };
  const cleansUp = (signal, sleep) => aborted(signal).then(() => sleep(500));

  it.each([
    ['passes on when it has cleaned up', {}, cleansUp, 500],
    ['gets its signal at once also with a deadline', DEADLINE, cleansUp, 500],
    ['passes on after 4000 ms if it hangs', {}, forever, 4000],
    ['passes on at the deadline if it hangs', DEADLINE, forever, 8000],
  ])('%s', async (_, options, behave, endMs) => {
    // The first instance has the key, and the second is still settling when the drain begins.
    const start = (client, work) =>
      shards(client, '/w', { keys: ['a'], settleMs: 250 }, (_key, { signal }) => work(signal));
    const seen = await play({ ...callback, start }, options, behave);
    expect(seen).toEqual({ starts: 1, errors: [], signal: 0, drained: endMs, successor: endMs });
  });
});

describe('a drain', () => {
  it.each(Object.entries(PLACES).filter(([, { feed }]) => feed))('takes no more of: %s', async (_, place) => {
    const { run, sleep, drain } = await stage();
    let starts = 0;
    for (let count = 0; count < 5; count++) await run.performElsewhere(() => place.feed(run.other));
    await run.perform(async () => void place.start(run.client, () => sleep(1000).then(() => starts++)));
    await run.runFor(500);
    expect([await drain(), starts]).toEqual([500, 1]);
    await run.runFor(5000);
    expect(starts).toBe(1);
  });

  it.each(['a job', 'a message'])('gives back %s that returns after its signal: it may be unfinished', async (name) => {
    expect(await play(PLACES[name], { timeoutMs: 4000 }, aborted)).toMatchObject({ successor: 3000, errors: [] });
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

  it.each(['a job', 'a message'])('counts no attempt for %s that its lock has stopped', async (name) => {
    const start = (client, work) =>
      PLACES[name].start(client, () => new InterProcessMutex(client, '/lock').using(({ signal }) => work(signal)));
    const stops = (signal) => aborted(signal).then(() => signal.throwIfAborted());
    expect(await play({ ...PLACES[name], start }, {}, stops)).toMatchObject({ successor: 0, errors: [] });
  });

  it('keeps the lock of a job for as long as it waits for that job', async () => {
    const start = (client, work) =>
      jobsOf(client).work(() => new InterProcessMutex(client, '/lock').using(({ signal }) => work(signal)));
    const seen = await play({ ...job, start }, {}, (_signal, sleep) => sleep(10_500));
    expect(seen).toMatchObject({ drained: 10_000, successor: undefined, errors: [] });
  });

  it('ends although loops take their locks again and again', async () => {
    const { run, sleep, drain } = await stage();
    const locks = lockManager(run.client, '/locks');
    const loops = ['a', 'b', 'c'].map(async (name) => {
      for (;;) await locks.request(name, ({ signal }) => Promise.race([aborted(signal), sleep(60_000)]));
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

  it('follows the earliest deadline, and ends when the client closes', async () => {
    for (const [cut, at] of [
      [(client) => client.drain({ timeoutMs: 1000 }), 2000],
      [(client) => client.close(), 1000],
    ]) {
      const { run, sleep, drain } = await stage();
      await run.perform(() => new InterProcessMutex(run.client, '/w').acquire());
      void sleep(1000).then(() => cut(run.client));
      expect(await drain({ timeoutMs: 8000 })).toBe(at);
    }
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
