/** `lead` with priorities, and `stepDown`. Each candidate has a process of its own, and the default session of 40 s. */
import { describe, expect, it } from 'vitest';
import { CuratorFramework, type FrameworkOptions, READ_ACL } from 'zookeeper-client-ts';
import { LeaderLatch, LeaderSelector, lead, type Ownership } from 'zookeeper-recipes-ts';
import { watchLeader } from 'zookeeper-recipes-ts/rx';
import { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const PATH = '/leader';
const MINUTE = 60_000;
const untilEnded = (held: Ownership) => new Promise((resolve) => held.onEnd(resolve));

const UNYIELDING: [string, (client: CuratorFramework) => LeaderLatch | LeaderSelector][] = [
  ['a latch', (client) => new LeaderLatch(client, PATH).start()],
  [
    'a selector',
    (client) => new LeaderSelector(client, PATH, { takeLeadership: (_, held) => untilEnded(held) }).start(),
  ],
];

async function setUp() {
  const run = new ClientWorld({ retry: { nextDelayMs: () => 100 }, zooCfg: ['maxSessionTimeout=40000'] });
  await run.runFor(10);
  const { world } = run;
  /** Who has begun to lead, in order. */
  const leaders: string[] = [];
  const errors: unknown[] = [];
  let processes = 0;
  const start = async <T>(program: (client: CuratorFramework) => T, options: FrameworkOptions = {}) => {
    const process = world.spawn(`p${++processes}`, { usesPromises: true });
    const builder = CuratorFramework.builder(options).connectString('s1:2181').ensembleTracker(false);
    const client = builder.ports(process.clientPorts).build();
    client.on('error', (error) => errors.push(error));
    const { recipe } = await world.perform(process, () => ({ recipe: program(client.start()) }));
    await run.runFor(50);
    const perform = <R>(code: () => R | PromiseLike<R>) => world.perform(process, code);
    return { client, recipe, perform, kill: () => world.kill(process) };
  };
  const join = (id: string, priority?: number, work?: (held: Ownership) => unknown, options?: FrameworkOptions) => {
    const noted = (held: Ownership) => leaders.push(id) && work?.(held);
    return start((client) => lead(client, PATH, noted, { id, priority }), options);
  };
  const minutes = async (count: number) => {
    for (let minute = 0; minute < count; minute++) await run.runFor(MINUTE);
  };
  return { run, minutes, leaders, errors, start, join };
}

describe('lead with a priority', () => {
  it('takes over after 10 s from candidates without the option, in one handover', async () => {
    const { run, minutes, leaders, errors, join } = await setUp();
    const a = await join('a');
    await join('b');
    await join('c');
    await join('preferred', 1);
    await run.runFor(9_000);
    expect(leaders).toEqual(['a']);
    await run.runFor(1_500);
    expect(leaders).toEqual(['a', 'preferred']);
    await minutes(10);
    expect([leaders, errors]).toEqual([['a', 'preferred'], []]);
    const ids = (await a.perform(() => a.recipe.getParticipants())).map(({ id }) => id);
    expect([ids[0], ids.toSorted()]).toEqual(['preferred', ['a', 'b', 'c', 'preferred']]);
  });

  it.each([[[0, 1, 2, 3]], [[0, 3, 2, 1]], [[1, 0, 2, 0, 2 ** 48 - 1]], [[0, 2, 1, 0, 3, 3]], [[2, 1, 2, 3]]])(
    'hands over once, to the first of the best, among %j',
    async (priorities) => {
      const { minutes, leaders, join } = await setUp();
      for (const [index, priority] of priorities.entries()) await join(String(index), priority);
      await minutes(5);
      expect(leaders).toEqual(['0', String(priorities.indexOf(Math.max(...priorities)))]);
    },
  );

  it('lets no equal or worse candidate displace the leader', async () => {
    const { minutes, leaders, join } = await setUp();
    for (const [index, priority] of [2, 2, 1, 0].entries()) await join(String(index), priority);
    await minutes(10);
    expect(leaders).toEqual(['0']);
  });

  it('passes from a leader that leaves to the best of the others', async () => {
    const { run, leaders, join } = await setUp();
    const a = await join('a', 1);
    await join('b');
    await join('c', 1);
    await run.runFor(61_000);
    await a.perform(() => a.recipe.close());
    await run.runFor(100);
    expect(leaders).toEqual(['a', 'c']);
  });

  it('asks as soon as an equal in front is gone', async () => {
    const { run, leaders, join } = await setUp();
    const a = await join('a', 1);
    await join('b');
    await join('c', 1);
    await run.runFor(30_000);
    await a.perform(() => a.recipe.close());
    await run.runFor(100);
    expect(leaders.at(-1)).toBe('c');
  });

  it('follows a series of newer versions without a delay, if each has proved itself', async () => {
    const { run, minutes, leaders, join } = await setUp();
    for (let version = 0; version < 5; version++) {
      await join(`v${version}`, version);
      await run.runFor(11_000);
      expect(leaders.at(-1)).toBe(`v${version}`);
      await minutes(15);
    }
    expect(leaders).toEqual(['v0', 'v1', 'v2', 'v3', 'v4']);
  });

  it('waits for the work of the former leader', async () => {
    const { run, leaders, join } = await setUp();
    const work = Promise.withResolvers<void>();
    const a = await join('a', 0, () => work.promise);
    await join('b', 1);
    await run.runFor(20_000);
    expect([a.recipe.hasLeadership, leaders]).toEqual([false, ['a']]);
    await a.perform(() => work.resolve());
    await run.runFor(100);
    expect(leaders).toEqual(['a', 'b']);
  });

  it('keeps the id of a leader that compresses, and a watcher sees each leader once', async () => {
    const { run, start, join } = await setUp();
    const flip = (_path: string, data: Uint8Array) => data.map((byte) => ~byte);
    const options = { enableCompression: true, compressionProvider: { compress: flip, decompress: flip } };
    const seen: unknown[] = [];
    const a = await join('a', 0, () => new Promise(() => undefined), options);
    await start((client) => watchLeader(client, PATH).subscribe((leader) => seen.push(leader?.id)), options);
    await join('b', 1);
    await run.runFor(20_000);
    expect([a.recipe.hasLeadership, seen]).toEqual([false, ['a']]);
  });

  it.each(UNYIELDING)('waits in silence behind %s, and is the next to lead', async (_, program) => {
    const { run, minutes, leaders, start, join } = await setUp();
    const first = await start<LeaderLatch | LeaderSelector>(program);
    await join('a');
    await join('b', 1);
    await run.runFor(11_000);
    const { lastZxid } = run.server.database;
    await minutes(10);
    expect([first.recipe.hasLeadership, run.server.database.lastZxid]).toEqual([true, lastZxid]);
    await first.perform(() => first.recipe.close());
    await run.runFor(100);
    expect(leaders).toEqual(['b']);
  });

  it.each(UNYIELDING)('leads on while %s stands before the better one, even if asked', async (_, program) => {
    const { run, minutes, leaders, start, join } = await setUp();
    const a = await join('a', 1);
    const [own] = run.childrenAt(PATH);
    const between = await start(program);
    await join('b', 2);
    await minutes(5);
    await a.perform(() => a.client.setData(`${PATH}/${own}`, 'a'));
    await minutes(5);
    expect([a.recipe.hasLeadership, leaders]).toEqual([true, ['a']]);
    await between.perform(() => between.recipe.close());
    await run.runFor(100);
    expect(leaders).toEqual(['a', 'b']);
  });

  it('leads on when somebody else writes to its znode', async () => {
    const { run, minutes, leaders, join } = await setUp();
    const a = await join('a');
    await join('b');
    await a.perform(async () => {
      for (const name of run.childrenAt(PATH)) await a.client.setData(`${PATH}/${name}`, 'other');
    });
    await minutes(1);
    expect([a.recipe.hasLeadership, leaders]).toEqual([true, ['a']]);
  });

  it("reports once that it may not write to the leader's znode", async () => {
    const { run, minutes, leaders, errors, join } = await setUp();
    const a = await join('a');
    await a.perform(() => a.client.setACL(`${PATH}/${run.childrenAt(PATH)[0]}`, READ_ACL));
    await join('b', 1);
    await minutes(10);
    expect([leaders, errors]).toMatchObject([['a'], [{ code: 'NO_AUTH' }]]);
  });

  it('leaves no timer when it closes while it waits', async () => {
    const run = await connected();
    await run.performElsewhere(() => void lead(run.other, PATH, untilEnded));
    await run.runFor(50);
    const before = run.timers;
    const waiter = lead(run.client, PATH, untilEnded, { priority: 1 });
    await run.runFor(50);
    await run.perform(() => waiter.close());
    expect(run.timers).toBe(before);
  });

  it.each([
    ...[-1, 1.5, Number.NaN, 2 ** 48, '1', null].map((priority) => ({ priority })),
    { priority: 1, plainName: 'lock-' },
  ])('refuses %j', async (options) => {
    const { client } = await connected();
    expect(() => lead(client, PATH, untilEnded, options as object)).toThrow(
      expect.objectContaining({ argument: 'priority' }),
    );
  });
});

describe('a better candidate in a crash loop', () => {
  it('whose work throws gets a turn ever more rarely, and leads once it is mended', async () => {
    const { minutes, leaders, join } = await setUp();
    let isBroken = true;
    await join('a');
    const b = await join('b', 1, () => isBroken && Promise.reject(new Error('broken')));
    await minutes(20);
    // After 10 s, and then after 1, 2, 4 and 8 more minutes.
    expect(leaders.join('')).toBe(`a${'ba'.repeat(5)}`);
    isBroken = false;
    await minutes(16);
    expect(b.recipe.hasLeadership).toBe(true);
  });

  it.each([
    ['is killed every 5 s', { instances: 1, lifeMs: 5_000, share: 1 }],
    ['is killed every 15 s', { instances: 1, lifeMs: 15_000, share: 0.9 }],
    ['is killed every 70 s', { instances: 1, lifeMs: 70_000, share: 0.7 }],
    ['is killed whenever it leads', { instances: 1, lifeMs: Number.POSITIVE_INFINITY, share: 0.8 }],
    [
      'has three instances that are killed whenever they lead',
      { instances: 3, lifeMs: Number.POSITIVE_INFINITY, share: 0.6 },
    ],
  ])(
    'that %s leaves most of half an hour to the others',
    { tags: ['long'] },
    async (_, { instances, lifeMs, share }) => {
      const { run, join } = await setUp();
      const { world } = run;
      const others = [await join('a'), await join('b')];
      const restart = async () => ({ ...(await join('crashing', 1)), diesAt: world.nowMs + lifeMs });
      const crashing: Awaited<ReturnType<typeof restart>>[] = [];
      while (crashing.length < instances) crashing.push(await restart());
      const isLed: boolean[] = [];
      while (world.nowMs < 30 * MINUTE) {
        await run.runFor(1_000);
        for (const [index, { recipe, diesAt, kill }] of crashing.entries()) {
          if (!recipe.hasLeadership && world.nowMs < diesAt) continue;
          kill();
          crashing[index] = await restart();
        }
        isLed.push(others.some(({ recipe }) => recipe.hasLeadership));
      }
      expect(isLed.filter(Boolean).length / isLed.length).toBeGreaterThanOrEqual(share);
    },
  );

  it.each([
    ['3 instances', { instances: 3, rises: false }],
    ['20 instances', { instances: 20, rises: false }],
    ['a higher priority at each start', { instances: 1, rises: true }],
  ])(
    'with %s blocks the line for one session each, and the others lead ever longer',
    { tags: ['long'] },
    async (_, { instances, rises }) => {
      const { run, join } = await setUp();
      const others = [await join('a'), await join('b')];
      let starts = 0;
      const restart = () => join('crashing', rises ? ++starts : 1);
      const crashing: Awaited<ReturnType<typeof restart>>[] = [];
      while (crashing.length < instances) crashing.push(await restart());
      /** In ms, with and without a leader by turns. */
      const spans: number[] = [];
      for (let since = run.world.nowMs; spans.length < 7 && run.world.nowMs < 90 * MINUTE;) {
        await run.runFor(1_000);
        for (const [index, { recipe, kill }] of crashing.entries()) {
          if (!recipe.hasLeadership) continue;
          kill();
          crashing[index] = await restart();
        }
        if (others.some(({ recipe }) => recipe.hasLeadership) === (spans.length % 2 === 0)) continue;
        spans.push(run.world.nowMs - since);
        since = run.world.nowMs;
      }
      const [, gap1, led1, gap2, led2, gap3, led3] = spans;
      // A session ends at the server's next tick, and we look once a second.
      expect(Math.max(gap1, gap2, gap3)).toBeLessThanOrEqual(instances * 42_000 + 2_000);
      expect(Math.min(led1, led2 / 2, led3 / 4)).toBeGreaterThan(MINUTE - 2_000);
    },
  );
});

describe('stepDown', () => {
  it('hands over when the work has returned, and stays a candidate', async () => {
    const { run, leaders, join } = await setUp();
    const cleanUp = Promise.withResolvers<void>();
    const a = await join('a', 0, (held) => untilEnded(held).then(() => cleanUp.promise));
    const b = await join('b');
    let isDone = false;
    await a.perform(() => void a.recipe.stepDown().then(() => (isDone = true)));
    await run.runFor(1_000);
    expect([a.recipe.hasLeadership, isDone, leaders]).toEqual([false, false, ['a']]);
    await a.perform(() => cleanUp.resolve());
    await run.runFor(1_000);
    expect([isDone, leaders]).toEqual([true, ['a', 'b']]);
    await b.perform(() => b.recipe.stepDown());
    await run.runFor(100);
    expect(leaders).toEqual(['a', 'b', 'a']);
  });

  it('does nothing in a candidate that waits, or is closed', async () => {
    const { run, join } = await setUp();
    await join('a');
    const b = await join('b');
    const line = run.childrenAt(PATH);
    await b.perform(() => b.recipe.stepDown());
    expect(run.childrenAt(PATH)).toEqual(line);
    await b.perform(() => b.recipe.close().then(() => b.recipe.stepDown()));
  });

  it('does not wait for itself inside the work', async () => {
    const { run, leaders, start, join } = await setUp();
    await start((client) => {
      const handle = lead(client, PATH, async () => {
        await new Promise<void>((resolve) => client.clock.after(500, resolve));
        await handle.stepDown();
      });
    });
    await join('b');
    await run.runFor(600);
    expect(leaders).toEqual(['b']);
  });

  it('of the best candidate lets another lead for 10 s', async () => {
    const { run, leaders, join } = await setUp();
    const a = await join('a', 1);
    await join('b');
    await run.runFor(1_000);
    await a.perform(() => a.recipe.stepDown());
    await run.runFor(9_000);
    expect(leaders).toEqual(['a', 'b']);
    await run.runFor(2_000);
    expect(leaders).toEqual(['a', 'b', 'a']);
  });
});
