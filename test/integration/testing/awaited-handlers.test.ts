/** `advance` with `waitForHandlers`. */
// @module-tag long
import { readFile } from 'node:fs/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { CuratorFramework, connect, RetryForever } from 'zookeeper-client-ts';
import {
  DistributedDelayQueue,
  InterProcessMutex,
  JobQueue,
  LeaderSelector,
  lockManager,
  schedule,
  string,
} from 'zookeeper-recipes-ts';
import { TestingClock, TestingServer } from 'zookeeper-server-ts/testing';

const [HOUR, DAY] = [3_600_000, 86_400_000];
const START = Date.UTC(2031, 0, 1);
const WAIT = { waitForHandlers: true, handlerTimeoutMs: 20_000 };
const AT_THREE = { cron: '0 3 * * *', timeZone: 'UTC' };

const { setTimeout: realTimeout } = globalThis;
async function realWork(): Promise<void> {
  await readFile(new URL(import.meta.url));
  await new Promise((resolve) => realTimeout(resolve, 10));
}

async function setUp(options = {}) {
  const clock = new TestingClock({ now: START });
  const server = await TestingServer.start({ clock });
  const client = await connect(server.connectString, { ...options, clock });
  onTestFinished(() => client.close().then(() => server.close()));
  const sleep = (ms: number) => new Promise<void>((resolve) => client.clock.after(ms, resolve));
  return { clock, server, client, sleep, hour: () => Math.floor((clock.wallTime() - START) / HOUR) };
}

/** Each kind of handler. It runs `work` once, at three o'clock. */
const HANDLERS = {
  'the job a of /jobs': async (client, work) => {
    const queue = new JobQueue(client, '/jobs');
    queue.work(work);
    await queue.add(1, { id: 'a', delayMs: 3 * HOUR });
  },
  'the tick 2031-01-01T03:00:00.000Z of /nightly': (client, work) => void schedule(client, '/nightly', AT_THREE, work),
  'the consumer of /queue/': async (client, work) => {
    const queue = new DistributedDelayQueue(client, '/queue', { serializer: string });
    queue.onMessage(work);
    await queue.put('a', START + 3 * HOUR);
  },
  'the work of /queue': async (client, work) => {
    const queue = new DistributedDelayQueue(client, '/queue', { serializer: string });
    await queue.put('a', START + 3 * HOUR);
    const loop = async () => {
      for await (const message of queue.consume()) await work().then(() => message.ack());
    };
    loop().catch(() => 'the test has closed the client');
  },
  'the work of /jobs (a)': async (client, work) => {
    const queue = new JobQueue(client, '/jobs');
    await queue.add(1, { id: 'a', delayMs: 3 * HOUR });
    const loop = async () => {
      for await (const job of queue.consume()) await work().then(() => job.complete());
    };
    loop().catch(() => 'the test has closed the client');
  },
};

describe.each(Object.entries(HANDLERS))('%s', (name, start) => {
  it('does its real work while the time stands still, also inside a lock', async () => {
    const { clock, client } = await setUp();
    const tookMs: number[] = [];
    await start(client, async () => {
      const before = clock.now();
      await realWork();
      await lockManager(client, '/locks').request('a', { timeoutMs: 1000 }, realWork);
      await client.create('/packed', { data: Buffer.alloc(1_000_000), compressed: true });
      await realWork();
      tookMs.push(clock.now() - before);
    });
    await clock.advance(4 * HOUR, WAIT);
    expect(tookMs).toEqual([0]);
  });

  it('lets the time move while it waits for the clock, a lock or a delayed job', async () => {
    const { clock, client, sleep, hour } = await setUp();
    await new InterProcessMutex(client, '/taken').acquire();
    const others = new JobQueue(client, '/others');
    others.work(realWork);
    const hours: number[] = [];
    await start(client, async () => {
      for (const wait of [
        () => sleep(HOUR),
        () => expect(new InterProcessMutex(client, '/taken').acquire({ timeoutMs: HOUR })).rejects.toThrow(),
        async () => await (await others.add(1, { delayMs: HOUR })).result(),
      ]) {
        await wait();
        await realWork();
        hours.push(hour());
      }
    });
    await clock.advance(4.5 * HOUR, WAIT);
    expect(hours).toEqual([4]);
    await clock.advance(10 * HOUR, WAIT);
    expect(hours).toEqual([4, 5, 6]);
  });

  it('is named if it hangs, and the clock stays usable', async () => {
    const { clock, client, hour } = await setUp();
    await start(client, () => new Promise(() => undefined));
    await expect(clock.advance(DAY, { ...WAIT, handlerTimeoutMs: 20 })).rejects.toThrow(`clock.advance: ${name}`);
    expect(hour()).toBe(3);
    await client.close();
    await clock.advance(HOUR, WAIT);
    expect(hour()).toBe(4);
  });
});

describe('an advance that waits for handlers', () => {
  it.each([
    ['real', () => undefined],
    ['fake', () => void vi.useFakeTimers()],
  ])('runs the delayed job of each tick, and stores its result, with %s timers', async (_name, prepare) => {
    prepare();
    onTestFinished(() => void vi.useRealTimers());
    const { clock, server, hour } = await setUp();
    // Nothing of the service is awaited, not even its connection.
    await using client = CuratorFramework.builder()
      .connectString(`localhost:${server.port}`)
      .retryPolicy(new RetryForever(100))
      .clock(clock)
      .build();
    client.start();
    const queue = new JobQueue(client, '/jobs');
    queue.work(() => realWork().then(hour));
    schedule(client, '/nightly', AT_THREE, async () => {
      await realWork();
      await queue.add(1, { id: `of-${hour()}`, delayMs: HOUR });
    });
    await clock.advance(DAY + 5 * HOUR, WAIT);
    expect(await queue.getJob('of-27')).toMatchObject({ state: 'done', result: 28 });
  });

  it('empties a backlog without moving the time', async () => {
    const { clock, client } = await setUp();
    const queue = new JobQueue(client, '/jobs');
    await queue.addBulk(Array.from({ length: 150 }, (_, data) => ({ data })));
    let done = 0;
    queue.work(() => void done++);
    await clock.advance(0, WAIT);
    expect(done).toBe(150);
  });

  it('waits for one handler while another waits for the clock', async () => {
    const { clock, client, sleep, hour } = await setUp();
    const queue = new JobQueue(client, '/jobs');
    const ends: string[] = [];
    const work = async ({ data }) => {
      await (data === 'sleeps' ? sleep(HOUR) : realWork());
      ends.push(`${data} until ${hour()}`);
    };
    await queue.addBulk([{ data: 'works' }, { data: 'sleeps' }]);
    queue.work(work, { concurrency: 2 });
    await clock.advance(DAY, WAIT);
    expect(ends).toEqual(['works until 0', 'sleeps until 1']);
  });

  it("does not take another job's time limit for a wait", async () => {
    const { clock, client, sleep } = await setUp();
    const [looped, limited] = [new JobQueue(client, '/looped'), new JobQueue(client, '/limited')];
    let onOtherBegun = (): void => undefined;
    const otherHasBegun = new Promise<void>((resolve) => (onOtherBegun = resolve));
    let [begunAt, tookMs] = [0, Number.NaN];
    await looped.add(1);
    await limited.add(1);
    const { value: job } = await looped.consume()[Symbol.asyncIterator]().next();
    void otherHasBegun.then(realWork).then(() => {
      tookMs = clock.now() - begunAt;
      return job.complete();
    });
    const work = () => {
      begunAt = clock.now();
      onOtherBegun();
      return sleep(HOUR);
    };
    limited.work(work, { timeoutMs: 2 * HOUR });
    await clock.advance(DAY, WAIT);
    expect(tookMs).toBe(0);
  });

  it('does not wait for a leader, or for a job that has passed its time limit', async () => {
    const { clock, client, hour } = await setUp();
    client.on('error', () => 'the first attempt times out');
    const takeLeadership = (_client, { signal }) => new Promise((end) => signal.addEventListener('abort', end));
    new LeaderSelector(client, '/leader', { takeLeadership }).start();
    const queue = new JobQueue(client, '/jobs');
    const options = { timeoutMs: 1000, attempts: 2, retryPauseMs: [2 * HOUR], jitter: 0 };
    queue.work(({ attempt }) => (attempt === 1 ? new Promise(() => undefined) : hour()), options);
    await queue.add(1, { id: 'a' });
    await clock.advance(HOUR);
    await clock.advance(2 * HOUR, WAIT);
    expect(await queue.getJob('a')).toMatchObject({ state: 'done', result: 2 });
  });

  it("lets the time move while a handler's request needs it", async () => {
    const { clock, server, client } = await setUp();
    const tookMs: number[] = [];
    schedule(client, '/nightly', AT_THREE, async () => {
      const before = clock.now();
      server.next('create').delayAnswer(500);
      await client.create('/late');
      tookMs.push(clock.now() - before);
    });
    await clock.advance(DAY, WAIT);
    expect(tookMs).toEqual([500]);
  });

  it('waits for an outcome that is still being stored at the end, and says if it cannot be', async () => {
    const { clock, server, client } = await setUp();
    const queue = new JobQueue(client, '/jobs');
    let completed = 0;
    queue.work(({ data }) => void (data === 'late' ? server.next('write').delayAnswer(400) : server.pause()));
    const job = await queue.add('late', { delayMs: HOUR });
    const before = clock.now();
    void job.result().then(() => completed++);
    await clock.advance(HOUR + 50, WAIT);
    expect(clock.now() - before).toBeGreaterThan(HOUR + 300);

    await queue.add('paused', { delayMs: HOUR });
    await expect(clock.advance(HOUR + 50, { ...WAIT, handlerTimeoutMs: 20 })).rejects.toThrow(
      /\/jobs.* was not stored/,
    );
    expect(completed).toBe(1);
    server.resume();
  });

  it.each([{ waitForHandlers: 'yes' }, { handlerTimeoutMs: 0 }, { handlerTimeoutMs: '5' }])('refuses %o', (options) =>
    expect(new TestingClock().advance(1, options)).rejects.toThrow(Object.keys(options)[0]),
  );
});
