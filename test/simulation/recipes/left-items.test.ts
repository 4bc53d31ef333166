/** Jobs and messages that a loop or a stream leaves unsettled, in each kind of queue. */
import { Readable } from 'node:stream';
import {
  bufferCount,
  concatMap,
  EMPTY,
  firstValueFrom,
  from,
  lastValueFrom,
  map,
  mergeMap,
  retry,
  Subject,
  share,
  switchMap,
  takeUntil,
} from 'rxjs';
import { describe, expect, it } from 'vitest';
import { DistributedQueue, JobQueue, string } from 'zookeeper-recipes-ts';
import { messages$ } from 'zookeeper-recipes-ts/rx';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { moreClients, numbers } from '../../support/recipes/queue.fixture.ts';

const jobs = {
  open: (client) => new JobQueue(client, '/queue', { partitions: 4 }),
  fill: (queue, values) => queue.addBulk(values.map((data) => ({ data, id: data }))),
  attempts: (attempts) => ({ attempts, retryPauseMs: 50 }),
  atOnce: (concurrency) => ({ concurrency }),
  failed: async (queue) => (await queue.getJobs('failed')).map(({ id }) => id).sort(),
};
const messages = {
  open: (client) => new DistributedQueue(client, '/queue', { serializer: string, errorPath: '/errors' }),
  fill: (queue, values) => Promise.all(values.map((value) => queue.put(value))),
  attempts: (maxAttempts) => ({ maxAttempts, retryPauseMs: 50 }),
  atOnce: (prefetch) => ({ prefetch }),
  failed: (_, run) =>
    run
      .childrenAt('/errors')
      .flatMap((name) => run.textAt(`/errors/${name}`).match(/[a-z]+/g))
      .sort(),
};
const KINDS = Object.entries({
  jobs,
  messages,
  'messages in one item': { ...messages, fill: (queue, values) => queue.putMulti(values) },
});

const textOf = (item) => item.data ?? item.value;
const settle = (item) => (item.ack ?? item.complete)();
const ignore = () => undefined;
const GOOD = ['a', 'b', 'c', 'd'];

async function loop(queue, options, handle) {
  for await (const item of queue.consume(options)) await handle(item);
}
const merged = (queue, options, handle) => lastValueFrom(messages$(queue, options).pipe(mergeMap(handle)));
const WAYS = Object.entries({
  'a loop': loop,
  mergeMap: merged,
  concatMap: (queue, options, handle) => lastValueFrom(messages$(queue, options).pipe(concatMap(handle))),
  retry: (queue, options, handle) => lastValueFrom(messages$(queue, options).pipe(mergeMap(handle), retry(9))),
});

const breakAtOnce = async (items) => {
  for await (const _ of items) break;
};
const EXITS = Object.entries({
  'a throw after a wait': (queue, options, sleep) =>
    loop(queue, options, () => sleep(0).then(JSON.parse)).catch(ignore),
  'an error in an operator': (queue, options) =>
    messages$(queue, options).pipe(map(JSON.parse)).forEach(ignore).catch(ignore),
  'a break at the top of a loop': (queue, options) => breakAtOnce(queue.consume(options)),
  'a break behind a generator': (queue, options) =>
    breakAtOnce(
      (async function* () {
        for await (const item of queue.consume(options)) yield await item;
      })(),
    ),
  'a break behind Readable.from': (queue, options) => breakAtOnce(Readable.from(queue.consume(options))),
  firstValueFrom: (queue, options) => firstValueFrom(messages$(queue, options)),
  takeUntil: (queue, options, sleep) =>
    messages$(queue, options)
      .pipe(takeUntil(from(sleep(200))))
      .forEach(ignore),
  async switchMap(queue, options, sleep) {
    const isLeading = new Subject();
    isLeading.pipe(switchMap((leads) => (leads ? messages$(queue, options) : EMPTY))).subscribe();
    isLeading.next(true);
    await sleep(200);
    isLeading.next(false);
  },
});

async function setUp(kind, values = ['a', 'bad', 'b', 'c', 'd'], workMs = 200) {
  const lines: string[] = [];
  const log = (line) => void lines.push(line);
  const run = await connected({ logger: { debug() {}, info: log, warn: log, error: log } });
  const [queue, others] = [kind.open(run.client), kind.open(run.other)];
  await run.performElsewhere(() => kind.fill(others, values));
  const sleep = (ms) => new Promise<void>((resolve) => run.other.clock.after(ms, resolve));
  const done = new Set();
  const thrown: Error[] = [];
  const handle = async (item) => {
    await sleep(textOf(item) === 'bad' ? workMs / 2 : workMs);
    if (textOf(item) === 'bad') throw thrown[thrown.push(new Error('bad')) - 1];
    (item.held ?? item).signal.throwIfAborted();
    await settle(item);
    done.add(textOf(item));
  };
  /** Starts a consumer again when it ends, ten times. */
  const supervise = async (start, ms = 20_000) => {
    void (async () => {
      for (let count = 0; count < 10; count++)
        await start(count)
          .catch(ignore)
          .then(() => sleep(100));
    })();
    for (let passed = 0; passed < ms; passed += 20_000) await run.runFor(20_000);
  };
  const peek = (options = {}) =>
    run.perform(async () => {
      for await (const item of queue.consume(options)) return textOf(item);
    });
  const failed = () => run.performElsewhere(() => kind.failed(others, run));
  const outcome = async () => ({ done: [...done].sort(), failed: await failed() });
  return { run, queue, lines, thrown, sleep, handle, supervise, peek, failed, outcome };
}

const LIMITS = (kind) => [{}, kind.attempts(1), { maxCrashes: 1 }];

// The messages of one item wait together, so the later ones can't pass.
describe.each(KINDS.slice(0, 2))('%s', (_, kind) => {
  it.each(WAYS)('the others pass a bad one, and none fails, with %s', { tags: ['long'] }, async (_, way) => {
    for (const limit of LIMITS(kind))
      for (const count of [1, 5]) {
        const { queue, handle, supervise, outcome } = await setUp(kind);
        const options = { ...limit, ...kind.atOnce(count) };
        await supervise(() => way(queue, options, handle), 60_000);
        expect({ options, ...(await outcome()) }).toEqual({ options, done: GOOD, failed: [] });
      }
  });

  it.each([
    ['closes its client', (client) => client.close()],
    ['closes its queue', (_, queue) => queue.close()],
    ['drains its client', (client) => client.drain()],
    ['aborts its signal', (_, __, aborting) => aborting.abort()],
  ])('the others pass a bad one behind share, although the error handler %s', async (_, close) => {
    const { run, handle, supervise, outcome } = await setUp(kind);
    const clients = await moreClients(run, 10);
    await supervise(
      (count) =>
        new Promise((resolve) => {
          const [queue, aborting] = [kind.open(clients[count]), new AbortController()];
          messages$(queue, { signal: aborting.signal })
            .pipe(share(), concatMap(handle))
            .subscribe({ error: () => resolve(close(clients[count], queue, aborting)) });
        }),
    );
    expect(await outcome()).toEqual({ done: GOOD, failed: [] });
  });

  it('one keeps its place twice', async () => {
    const { peek } = await setUp(kind, GOOD);
    expect([await peek(), await peek(), await peek(), await peek()].join('')).toBe('aaab');
  });

  it('only the bad one fails at its limit if the program fails it, and throws then', async () => {
    const { queue, handle, supervise, outcome } = await setUp(kind);
    const rethrow = (item) =>
      handle(item).catch(async (error) => {
        await (item.requeue?.() ?? item.fail(error));
        throw error;
      });
    await supervise(() => merged(queue, { ...kind.attempts(1), ...kind.atOnce(2) }, rethrow));
    expect(await outcome()).toEqual({ done: GOOD, failed: ['bad'] });
  });
});

describe.each(KINDS)('%s', { tags: ['long'] }, (_, kind) => {
  it.each(EXITS)('%s uses no attempt, and is logged from the third time on', async (_, leave) => {
    for (const limit of LIMITS(kind)) {
      const { run, queue, sleep, failed, lines } = await setUp(kind, ['a']);
      const logged: number[] = [];
      for (let count = 0; count < 5; count++) {
        await run.perform(() => leave(queue, limit, sleep));
        await run.runFor(10_000);
        logged.push(lines.filter((line) => /keep leaving the work of \/queue \((a|queue-0+)\)/.test(line)).length);
      }
      expect([logged, await failed()]).toEqual([[0, 0, 1, 2, 3], []]);
    }
  });

  it('the pause doubles from the third time on, for a job up to a minute', async () => {
    const { run, queue } = await setUp(kind, ['a']);
    const leastMs = [
      0,
      0,
      0,
      1_000,
      2_000,
      4_000,
      8_000,
      16_000,
      ...(kind === jobs ? Array(5).fill(30_000) : [32_000]),
    ];
    for (const least of leastMs) {
      const startedAt = run.world.nowMs;
      let hasCome = false;
      void breakAtOnce(queue.consume()).then(() => (hasCome = true));
      await run.runUntil(() => hasCome, 70_000);
      expect(run.world.nowMs - startedAt).toBeGreaterThanOrEqual(least - 50);
      expect(run.world.nowMs - startedAt).toBeLessThan(2 * least + 300);
    }
  });

  it('one passing error costs a stream no wait, however many it held', async () => {
    const { run, queue, handle, outcome } = await setUp(kind, numbers(30), 800);
    let calls = 0;
    const failOnce = (item) => (++calls === 30 ? Promise.reject(new Error('once')) : handle(item));
    messages$(queue, { ...kind.attempts(1), ...kind.atOnce(30) })
      .pipe(mergeMap(failOnce), retry())
      .subscribe();
    await run.runFor(1_200);
    expect(await outcome()).toEqual({ done: numbers(30).sort(), failed: [] });
  });

  it('a stream of batches goes on after three errors', async () => {
    const { run, queue } = await setUp(kind, numbers(20));
    let [errors, done] = [0, 0];
    const write = async (batch) => {
      if (errors++ < 3) throw new Error('the database is away');
      await Promise.all(batch.map(settle));
      done += batch.length;
    };
    messages$(queue, kind.atOnce(10)).pipe(bufferCount(10), concatMap(write), retry()).subscribe();
    await run.runFor(3_000);
    expect(done).toBe(20);
  });

  it('a release counts nothing', async () => {
    const { run, queue, lines } = await setUp(kind);
    for (let count = 0; count < 4; count++) {
      await run.perform(async () => {
        for await (const item of queue.consume()) {
          expect(textOf(item)).toBe('a');
          await (item.held ?? item).release();
          break;
        }
      });
    }
    expect(lines.filter((line) => /settl/.test(line))).toEqual([]);
  });

  it('the log names one that a running loop has forgotten', async () => {
    const { supervise, queue, lines } = await setUp(kind, ['a']);
    await supervise(() => loop(queue, {}, ignore), 340_000);
    expect(lines.filter((line) => /has not settled the work of \/queue \(.+\) for 3\d\d s/.test(line))).toHaveLength(1);
  });
});

it.each(WAYS)('a bad job lets the others pass, also as the most urgent one, with %s', async (_, way) => {
  const { run, queue, handle, supervise, outcome } = await setUp(jobs, GOOD);
  await run.perform(() => queue.add('bad', { id: 'bad', priority: -1, attempts: 1 }));
  await supervise(() => way(queue, { concurrency: 5 }, handle), 60_000);
  expect(await outcome()).toEqual({ done: GOOD, failed: [] });
  expect(await run.perform(() => queue.getJob('bad'))).toMatchObject({ attempts: 0, crashes: 0 });
});
