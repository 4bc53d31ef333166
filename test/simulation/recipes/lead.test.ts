import { describe, expect, it } from 'vitest';
import { LeaderLatch, LeaderSelector, lead } from 'zookeeper-recipes-ts';
import { leadership$ } from 'zookeeper-recipes-ts/rx';
import { connected } from '../../support/recipes/clients.fixture.ts';

const PATH = '/leader';
const untilSignal = ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve));

async function setUp() {
  const lines: string[] = [];
  const log = (line) => void lines.push(line);
  const run = await connected({ logger: { debug() {}, info: log, warn: log, error: log } });
  const { clock } = run.other;
  const sleep = (ms) => new Promise<void>((resolve) => clock.after(ms, resolve));
  const seconds = async (call) => {
    const from = clock.now();
    await run.perform(call);
    return Math.round((clock.now() - from) / 1000);
  };
  /** Joins behind those that are there. */
  const join = async (client, work, options?) => {
    const leader = lead(client, PATH, work, options);
    await run.runFor(50);
    return leader;
  };
  return { run, lines, clock, sleep, seconds, join };
}

describe('lead', () => {
  it('leads on when its work returns, and says who leads', async () => {
    const { run, join } = await setUp();
    const tokens: bigint[] = [];
    const a = await join(run.client, ({ token }) => tokens.push(token), { id: 'a' });
    const b = await join(run.other, ({ token }) => tokens.push(token), { id: 'b' });
    await run.runFor(60_000);
    const status = { path: PATH, state: 'STARTED', isConnected: true };
    expect(a.status).toEqual({ ...status, id: 'a', isLeading: true, token: tokens.join(), since: expect.any(String) });
    expect(b.status).toEqual({ ...status, id: 'b', isLeading: false });
    expect(await run.performElsewhere(() => b.getLeader())).toEqual({ id: 'a', isLeader: true });
  });

  it('reports what its work throws, fires its signal, hands over, and joins again', async () => {
    const { run, join, sleep, lines } = await setUp();
    let signal: AbortSignal | undefined;
    const a = await join(run.client, async (leadership) => {
      signal = leadership.signal;
      await sleep(500);
      throw new Error('no database');
    });
    const b = await join(run.other, untilSignal);
    await run.runFor(1_000);
    expect([signal?.aborted, a.hasLeadership, b.hasLeadership]).toEqual([true, false, true]);
    expect(run.childrenAt(PATH)).toHaveLength(2);
    expect(lines).toContainEqual(expect.stringMatching(/lead \/leader, attempt 1: the work threw.*no database/s));
  });

  it.each([
    ['its work', (client, work) => lead(client, PATH, work)],
    [
      'a LeaderSelector',
      (client, takeLeadership) => new LeaderSelector(client, PATH, { takeLeadership }).autoRequeue().start(),
    ],
    ['a lone latch', (client, work) => new LeaderLatch(client, PATH).start().on('leader', work)],
  ])('%s pauses longer after each throw, and begins anew after a leadership of a minute', async (_, start) => {
    const { run, clock, sleep } = await setUp();
    const pauses: number[] = [];
    let thrownAt = clock.now();
    start(run.client, async () => {
      pauses.push(Math.floor((clock.now() - thrownAt) / 100) * 100);
      if (pauses.length === 4) await sleep(60_000);
      thrownAt = clock.now();
      throw new Error('again');
    });
    await run.runUntil(() => pauses.length === 6, 70_000);
    expect(pauses).toEqual([0, 100, 200, 400, 100, 200]);
  });

  it.each([
    [0, [0, 100, 200, 400]],
    [500, [0, 0, 0, 0]],
  ])('follows a release after %i ms with the pauses %j', async (turnMs, expected) => {
    const { run, join, clock, sleep } = await setUp();
    const pauses: number[] = [];
    let releasedAt = clock.now();
    await join(run.client, async (leadership) => {
      pauses.push(Math.floor((clock.now() - releasedAt) / 100) * 100);
      if (pauses.length === 4) return;
      await sleep(turnMs);
      await leadership.release();
      releasedAt = clock.now();
    });
    await run.runFor(10_000);
    expect(pauses).toEqual(expected);
  });

  it("keeps the pause after errors growing between the quick releases of Nest's leader", async () => {
    const { run, clock } = await setUp();
    const starts: number[] = [];
    const work = (leadership) =>
      starts.push(clock.now()) % 2 ? Promise.reject(new Error('no')) : leadership.release();
    lead(run.client, '/leader', work, { [Symbol.for('curator-ts.fixed-pause')]: true }).on('error', () => undefined);
    await run.runFor(10_000);
    const pauses = starts.slice(1, 7).map((at, index) => Math.floor((at - starts[index]) / 100) * 100);
    expect(pauses).toEqual([100, 100, 200, 100, 400, 100]);
  });

  it('lets nobody work beside work that outlasts its signal, and names that work', async () => {
    const { run, join, sleep, lines } = await setUp();
    await join(run.client, () => sleep(60_000));
    const next = await join(run.other, untilSignal);
    run.wire.breakAll();
    await run.runFor(59_000);
    expect(next.hasLeadership).toBe(false);
    expect(lines).toContainEqual(expect.stringContaining('lead /leader: the work must return'));
    await run.runFor(2_000);
    expect(next.hasLeadership).toBe(true);
  });

  it("leads again after an outage, and does not report its signal's reason", async () => {
    const { run, join } = await setUp();
    const seen: unknown[] = [];
    const leader = await join(run.client, async (leadership) => {
      seen.push('leads');
      await untilSignal(leadership);
      leadership.signal.throwIfAborted();
    });
    leader.on('error', (error) => seen.push(error));
    run.wire.breakAll();
    await run.runFor(2_000);
    expect([seen, leader.hasLeadership]).toEqual([['leads', 'leads'], true]);
  });

  it.each([
    ['close', (leader) => leader.close()],
    ['await using', (leader) => leader[Symbol.asyncDispose]()],
    ['a drain', (_, client) => client.drain()],
    ['a drain with a deadline', (_, client) => client.drain({ timeoutMs: 30_000 })],
  ])('fires its signal at once at %s, and hands over when the work has returned', async (_, stop) => {
    const { run, join, sleep, seconds } = await setUp();
    const steps: string[] = [];
    const leader = await join(run.client, async (leadership) => {
      await untilSignal(leadership).then(() => sleep(2_000));
      steps.push('a returns');
    });
    await join(run.other, () => steps.push('b leads'));
    const follower = await join(run.client, () => steps.push('c leads'));
    expect(await seconds(() => Promise.all([stop(leader, run.client), stop(follower, run.client)]))).toBe(2);
    await run.runFor(100);
    expect([steps, leader.state, follower.state]).toEqual([['a returns', 'b leads'], 'CLOSED', 'CLOSED']);
    expect(run.childrenAt(PATH)).toHaveLength(1);
  });

  it('ends the wait of a close whose work lasts, and names the mistake', async () => {
    const { run, join, sleep, seconds, lines } = await setUp();
    const leader = await join(run.client, () => sleep(10_000));
    expect(await seconds(() => leader.close())).toBe(4);
    expect(run.childrenAt(PATH)).toHaveLength(1);
    expect(lines).toContainEqual(expect.stringContaining('close() waits no longer for the work'));
  });

  it.each([
    ['its timeoutMs', (leader) => leader.close({ timeoutMs: 20_000 })],
    ['the deadline of a drain', (leader, client) => client.drain({ timeoutMs: 20_000 }) && leader.close()],
  ])('waits for a long clean-up within %s', async (_, close) => {
    const { run, join, sleep, seconds } = await setUp();
    const leader = await join(run.client, (leadership) => untilSignal(leadership).then(() => sleep(10_000)));
    expect(await seconds(() => close(leader, run.client))).toBe(10);
  });

  it('names a wrong argument', async () => {
    const { client } = await connected();
    expect(() => lead(client, PATH, { id: 'a' }, untilSignal)).toThrow('write lead(client, path, work, options)');
    expect(() => lead(client, PATH, untilSignal, { id: 7 })).toThrow('a text is needed');
    expect(() => leadership$(client)).toThrow('the result of lead(), a LeaderLatch or a LeaderSelector');
  });
});

describe.each([
  ['lead', (client) => lead(client, PATH, untilSignal)],
  ['a latch', (client) => new LeaderLatch(client, PATH).start()],
  ['a silent latch', (client) => new LeaderLatch(client, PATH, { closeMode: 'SILENT' }).start()],
  [
    'a selector',
    (client) =>
      new LeaderSelector(client, PATH, { takeLeadership: (_, held) => untilSignal(held) }).autoRequeue().start(),
  ],
])('leadership$ of %s', (_, start) => {
  function record(leader) {
    const seen: unknown[] = [];
    leadership$(leader).subscribe({
      next: (held) => seen.push(held?.isHeld()),
      complete: () => seen.push('end'),
      error: ({ code }) => seen.push(code),
    });
    return seen;
  }

  it.each(['participant', 'client'])(
    'begins with the present, follows an outage, and ends with its %s',
    async (closed) => {
      const { run } = await setUp();
      const leader = start(run.client);
      const early = record(leader);
      await run.runFor(50);
      const late = record(leader);
      run.wire.breakAll();
      await run.runFor(2_000);
      await run.perform(() => (closed === 'client' ? run.client : leader).close());
      expect(late).toEqual([true, undefined, true, undefined, 'end']);
      expect([early, record(leader)]).toEqual([[undefined, ...late], ['RECIPE_STATE']]);
    },
  );

  it('emits no leadership that an earlier subscriber has ended', async () => {
    const { run } = await setUp();
    const leader = start(run.client);
    leadership$(leader).subscribe((held) => held && leader.close());
    const seen = record(leader);
    await run.runFor(100);
    expect([seen, run.childrenAt(PATH)]).toEqual([[undefined, 'end'], []]);
  });
});
