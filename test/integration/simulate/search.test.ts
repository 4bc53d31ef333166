/** The search over seeds: its faults, its stories, its proofs and its limits. */
import { setTimeout as sleep } from 'node:timers/promises';
import { nanoid } from 'nanoid';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { simulate } from 'zookeeper-simulator-ts';
import { failureOf } from './one-process.fixture.ts';

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

const faultsIn = (story) => story.match(/(?<= FAULT ).*/g) ?? [];

/** A worker that is killed between its two calls leaves them unpaired. It needs no servers. */
async function unpairedCalls(world) {
  const open = new Map();
  let isBroken = false;
  const db = world.service('db', {
    begin(name) {
      isBroken ||= open.has(name);
      open.set(name, true);
    },
    end: (name) => void open.delete(name),
  });
  for (const name of ['a', 'b']) {
    world.process(name, async () => {
      for (; ; await sleep(2000)) await db.begin(name).then(() => db.end(name));
    });
  }
  world.always('each begin has its end', () => !isBroken);
  await world.faults({ forMs: 300_000 });
}

describe('a failure', () => {
  it('tells a short story with the one fault that suffices, aimed at a call', async () => {
    const { code, seed, message } = await failureOf(simulate({}, unpairedCalls));
    expect(code).toBe('CHECK_FAILED');
    expect(message).toMatch(`seed ${seed} fails: not always true: each begin has its end`);
    expect(faultsIn(message)).toEqual([expect.stringMatching(/is killed|gets SIGTERM/)]);
    expect(message).toMatch(/([ab]) +calls db\.begin\('\1'\)\n.* \1 +FAULT /);
    expect(message.split('\n').length).toBeLessThan(30);
  });

  it('is replayed by one variable, with the whole story', async () => {
    const found = await failureOf(simulate({}, unpairedCalls));
    vi.stubEnv('CURATOR_SEED', /CURATOR_SEED=(\d+)/.exec(found.message)[1]);
    const replayed = await failureOf(simulate({ firstSeed: 500 }, unpairedCalls));
    const events = (message) => message.match(/^ *[\d.]+ s .*/gm);
    expect(replayed.seed).toBe(found.seed);
    expect(events(replayed.message)).toEqual(expect.arrayContaining(events(found.message)));
    expect(replayed.message).not.toContain('…');
  });

  it('keeps its kind while it shrinks', async () => {
    const { message } = await failureOf(
      simulate({}, async (world) => {
        let starts = 0;
        world.process('a', () => {
          starts++;
          setInterval(() => undefined, 1000);
        });
        await world.faults({ forMs: 300_000, kinds: ['kill'] });
        throw new Error(starts > 2 ? 'two restarts' : 'fewer restarts');
      }),
    );
    expect([/two restarts/.test(message), faultsIn(message).length]).toEqual([true, 2]);
  });

  it("shows a process's text without its control characters", async () => {
    const { message } = await failureOf(
      simulate({}, async (world) => {
        world.process('a', () => console.log('\u001b[2J\u001b[31mred'));
        await world.eventually('nothing', () => expect(1).toBe(2), 5000);
      }),
    );
    expect(message).toMatch(/not true within 5\.0 s: nothing \(AssertionError: expected 1 to be 2/);
    expect(message).toContain('prints \\u001b[2Jred');
  });
});

it.each([
  ['freeze', /^freezes/],
  ['kill', /^is killed/],
  ['sigterm', /^gets SIGTERM/],
  ['cutOff', /^is cut off/],
  ['disconnect', /^loses its connections/],
  ['slowCall', /^its call takes/],
  ['serverCrash', /^(loses its power|is killed, and stays down)/],
  ['serverSplit', /^is split/],
])(
  'faults of the kind %s disturb a program, and have healed when the call resolves',
  { tags: ['long'] },
  async (kind, words) => {
    const body = async (world) => {
      const hosts = await world.ensemble(3);
      let [latest, longestMs, starts, changes] = [Date.now(), 0, 0, 0];
      const monitor = world.service('monitor', {
        beat() {
          [latest, longestMs] = [Date.now(), Math.max(longestMs, Date.now() - latest)];
        },
      });
      const a = world.process('a', async () => {
        starts++;
        const client = await connect(hosts, { sessionTimeoutMs: 4000 });
        client.on('state', (state) => (changes += Number(state === 'SUSPENDED')));
        for (; ; await sleep(1000)) await client.getData('/').then(monitor.beat, () => undefined);
      });
      await world.faults({ forMs: 30_000, kinds: [kind] });
      expect(a.state).toBe('running');
      await sleep(2000);
      world.always('it is undisturbed', () => longestMs < 2000 && starts === 1 && changes === 0);
      await sleep(1);
    };
    const { message } = await failureOf(simulate({ seeds: 30 }, body));
    expect(message).toMatch('not always true: it is undisturbed');
    expect(faultsIn(message)).toEqual([expect.stringMatching(words)]);
  },
);

describe('a second run', () => {
  it('names the first line that differs', async () => {
    let count = 0;
    const { code, message } = await failureOf(
      simulate({}, async (world) => {
        const db = world.service('db', { put: () => undefined });
        world.process('a', () => ['same', ++count, `later ${count}`].map((row) => db.put(row)));
        await sleep(1);
      }),
    );
    expect(code).toBe('NOT_DETERMINISTIC');
    expect(message).toMatch(/db.put\('same'\)\n {2}first: .* db.put\(1\)\n {2}second: .* db.put\(2\)\n/);
  });

  it('names nanoid 6, whose ids differ', async () => {
    const { code, message } = await failureOf(
      simulate({}, async (world) => {
        const db = world.service('db', { put: () => undefined });
        world.process('a', () => db.put(nanoid()));
        await sleep(1);
      }),
    );
    expect(code).toBe('NOT_DETERMINISTIC');
    expect(message).toMatch(/nanoid 6 .* use crypto\.randomUUID\(\)/);
  });

  it('may print other text, and more of it', async () => {
    let count = 0;
    await simulate({ seeds: 1 }, async (world) => {
      world.process('a', () => console.log(`count ${++count}\n`.repeat(count)));
      await sleep(1);
    });
    expect(count).toBe(2);
  });

  it('notices data that only the servers see', async () => {
    let count = 0;
    const writing = async (world) => (await connect(await world.ensemble(1))).create('/a', { data: `${count++}` });
    expect((await failureOf(simulate({}, writing))).message).toMatch(/first: .* test {2}sends create/);
  });

  it('does not hide a failure that came only once', async () => {
    let count = 0;
    const { message } = await failureOf(simulate({}, () => expect(++count).not.toBe(5)));
    expect(message).toMatch(/seed 4 is not deterministic[\s\S]*The first run fails: the test throws AssertionError/);
  });
});

it('sometimes fails if no seed reaches its condition', async () => {
  const body = async (world) => {
    world.sometimes('the third seed', () => world.seed === 3);
    world.sometimes('any seed', () => true);
  };
  await simulate({ seeds: 5 }, body);
  const { code, message } = await failureOf(simulate({ seeds: 2 }, body));
  expect([code, message.split('\n')[0]]).toEqual(['NEVER_REACHED', 'true in none of 2 seeds: the third seed']);
});

it('always refuses a condition that is asynchronous, which would always seem true', async () => {
  const failure = await failureOf(simulate({}, (world) => world.always('late', async () => false)));
  expect(failure.message).toMatch('"late" returns a promise');
});

describe('time', () => {
  it('ends the search at the budget, with a notice, and shows progress on a terminal', async () => {
    const warn = vi.spyOn(console, 'warn').mockImplementation(() => undefined);
    const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    const { isTTY } = process.stderr;
    process.stderr.isTTY = true;
    await simulate({ seeds: 1e9, budgetMs: 1000 }, () => sleep(5)).finally(() => (process.stderr.isTTY = isTTY));
    expect(warn.mock.calls).toEqual([
      [expect.stringMatching(/only \d+ of 1000000000 seeds fit into the budget of 1\.0 s/)],
    ]);
    expect(write.mock.calls.join('')).toMatch(/simulate: seed \d+ of 1000000000\r.\[K$/);
  });

  it('fails a body that never ends, at the limit or at the budget', async () => {
    const waiting = simulate({ limitMs: 5000 }, () => new Promise(() => undefined));
    expect((await failureOf(waiting)).message).toMatch('the test still waits after 5.0 s');
    const ticking = simulate({ budgetMs: 50 }, () => new Promise(() => setInterval(() => undefined, 1)));
    expect((await failureOf(ticking)).message).toMatch('seed 1 did not end within 0.050 s');
  });

  it('lets concurrent simulations take turns, and refuses nested ones', async () => {
    const order = [];
    const run = (name) => simulate({ seeds: 2 }, () => sleep(5).then(() => order.push(name)));
    await Promise.all([run('a'), run('b')]);
    expect(order.join('')).toBe('aaabbb');
    expect((await failureOf(simulate({}, () => run('c')))).message).toMatch('simulations do not nest');
  });
});

it.each([
  ['seeds', () => simulate({ seeds: 0 }, () => undefined)],
  ['firstSeed', () => simulate({ firstSeed: -1 }, () => undefined)],
  ['budgetMs', () => simulate({ budgetMs: '5' }, () => undefined)],
  ['options', () => simulate(() => undefined)],
  ['body', () => simulate({})],
  ['CURATOR_SEED', () => vi.stubEnv('CURATOR_SEED', 'last') && simulate({}, () => undefined)],
  ['size', () => simulate({}, (world) => world.ensemble(0))],
  ['size', () => simulate({}, (world) => world.ensemble(1).then(() => world.ensemble(1)))],
  ['name', () => simulate({}, (world) => ['a', 'a'].map((name) => world.process(name, () => undefined)))],
  ['name', () => simulate({}, (world) => world.always(() => true))],
  ['main', () => simulate({}, (world) => world.process('a', Promise.resolve()))],
  ['env', () => simulate({}, (world) => world.process('a', () => undefined, { env: { PORT: 80 } }))],
  ['methods', () => simulate({}, (world) => world.service('db', { rows: [] }))],
  ['forMs', () => simulate({}, (world) => world.faults({}))],
  ['kinds', () => simulate({}, (world) => world.faults({ forMs: 1, kinds: ['crash'] }))],
  ['ms', () => simulate({}, (world) => world.process('a', () => undefined).freeze())],
])('a wrong %s gets an error that names it', async (argument, call) => {
  const error = await call().catch((thrown) => thrown.cause ?? thrown);
  expect(error).toMatchObject({ code: 'INVALID_ARGUMENT', argument });
});
