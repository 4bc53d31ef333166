/** The options of one job, the kinds of pauses, `snooze`, `join`, and the fields of later versions. */
import { describe, expect, it } from 'vitest';
import { type JobOptions, schedule, type WorkOptions } from 'zookeeper-recipes-ts';
import { numbers } from '../../../support/recipes/queue.fixture.ts';
import { NO_JOBS } from '../jobs.fixture.ts';
import { type Features, gapsOf, invalid, withFeatures } from './features.fixture.ts';

describe('the attempts of a job', () => {
  it.each<[string, WorkOptions, JobOptions, number[]]>([
    ['a number that doubles', { attempts: 4, retryPauseMs: 500 }, {}, [500, 1_000, 2_000]],
    ['a list whose last pause repeats', { attempts: 5, retryPauseMs: [0, 700, 300] }, {}, [0, 700, 300, 300]],
    ['a function', { retryPauseMs: (n, error) => n * 100 * (error as Error).message.length }, {}, [700, 1_400]],
    ['its own attempts, if they are more', { attempts: 1 }, { attempts: 3 }, [1_000, 2_000]],
    ['its own attempts, if they are fewer', { attempts: 5 }, { attempts: 1 }, []],
    ['its own number', { retryPauseMs: () => 9_000 }, { retryPauseMs: 200 }, [200, 400]],
    ['its own list', { retryPauseMs: 9_000 }, { retryPauseMs: [300] }, [300, 300]],
    ['its own zeros', { retryPauseMs: 9_000, jitter: 1 }, { retryPauseMs: [0, 2_000], jitter: 0 }, [0, 2_000]],
  ])('follow %s', async (_, worker, own, gaps) => {
    const { run, serve, add, runs, stateOf } = await withFeatures();
    await serve(worker);
    await add('a', 'fail', own);
    await run.runFor(5_000);
    expect([gapsOf(runs), await stateOf('a')]).toEqual([gaps, 'failed']);
  });

  it.each<[string, () => unknown, object]>([
    ['throws', () => JSON.parse('{'), { name: 'SyntaxError' }],
    ['returns nothing', () => undefined, invalid('retryPauseMs')],
    ['returns a negative pause', () => -1, invalid('retryPauseMs')],
  ])('go on after the default pause if the function %s', async (_, pause, error) => {
    const { run, serve, add, runs, errors } = await withFeatures();
    await serve({ attempts: 2, retryPauseMs: pause as () => number });
    await add('a', 'fail');
    await run.runFor(2_000);
    expect([gapsOf(runs), errors]).toMatchObject([[1_000], [{ message: 'planned' }, error, { message: 'planned' }]]);
  });

  it('may be infinite, and start anew with their options after a retry by hand', async () => {
    const { run, serve, add, ask, info, runs } = await withFeatures();
    await serve({ attempts: 1 });
    await add('two', 'fail', { attempts: 2, retryPauseMs: 0 });
    await ask((queue) => queue.retry('two'));
    expect(runs.map(({ job }) => job.attempt)).toEqual([1, 2, 1, 2]);
    await add('endless', 'fail', { attempts: Number.POSITIVE_INFINITY, retryPauseMs: [1_000] });
    await run.runFor(9_300);
    expect(await info('endless')).toMatchObject({ state: 'delayed', attempts: 10 });
  });

  it.each<[string, WorkOptions, JobOptions]>([
    ['the worker', { jitter: 0.5 }, {}],
    ['the job', {}, { jitter: 0.5 }],
  ])('have pauses that the jitter of %s only lengthens', async (_, worker, own) => {
    const { serve, addEach, ask, lastRun } = await withFeatures();
    await serve({ retryPauseMs: 100_000, concurrency: 20, ...worker });
    await addEach(numbers(20), 'fail', own);
    const pauses = (await ask((queue) => queue.getJobs('delayed'))).map(({ id, dueAt }) => +dueAt - lastRun(id).at);
    expect(new Set(pauses).size).toBe(20);
    expect(new Set(pauses.map((ms) => Math.floor(ms / 25_000)))).toEqual(new Set([4, 5]));
  });

  it.each([
    [500, 'failed', 'failed'],
    [2_000, 'running', 'failed'],
    [Number.POSITIVE_INFINITY, 'running', 'running'],
  ])("end at a timeLimitMs of %d, whatever the worker's limit is", async (timeLimitMs, ...states) => {
    const { run, serve, add, stateOf, lastRun } = await withFeatures();
    await serve({ attempts: 1, timeoutMs: 1_000 });
    await add('a', 'hold', { timeLimitMs });
    await run.runFor(timeLimitMs === 500 ? 500 : 1_300);
    const early = await stateOf('a');
    await run.runFor(1_000);
    expect([early, await stateOf('a')]).toEqual(states);
    const message = `the job a of /jobs did not finish within its timeLimitMs of ${timeLimitMs}`;
    expect(lastRun('a').job.signal.reason?.message).toBe(states[1] === 'failed' ? message : undefined);
  });
});

describe('the options of one job', () => {
  const OWN = { attempts: 3, retryPauseMs: [300, 600], timeLimitMs: 100, jitter: 0 };

  it.each<[string, (world: Features) => Promise<unknown>]>([
    ['addBulk', ({ addEach }) => addEach(['a'], 'hold', OWN)],
    [
      'a replacement',
      async ({ add }) => {
        await add('a', 'hold', { delayMs: 60_000 });
        await add('a', 'hold', { ifKnown: 'replace', ...OWN });
      },
    ],
    [
      'followUp',
      async ({ jobs, add, inRun, finish }) => {
        await add('first', 'hold');
        await inRun('first', ({ job }) => job.followUp(jobs, 'hold', { id: 'a', ...OWN }));
        await finish('first');
      },
    ],
    [
      'schedule',
      async ({ run, others: queue }) => {
        const job = { queue, data: 'hold', id: () => 'a', ...OWN };
        await run.performElsewhere(() => void schedule(run.other, '/tick', { everyMs: 1_000 }, job));
      },
    ],
  ])('arrive through %s', { tags: ['long'] }, async (_, addJob) => {
    const world = await withFeatures();
    await world.serve({ attempts: 1, jitter: 1 });
    await addJob(world);
    await world.run.runFor(3_000);
    expect([gapsOf(world.runs.filter(({ id }) => id === 'a')), await world.stateOf('a')]).toEqual([
      [400, 700],
      'failed',
    ]);
  });

  it('end with the job that was replaced', async () => {
    const { serve, add, runs } = await withFeatures();
    await add('a', 'fail', { attempts: 3, retryPauseMs: 0 });
    await add('a', 'fail', { ifKnown: 'replace' });
    await serve({ attempts: 1 });
    expect(runs.length).toBe(1);
  });

  it('are refused if they are impossible, and nothing is stored', async () => {
    const { run, jobs, add, addEach, ask } = await withFeatures();
    const impossible = {
      attempts: [0, 1.5, '2', Number.NaN],
      retryPauseMs: [-1, 3_600_001, [], [1, -1], ['1'], Array(101).fill(1), () => 1, { type: 'exponential' }],
      jitter: [-0.1, 1.1, Number.NaN, true],
      timeLimitMs: [0, -1, '1'],
      ifKnown: ['update'],
    };
    for (const [name, values] of Object.entries(impossible))
      for (const value of values) {
        const options = { [name]: value };
        await expect(add('a', 'ok', options)).rejects.toMatchObject(invalid(name));
        await expect(addEach(['a'], 'ok', options)).rejects.toMatchObject(invalid(name));
        if (name === 'ifKnown') continue;
        const setting = ask((queue) => queue.setSchedule('s', { everyMs: 1 }, 'ok', options));
        await expect(setting).rejects.toMatchObject(invalid(name));
        if (name !== 'timeLimitMs' && typeof value !== 'function')
          expect(() => jobs.work(() => 1, options)).toThrow(expect.objectContaining(invalid(name)));
      }
    expect(run.textAt('/jobs')).toBeUndefined();
  });
});

describe('snooze', () => {
  it.each(['throws it', 'returns', 'throws another error'])(
    'counts no attempt, drops follow-ups and keeps the key if the handler %s',
    async (way) => {
      const { run, jobs, serve, add, inRun, info, errors, runs } = await withFeatures();
      await serve({ attempts: 1, concurrency: 2 });
      await add('a', 'hold', { key: 'k' });
      await add('b', 'ok', { key: 'k' });
      await inRun('a', ({ job, finish, fail }) => {
        job.followUp(jobs, 'ok', { id: 'follow-up' });
        job.write([run.client.op.create('/written')]);
        const snooze = job.snooze(1_000);
        return way === 'returns' ? finish(1) : fail(way === 'throws it' ? snooze : new Error('another'));
      });
      await run.runFor(700);
      expect(await info('a')).toMatchObject({ state: 'delayed', attempts: 0, error: undefined });
      await run.runFor(200);
      expect(runs.map(({ id, job }) => `${id} ${job.attempt}`)).toEqual(['a 1', 'a 1']);
      expect([run.textAt('/written'), errors.length]).toEqual([undefined, way === 'throws another error' ? 1 : 0]);
    },
  );

  it('lets other jobs go first when it has no pause, and gives each run a higher token', async () => {
    const { run, jobs, addEach, counts } = await withFeatures();
    await addEach(['a', 'b']);
    const tokens: [string, bigint][] = [];
    jobs.work((job) => tokens.push([job.id, job.token]) < 5 && job.id === 'a' && Promise.reject(job.snooze(0)));
    await run.runFor(500);
    expect(tokens.map(([id]) => id)).toEqual(['a', 'b', 'a', 'a', 'a']);
    expect(tokens.filter(([, token], index) => token <= (tokens[index - 1]?.[1] ?? 0n))).toEqual([]);
    expect(await counts()).toEqual({ ...NO_JOBS, done: 2 });
  });

  it.each(['complete', 'fail', 'release'] as const)('holds when a job of consume is settled by %s', async (method) => {
    const { run, jobs, add, info, now } = await withFeatures();
    await add('a');
    await run.perform(async () => {
      for await (const job of jobs.consume({ attempts: 1 })) {
        const snooze = job.snooze(60_000);
        return await (method === 'release' ? job.release() : job[method](snooze));
      }
    });
    const job = await info('a');
    expect([job?.state, job?.attempts, Math.round((Number(job?.dueAt) - now()) / 1_000)]).toEqual(['delayed', 0, 60]);
  });

  it('refuses an impossible pause, and a call after the attempt', async () => {
    const { serve, add, finish, lastRun, stateOf } = await withFeatures();
    await serve();
    await add('a', 'hold');
    const { job } = lastRun('a');
    for (const pauseMs of [-1, Number.NaN, Number.POSITIVE_INFINITY, '5', undefined])
      expect(() => job.snooze(pauseMs as number)).toThrow(expect.objectContaining(invalid('pauseMs')));
    await finish('a');
    expect(() => job.snooze(1)).toThrow('snooze comes too late: the job a of /jobs was settled');
    expect(await stateOf('a')).toBe('done');
  });
});

describe('join', () => {
  it('ignores a job while it is delayed, waits or runs, and adds one after each kind of end', async () => {
    const { run, serve, add, ask, finish, fail, runs } = await withFeatures();
    const outcomes: string[] = [];
    const join = async (delayMs = 0) => {
      const added = await add('a', 'hold', { ifKnown: 'join', delayMs });
      outcomes.push(added.outcome);
      return added;
    };
    await join(60_000);
    await join();
    await ask((queue) => queue.promote('a'));
    await join();
    await serve({ attempts: 1 });
    const joined = await join();
    await finish('a');
    await join();
    await fail('a');
    await join(60_000);
    await ask((queue) => queue.cancel('a'));
    await join();
    expect(outcomes).toEqual(['added', 'ignored', 'ignored', 'ignored', 'added', 'added', 'added']);
    expect([runs.length, await run.performElsewhere(() => joined.result())]).toEqual([3, 'finished']);
  });

  it('adds one job for callers that race for an ended id', async () => {
    const { run, jobs, others, serve, add, runs, soon } = await withFeatures();
    await serve({ concurrency: 4 });
    await add('a');
    const racing = [jobs, jobs, others, others];
    const added = await run.perform(() =>
      Promise.all(racing.map((queue) => queue.add('hold', { id: 'a', ifKnown: 'join' }))),
    );
    await soon();
    expect([added.map(({ outcome }) => outcome).sort(), runs.length]).toEqual([
      ['added', 'ignored', 'ignored', 'ignored'],
      2,
    ]);
  });

  it('lets a job add itself again as its follow-up', async () => {
    const { run, jobs, add, soon } = await withFeatures();
    const seen: string[] = [];
    jobs.work((job) => seen.push(job.data) < 3 && job.followUp(jobs, `${job.data}+`, { id: 'a', ifKnown: 'join' }));
    await add('a');
    await soon();
    expect([seen, run.childrenAt('/jobs/jobs')]).toEqual([['ok', 'ok+', 'ok++'], ['a']]);
  });
});

it('every writer of a record keeps the fields of later versions', async () => {
  const { run, serve, serveElsewhere, add, ask, inRun, fail, finish, stateOf } = await withFeatures();
  const path = '/jobs/jobs/a';
  const versionOf = async () => (await run.performElsewhere(() => run.other.checkExists(path)))?.version;
  await ask((queue) => queue.configure({ perKey: { fair: true } }));
  await add('first', 'hold', { key: 'k' });
  await add('a', 'hold', { key: 'k' });
  await run.performElsewhere(() => run.other.setData(path, `{"later":{"x":[1]},${run.textAt(path)?.slice(1)}`));
  let kill: () => Promise<void>;
  const writers: [writer: string, state: string, write: () => Promise<unknown>][] = [
    [
      'the turn of its key',
      'waiting',
      async () => {
        const stop = await serve();
        await ask((queue) => queue.pause());
        await finish('first');
        await stop();
        await ask((queue) => queue.resume());
      },
    ],
    ['cancel', 'failed', () => ask((queue) => queue.cancel('a'))],
    ['retry', 'waiting', () => ask((queue) => queue.retry('a'))],
    [
      'taking a seat',
      'running',
      async () => {
        await ask((queue) => queue.configure({ perKey: { concurrency: 2 } }));
        kill = await serveElsewhere();
      },
    ],
    [
      'recovery',
      'running',
      async () => {
        await serve({ attempts: 2, retryPauseMs: 60_000 });
        await kill();
      },
    ],
    ['snooze', 'delayed', () => inRun('a', ({ job, fail }) => fail(job.snooze(60_000)))],
    ['promote', 'running', () => ask((queue) => queue.promote('a'))],
    ['a failed attempt', 'delayed', () => fail('a')],
    ['the last attempt', 'failed', () => ask((queue) => queue.promote('a')).then(() => fail('a'))],
    ['retryAll', 'running', () => ask((queue) => queue.retryAll('failed'))],
    ['the cancel of a run', 'running', () => ask((queue) => queue.cancel('a'))],
    ['the end of that run', 'failed', () => finish('a')],
    ['completion', 'done', () => ask((queue) => queue.retry('a')).then(() => finish('a'))],
    [
      'the rate of its key',
      'waiting',
      async () => {
        await ask((queue) => queue.configure({ perKey: { rate: { max: 1, perMs: 60_000 } } }));
        await ask((queue) => queue.remove('first'));
        await add('before', 'fail', { key: 'k', attempts: 1 });
        await ask((queue) => queue.retryAll('done'));
      },
    ],
  ];
  for (const [writer, state, write] of writers) {
    const before = await versionOf();
    await write();
    const { later } = JSON.parse(run.textAt(path)?.split('\n')[0] ?? '');
    expect([writer, await stateOf('a'), before === (await versionOf()), later]).toEqual([
      writer,
      state,
      false,
      { x: [1] },
    ]);
  }
});
