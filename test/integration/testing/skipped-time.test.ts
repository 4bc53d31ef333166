/** A testing clock leaves out the pings of idle time, and nothing else. */
// @module-tag long
import { once } from 'node:events';
import { type AddressInfo, createConnection, createServer } from 'node:net';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { type TestTime, testTimeOf } from 'zookeeper-protocol-ts/internal';
import { InterProcessMutex, JobQueue, schedule } from 'zookeeper-recipes-ts';
import { TestingClock, TestingCluster, TestingServer } from 'zookeeper-server-ts/testing';
import { DAY, IDLE_RECIPES } from './idle-recipes.fixture.ts';

const [MINUTE, HOUR] = [60_000, 3_600_000];
const START = Date.UTC(2031, 0, 1);
const WAIT = { waitForHandlers: true, handlerTimeoutMs: 60_000 };

/** Counts the timers that are started from now on. It fails at once beyond `max`: a day of pings would take minutes. */
function limitTimers(clock: TestingClock, max: number): Promise<never> {
  const time = testTimeOf(clock) as TestTime & Pick<TestingClock, 'after'>;
  let count = 0;
  return new Promise((_resolve, reject) => {
    for (const name of ['after', 'afterAlive', 'afterOwn'] as const) {
      const start = time[name].bind(time);
      time[name] = (ms: number, run: () => void, dueMs = ms) => {
        if (++count > max) reject(new Error(`more than ${max} timers`));
        return start(ms, run, dueMs);
      };
    }
  });
}

function statesOf(client: CuratorFramework): string[] {
  const states: string[] = [];
  client.on('state', (state) => void states.push(state));
  return states;
}

describe('fourteen idle days', () => {
  it.each(Object.entries(IDLE_RECIPES))('take few timers with %s', async (_name, start) => {
    const clock = new TestingClock({ now: START });
    await using server = await TestingServer.start({ clock });
    await using first = await connect(server.connectString, { clock });
    await using second = await connect(server.connectString, { clock });
    const signals: AbortSignal[] = [];
    await start(first, 'first', signals);
    await start(second, 'second', signals);
    const states = [statesOf(first), statesOf(second)];
    await Promise.race([limitTimers(clock, 300), clock.advance(14 * DAY)]);
    expect(signals.filter(({ aborted }) => aborted)).toEqual([]);
    expect(states).toEqual([[], []]);
  });

  const shapes = {
    'a short session': async (clock) => [await TestingServer.start({ clock }), { sessionTimeoutMs: 2000 }],
    'a long session': async (clock) => [await TestingServer.start({ clock }), { sessionTimeoutMs: 60_000 }],
    'local sessions': async (clock) => [
      await TestingServer.start({ clock, localSessionsEnabled: true, localSessionsUpgradingEnabled: true }),
      {},
    ],
    TLS: async (clock) => {
      const server = await TestingServer.start({ clock, tls: true });
      return [server, { tls: server.certificateAuthority.issue({ subject: 'CN=app' }) }];
    },
    'a cluster': async (clock) => [await TestingCluster.start(3, { clock, observers: 1 }), {}],
  };
  it.each(Object.entries(shapes))('run each nightly tick at its time with %s', async (_name, start) => {
    const clock = new TestingClock({ now: START });
    const [started, options] = await start(clock);
    await using server = started;
    await using client = await connect(server.connectString, { ...options, clock });
    const held = await new InterProcessMutex(client, '/lock').acquire();
    const times: number[] = [];
    schedule(client, '/nightly', { cron: '0 3 * * *', timeZone: 'UTC' }, () => void times.push(clock.wallTime()));
    await Promise.race([limitTimers(clock, 1500), clock.advance(14 * DAY)]);
    expect(times).toEqual(Array.from({ length: 14 }, (_, day) => START + day * DAY + 3 * HOUR));
    expect(held.isHeld()).toBe(true);
    expect(client.leaseEnd - clock.now()).toBeGreaterThan(0);
    expect(client.leaseEnd - clock.now()).toBeLessThanOrEqual(client.zookeeper.sessionTimeoutMs);
    await held.release();
  });
});

describe('what is due within a skip', () => {
  it('happens at its time and in order', async () => {
    const clock = new TestingClock({ now: START });
    await using server = await TestingServer.start({ clock, extendedTypesEnabled: true });
    await using client = await connect(server.connectString, { clock });
    client.on('error', () => 'the first attempt fails');
    const events: string[] = [];
    const note = (what: string) =>
      void events.push(`${Math.floor((clock.wallTime() - START) / (2 * MINUTE)) / 30} ${what}`);
    const noteDeletion = (path: string) => client.checkExists(path, { watcher: () => note(`${path} is gone`) });

    const queue = new JobQueue<string>(client, '/jobs', { keepDone: { ageMs: 10 * HOUR } });
    queue.work(
      (job) => {
        note(`${job.data}, attempt ${job.attempt}`);
        if (job.data === 'flaky' && job.attempt === 1) throw new Error('not yet');
      },
      { attempts: 2, retryPauseMs: [3 * HOUR], jitter: 0 },
    );
    await queue.add('flaky', { id: 'flaky', delayMs: HOUR });
    await queue.setSchedule('daily', { cron: '0 9 * * *', timeZone: 'UTC' }, 'stored');
    await client.create('/ttl', { mode: 'PERSISTENT_WITH_TTL', ttlMs: 5 * HOUR });
    await client.create('/box', { mode: 'CONTAINER' });
    await client.create('/box/last');
    await Promise.all(['/ttl', '/box'].map(noteDeletion));
    clock.after(6 * HOUR, () => void client.delete('/box/last'));
    await new InterProcessMutex(client, '/lock').acquire();
    new InterProcessMutex(client, '/lock').acquire({ timeoutMs: 2 * HOUR }).catch(({ code }) => note(code));
    for (const ms of [14 * HOUR - MINUTE, 14 * HOUR + MINUTE])
      clock.after(ms, async () => note(`flaky is ${(await queue.getJob('flaky'))?.state ?? 'removed'}`));

    await clock.advance(34 * HOUR, WAIT);
    expect(events).toEqual([
      '1 flaky, attempt 1',
      '2 ACQUIRE_TIMEOUT',
      '4 flaky, attempt 2',
      '5 /ttl is gone',
      '6 /box is gone',
      '9 stored, attempt 1',
      `${419 / 30} flaky is done`,
      '14 flaky is removed',
      '33 stored, attempt 1',
    ]);
  });

  it('includes what a poll finds after the test has changed a znode', async () => {
    const clock = new TestingClock({ now: START });
    await using server = await TestingServer.start({ clock });
    await using client = await connect(server.connectString, { clock });
    const errors: number[] = [];
    client.on('error', () => void errors.push(clock.wallTime() - START));
    schedule(client, '/yearly', { cron: '0 0 1 12 *' }, () => undefined);
    await clock.advance(HOUR);
    await client.setData('/yearly-last-run', '2040-01-01T00:00:00.000Z');
    await clock.advance(DAY);
    expect(errors[0]).toBeLessThan(HOUR + 2 * MINUTE);
  });

  it('is not overtaken while a handler does a moment of real work', async () => {
    const clock = new TestingClock({ now: START });
    await using server = await TestingServer.start({ clock });
    await using client = await connect(server.connectString, { clock });
    let runs = 0;
    schedule(client, '/nightly', { cron: '0 3 * * *', timeZone: 'UTC' }, async () => {
      for (let turn = 0; turn < 200; turn++) await new Promise(setImmediate);
      runs++;
    });
    await clock.advance(3 * DAY);
    expect(runs).toBe(3);
  });

  it("refills the tokens of a server's throttle", async () => {
    const clock = new TestingClock();
    const connectionThrottle = { ...THROTTLE, tokens: 1, fillCount: 1, fillTimeMs: HOUR };
    await using server = await TestingServer.start({ clock, connectionThrottle });
    await using _first = await connect(server.connectString, { clock });
    await clock.advance(2 * HOUR);
    await using second = await connect(server.connectString, { clock });
    expect(second.connected).toBe(true);
  });
});

const THROTTLE = { freezeTimeMs: -1, dropIncrease: 0, dropDecrease: 0, decreaseRatio: 0, weights: undefined };

describe('an outage within an advance', () => {
  const single = (clock) => TestingServer.start({ clock });
  const cluster = (clock) => TestingCluster.start(3, { clock });
  it.each([
    ['a paused server', single, (server) => server.pause()],
    ['a stopped server', single, (server) => server.stop()],
    ['an expired session', single, (server, client) => server.expireSession(client.sessionId)],
    ['a cluster that is cut apart', cluster, (servers) => servers.partition([1], [2], [3])],
    ['a cluster without a quorum', cluster, (servers) => Promise.all([servers.kill(1), servers.kill(2)])],
  ])('ends a lock in time: %s', async (_name, start, strike) => {
    const clock = new TestingClock();
    const server = await start(clock);
    const client = await connect(server.connectString, { clock, sessionTimeoutMs: 4000 });
    onTestFinished(() => server.close().then(() => client.close()));
    const { signal } = await new InterProcessMutex(client, '/lock').acquire();
    const struckAt = clock.now() + DAY;
    let lostAt = Number.NaN;
    signal.addEventListener('abort', () => (lostAt = clock.now()));
    clock.after(DAY, () => void strike(server, client));
    await clock.advance(DAY + 10_000);
    expect(lostAt - struckAt).toBeGreaterThanOrEqual(0);
    expect(lostAt - struckAt).toBeLessThanOrEqual(4100);
  });

  it('ends the session behind a proxy that has gone silent', async () => {
    const clock = new TestingClock();
    await using server = await TestingServer.start({ clock });
    let isSilent = false;
    const proxy = createServer((near) => {
      const far = createConnection(server.port, '127.0.0.1');
      for (const [from, to] of [
        [near, far],
        [far, near],
      ]) {
        from.on('data', (bytes) => isSilent || to.write(bytes)).on('error', () => 'the other side has hung up');
        onTestFinished(() => void from.destroy());
      }
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void proxy.close());
    const { port } = proxy.address() as AddressInfo;
    await using client = await connect(`127.0.0.1:${port}`, { clock, sessionTimeoutMs: 4000 });
    const states = statesOf(client);
    clock.after(DAY, () => (isSilent = true));
    await clock.advance(DAY + 10_000);
    expect(states).toEqual(['SUSPENDED', 'LOST']);
    expect(server.sessions).toEqual([]);
  });

  it('keeps the session if only the connection is dropped, and the skipping goes on', async () => {
    const clock = new TestingClock();
    await using server = await TestingServer.start({ clock });
    await using client = await connect(server.connectString, { clock });
    const states = statesOf(client);
    clock.after(DAY, () => server.dropConnections());
    await Promise.race([limitTimers(clock, 300), clock.advance(14 * DAY)]);
    expect(states).toEqual(['SUSPENDED', 'RECONNECTED']);
  });

  it('elects another leader of a cluster, and the skipping goes on', async () => {
    const clock = new TestingClock();
    await using servers = await TestingCluster.start(3, { clock });
    await using client = await connect(servers.connectString, { clock });
    const { sessionId } = client;
    const old = servers.leader;
    clock.after(DAY, () => void servers.kill(old));
    await Promise.race([limitTimers(clock, 3000), clock.advance(14 * DAY)]);
    expect(servers.leader).not.toBe(old);
    expect([client.connected, client.sessionId]).toEqual([true, sessionId]);
  });
});

describe('the start date', () => {
  it.each([new Date('1970-01-01T00:00Z'), new Date('1999-12-31T23:00Z'), Date.UTC(4999, 0, 1)])(
    'is that of znodes, jobs and ticks, also with TLS: %s',
    async (now) => {
      const clock = new TestingClock({ now });
      await using server = await TestingServer.start({ clock, tls: true });
      const tls = server.certificateAuthority.issue({ subject: 'CN=app' });
      await using client = await connect(server.connectString, { clock, tls });
      const hoursOf = (time: number | Date) => Math.floor((Number(time) - Number(now)) / HOUR);
      const hours: number[] = [];
      const queue = new JobQueue(client, '/jobs');
      queue.work(() => void hours.push(hoursOf(clock.wallTime())));
      await queue.add(1, { delayMs: HOUR });
      schedule(client, '/s', { cron: '30 * * * *', timeZone: 'UTC' }, (_leadership, tick) => hours.push(hoursOf(tick)));
      await clock.advance(2 * HOUR, WAIT);
      expect(hours).toEqual([0, 1, 1]);
      expect(hoursOf((await client.checkExists('/jobs'))?.ctime ?? Number.NaN)).toBe(0);
    },
  );

  it('may come from fake timers', () => {
    vi.useFakeTimers({ now: 5 * DAY });
    onTestFinished(() => void vi.useRealTimers());
    expect(Math.floor(new TestingClock({ now: new Date() }).wallTime() / DAY)).toBe(5);
  });

  it.each([['2030-01-01'], [new Date('never')], [Number.NaN], [-1], [1e15], [null], [5n]])('is not %s', (now) => {
    expect(() => new TestingClock({ now })).toThrow(/is not a date from 1970 to 4999. Pass a Date/);
  });

  it.each([[new Date()], [5]])('is not the argument itself: %s', (date) => {
    expect(() => new TestingClock(date)).toThrow('{ now: date }');
  });
});
