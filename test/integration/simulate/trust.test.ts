/** A test that should fail does fail, and one that passes says what speaks against it. `callbacks/` walks all callbacks. */
import assert from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { runInNewContext } from 'node:vm';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { InterProcessMutex, JobQueue } from 'zookeeper-recipes-ts';
import { simulate } from 'zookeeper-simulator-ts';
import { failureOf, outputOf } from './one-process.fixture.ts';

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

const LONG = { forMs: 600_000 };
const once = (body) => simulate({ seeds: 1 }, body);
const ignore = () => undefined;
const ticking = () => void setInterval(ignore, 1000);
const check = () => assert.fail('the check');
const throwing = (error) => () => {
  throw error;
};
const thrownBy = (code) => {
  try {
    return code();
  } catch (error) {
    return error;
  }
};

async function noticesOf(body, options = {}): Promise<string[]> {
  const warn = vi.spyOn(console, 'warn').mockImplementation(ignore);
  await simulate({ seeds: 2, ...options }, body);
  return warn.mock.calls.flat();
}

/** A process calls the method, and ignores its error. */
const swallowing = (pay) => async (world) => {
  const bank = world.service('bank', { pay });
  world.process('a', () => bank.pay().catch(ignore));
  await sleep(1000);
};

const withJob = (use) => async (world) => {
  const hosts = await world.ensemble(1);
  world.process('a', async () => {
    const jobs = new JobQueue(await connect(hosts), '/pay', { partitions: 2 });
    await jobs.add(17, { id: 'order-17' });
    await use(jobs);
  });
  await sleep(1000);
};

expect.extend({ toBeMine: () => ({ pass: false, message: () => 'not mine' }) });

describe('a failed assertion', () => {
  it.each([
    ['node:assert', check],
    ['vitest', () => expect(1).toBe(2)],
    ['a matcher that awaits', () => expect(Promise.reject(new Error('no'))).resolves.toBe(2)],
    ["a test's own matcher", () => expect(1).toBeMine()],
    ['a matcher with a wrong value', () => expect(undefined).toBeGreaterThan(1)],
    ['a matcher that fails in a built-in function', () => expect(undefined).toContainEqual(1)],
    ['expect.poll', () => expect.poll(() => 1, { timeout: 200 }).toBe(2)],
    ['vi.waitUntil', () => vi.waitUntil(() => false, 200)],
    ['another realm', () => runInNewContext("throw Object.assign(new Error('no'), { matcherResult: {} })")],
    ['a cause', () => throwing(new Error('wrapped', { cause: thrownBy(check) }))()],
    ['a list of errors', () => throwing(new AggregateError([new Error('other'), thrownBy(check)]))()],
  ])('of %s fails the run, although the caller of the service ignores it', async (_what, pay) => {
    const { code, message } = await failureOf(once(swallowing(pay)));
    expect(code).toBe('CHECK_FAILED');
    expect(message).toMatch(/^seed 1 fails: an assertion fails in bank\.pay: /);
  });

  it.each(
    Object.entries({
      'a service whose caller is killed': async (world) => {
        const bank = world.service('bank', { check });
        const a = world.process('a', () => Promise.all([bank.check(), a.kill(Number.POSITIVE_INFINITY)]));
        await sleep(1000);
      },
      'a last call of the body, without await': (world) => void world.service('bank', { check }).check(),
      'a job that the program fails itself': withJob(async (jobs) => {
        for await (const job of jobs.consume()) await job.fail(thrownBy(check));
      }),
      'a job whose queue has an error listener': withJob((jobs) => jobs.on('error', ignore) && jobs.work(check)),
      'a process that starts again': async (world) => {
        world.process('a', check, { restartOnCrash: true });
        await sleep(1);
      },
      'a rejection that the process ignores': async (world) => {
        world.process('a', () => void process.on('unhandledRejection', ignore).nextTick(async () => check()));
        await sleep(1);
      },
      'a condition of sometimes': (world) => world.sometimes('it', () => world.seed === 1 && check()),
    }),
  )('fails the run in %s', async (_where, body) => {
    const { message, cause } = await failureOf(once(body));
    expect(message).toMatch(
      /^seed 1 fails: an assertion fails in .*: AssertionError: the check\n {2}at \S+trust\.test\.ts/,
    );
    expect(cause).toBeInstanceOf(assert.AssertionError);
  });

  it('means "not yet" in a condition of eventually, also behind a service or a lock', () =>
    once(async (world) => {
      const mutex = new InterProcessMutex(await connect(await world.ensemble(1)), '/lock');
      const after = (ms) => () => assert(performance.now() > ms) ?? true;
      await world.eventually('at once', after(1000));
      await world.eventually('in a service', world.service('db', { isLate: after(2000) }).isLate);
      await world.eventually('in a lock', () => mutex.using(after(3000)));
    }));

  it('is left to a program that catches it itself', async () => {
    const main = () => {
      assert.throws(check);
      expect(check).toThrow();
      console.log(thrownBy(check).message);
    };
    expect(await outputOf(main)).toEqual(['the check']);
  });

  it('is not seen in the error of a built-in function behind a mock', () =>
    once(swallowing(() => vi.fn(JSON.parse)('{'))));

  it('is not seen in other errors, however they are built', async () => {
    const cycle = new Error('an assertion in words');
    cycle.cause = cycle;
    const endless = () => Object.defineProperty(new Error('deep'), 'errors', { get: () => [endless()] });
    const hostile = Object.defineProperty(new Error('hostile'), 'code', { get: check });
    for (const error of [cycle, endless(), hostile, undefined]) await once(swallowing(throwing(error)));
  });
});

describe('a body that ends too early', () => {
  const waitInVain = async (world) => await world.eventually('never', () => false);

  it.each([
    ["world.eventually('never', …)", (world) => void world.eventually('never', () => false)],
    ["world.eventually('never', …)", (world) => void waitInVain(world)],
    ["world.eventually('never', …)", (world) => void Promise.all([world.eventually('never', () => false)])],
    ["world.eventually('never', …)", (world) => waitInVain(world) && sleep(1000)],
    ["world.eventually('never', …)", (world) => world.eventually('never', () => false, 9e8) && sleep(1000)],
    ["world.eventually('soon', …)", (world) => void world.eventually('soon', () => performance.now() > 500)],
    ['world.faults(…)', (world) => void world.faults(LONG)],
    ['world.faults(…)', (world) => sleep(1000).then(() => void world.faults(LONG))],
    ['world.faults(…)', (world) => void sleep(1000).then(() => world.faults(LONG))],
    ['world.faults(…)', (world) => void (world.faults(LONG) && sleep(1000))],
    ['world.faults(…)', (world) => void (world.faults(LONG) && world.eventually('at once', () => true))],
    ['world.ensemble(…)', (world) => void world.ensemble(3)],
  ])('fails while %s waits, and names its line', async (call, body) => {
    const { code, message } = await failureOf(once(body));
    expect(code).toBe('CHECK_FAILED');
    expect(message).toContain(`the test ends while ${call} still waits. Put await before it`);
    expect(message).toMatch(/\n {2}at \S+trust\.test\.ts:\d+/);
  });

  it.each([
    ['a timer', () => void setTimeout(check, 5000)],
    ['a sleep', () => void sleep(5000).then(check)],
    ['an answer', (world) => void world.service('db', { get: ignore }).get().then(check)],
    [
      'several steps',
      (world) =>
        void sleep(5000)
          .then(world.service('db', { get: ignore }).get)
          .then(check),
    ],
  ])('fails by a last check without await, which follows %s', async (_what, last) => {
    const { message } = await failureOf(once((world) => sleep(1000).then(() => last(world))));
    expect(message).toMatch('AssertionError: the check');
  });

  it('passes with an earlier watchdog, and with a last loop that never ends', async () => {
    await once(async () => {
      setTimeout(check, 1001);
      await sleep(1000);
    });
    await simulate({ seeds: 1, limitMs: 5000 }, ticking);
    await once(ticking);
  });

  it('fails if no process has started', async () => {
    const { message } = await failureOf(once((world) => void world.process('a', check)));
    expect(message).toMatch('the test ends before the process a has started');
  });

  it('is none if the check has ended by itself, or if faults run until a condition holds', async () => {
    const body = async (world) => {
      world.process('a', ticking);
      void world.eventually('soon', () => performance.now() > 500);
      await Promise.race([
        world.faults({ forMs: 900_000 }),
        world.eventually('late', () => performance.now() > 8e5, 9e5),
      ]);
    };
    expect(await noticesOf(body)).toEqual([]);
  });
});

describe('a body that leaves a call running, and waits for something else', () => {
  const after = (ms) => () => performance.now() > ms;

  it.each(
    Object.entries({
      eventually: (world) => world.eventually('late', after(1000)),
      'a condition that holds already': (world) => world.eventually('at once', () => true),
      'a sleep': () => sleep(1000),
      'a timer': () => new Promise((resolve) => setTimeout(resolve, 1000)),
      'an immediate': () => new Promise((resolve) => setImmediate(resolve)),
      'vi.waitUntil': () => vi.waitUntil(after(500)),
      'an answer of a service': (world) => world.service('db', { get: ignore }).get(),
      'a promise that a service resolves': (world) =>
        new Promise((done) => world.process('a', world.service('db', { done }).done)),
      'a client': async (world) => connect(await world.ensemble(1)),
      'a freeze': (world) =>
        world
          .process('a', ticking)
          .freeze(1000)
          .then(() => sleep(1)),
      'shorter faults': (world) => world.faults({ forMs: 1000 }),
    }),
  )('passes with faults beside %s, and says that they were cut short', async (_what, wait) => {
    const notices = await noticesOf((world) => world.faults(LONG) && wait(world));
    expect(notices.join()).toMatch(/world\.faults\(…\) was left running at \S+trust\.test\.ts.* so code that waits/);
  });

  it('passes with servers that still start, and with a condition that holds after its end', async () => {
    const notices = [expect.stringContaining('was left running')];
    expect(await noticesOf((world) => world.ensemble(3) && sleep(1))).toEqual(notices);
    vi.restoreAllMocks();
    expect(await noticesOf((world) => world.eventually('late', after(2e5), 3e5) && sleep(1))).toEqual(notices);
  });

  it.each([
    ['AssertionError: the check', check],
    ['AssertionError: the check', () => sleep(1000).then(check)],
    ['not true within', (world) => world.eventually('never', () => false)],
  ])('fails by what follows such a condition: %s', async (words, next) => {
    const body = (world) => world.eventually('late', after(5000)).then(() => next(world)) && sleep(1);
    expect((await failureOf(once(body))).message).toMatch(words);
  });

  it.each([
    ['faults', (world) => world.faults({ forMs: 700 })],
    ['eventually', (world) => world.eventually('later', after(performance.now() + 700))],
  ])('passes with an endless loop around %s', async (call, step) => {
    const loop = async (world) => {
      for (;;) await step(world);
    };
    const notices = await noticesOf((world) => loop(world) && sleep(1000).then(ticking));
    expect(notices.join()).toMatch(new RegExp(`world.${call}.* was left running`));
  });
});

describe('a simulation that passes', () => {
  it.each([
    ['"it" was checked only once', (world) => sleep(5).then(() => world.always('it', () => true))],
    ['"it" returns an empty list', (world) => world.eventually('it', () => [1].filter((each) => each > 1))],
    ['"it" returns a list with false', (world) => world.eventually('it', () => [1].map((each) => each > 1))],
    ['"it" returns a function', (world) => world.sometimes('it', () => ignore)],
    ['has lost its race', (world) => Promise.race([world.eventually('it', () => false), sleep(5)])],
    ['no fault of world.faults has struck.', (world) => world.faults({ forMs: 60_000 })],
    [
      'no fault of world.faults has struck a process',
      async (world) => {
        await world.ensemble(1);
        world.process('a', ignore);
        await world.faults({ forMs: 300_000, kinds: ['kill', 'serverCrash'] });
      },
    ],
    [
      'the test ends before the process b has started',
      (world) => world.process('a', ticking) && sleep(1).then(() => void world.process('b', ticking)),
    ],
    ['× a: prints AssertionError', (world) => world.process('a', () => console.error(thrownBy(check))) && sleep(1)],
    ['the process a fails again and again', (world) => world.process('a', () => process.exit(1)) && sleep(5000)],
  ])('says: %s', async (words, body) => {
    expect(await noticesOf(body)).toEqual([expect.stringContaining(words)]);
  });

  it('says nothing of a doubt that only some seeds have, or of a process that recovers', async () => {
    const body = async (world) => {
      let starts = 0;
      world.process('a', () => (++starts < 3 ? process.exit(1) : ticking()));
      await world.eventually('a count', () => starts);
      await world.faults({ forMs: world.seed === 1 ? 0 : 60_000, kinds: ['freeze'] });
      await sleep(5000);
    };
    expect(await noticesOf(body)).toEqual([
      'simulate: the test passes, with 4 errors in the background:\n      4 × a: exits with the code 1',
    ]);
  });

  it('says that CURATOR_SEED has kept the other seeds from running', async () => {
    vi.stubEnv('CURATOR_SEED', '3');
    expect((await noticesOf(ignore)).join()).toMatch(/no other seed has run.*Unset CURATOR_SEED/);
  });

  it('names a seed that has used up the budget without an end', async () => {
    let realMs = 0;
    vi.spyOn(performance, 'now').mockImplementation(() => realMs);
    const body = (world) => (world.seed === 1 ? sleep(1) : new Promise(() => setInterval(() => realMs++, 100)));
    expect((await noticesOf(body, { budgetMs: 1000 })).join()).toMatch(/seed 2 was given up after .* limitMs/);
  });

  it('counts the errors in its background by kind, once for all seeds', async () => {
    const body = withJob(async (jobs) => {
      jobs.on('error', ignore);
      await jobs.add(18, { id: 'order-18' });
      jobs.work(({ data }) => throwing(new RangeError(`no stock for ${data}`))(), { attempts: 1 });
      process.on('uncaughtException', ignore);
      setTimeout(throwing(new TypeError('a bug')));
    });
    expect((await noticesOf(body)).flatMap((text) => text.split('\n'))).toEqual([
      'simulate: the test passes, with 6 errors in the background:',
      expect.stringMatching(
        /^ +4 × a: JobQueue, attempt 1: job order-1\d of \/pay failed: RangeError: no stock for 1\d$/,
      ),
      '      2 × a: uncaughtException: TypeError: a bug',
    ]);
  });

  it('counts our own errors by their code, and cuts a long one', async () => {
    const body = async (world) => {
      for (const name of ['g', 'h'])
        world.process(name, () => connect(`${name.repeat(60)}:2181`, { timeoutMs: 500 }), { restartOnCrash: true });
      await sleep(1000);
    };
    expect((await noticesOf(body, { seeds: 1 })).join().split('\n').slice(1)).toEqual([
      expect.stringMatching(/^ +2 × [gh]: a crash: .{188}…$/),
    ]);
  });

  it('shows only the five most frequent kinds', async () => {
    const body = async (world) => {
      for (const [index, word] of [...'ghijklmm'].entries())
        world.process(`p${index}`, throwing(new Error(word)), { restartOnCrash: true });
      await sleep(1);
    };
    const lines = (await noticesOf(body, { seeds: 1 })).join().split('\n');
    expect([lines.length, lines[1], lines[6]]).toEqual([
      7,
      expect.stringMatching(/2 × p\d: a crash: Error: m/),
      expect.stringContaining('and 2 more kinds'),
    ]);
  });

  it('prints nothing if nothing has gone wrong, or if only a service has refused a call', async () => {
    expect(await noticesOf(withJob((jobs) => jobs.work(ignore)))).toEqual([]);
    expect(await noticesOf(swallowing(throwing(new Error('no funds'))))).toEqual([]);
  });
});

it('the waits of vitest follow the simulated time', () =>
  once(async () => {
    await expect.poll(() => performance.now(), { timeout: 9e6, interval: 6e5 }).toBeGreaterThan(3e6);
    await vi.waitFor(() => assert(performance.now() > 6e6), { timeout: 9e6, interval: 6e5 });
  }));

it('a condition that only asserts is told that it returns nothing', async () => {
  const { message } = await failureOf(once((world) => world.eventually('it', () => assert(true), 500)));
  expect(message).toMatch('it returns undefined, which counts as false');
});
