/** Jobs and messages that a loop or a stream leaves unsettled, in each kind of queue. */
import { Readable } from 'node:stream';
import {
  catchError,
  concatMap,
  EMPTY,
  firstValueFrom,
  from,
  fromEvent,
  lastValueFrom,
  map,
  mergeMap,
  retry,
  Subject,
  share,
  switchMap,
  take,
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
/** Each leaves an item that has not failed. */
const HARMLESS_EXITS = Object.entries({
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

describe.each(KINDS)('%s', { tags: ['long'] }, (_, kind) => {
  it.each(WAYS)('only the bad one fails at the given limit, with %s', async (_, way) => {
    for (const limit of [kind.attempts(1), kind.attempts(2), { maxCrashes: 2 }])
      for (const count of [1, 5]) {
        const { queue, handle, supervise, outcome } = await setUp(kind);
        const options = { ...limit, ...kind.atOnce(count) };
        await supervise(() => way(queue, options, handle));
        expect({ options, ...(await outcome()) }).toEqual({ options, done: GOOD, failed: ['bad'] });
      }
  });

  it('a loop tries the bad one as often as its limit says, and reports it', async () => {
    const { queue, handle, supervise, thrown, lines } = await setUp(kind);
    await supervise(() => loop(queue, kind.attempts(3), handle));
    expect(thrown).toHaveLength(3);
    expect(lines.filter((line) => /\/queue failed.*ended without settling it/s.test(line))).toHaveLength(3);
  });

  it.each(HARMLESS_EXITS)('the first two exits are free with %s, and the third is not', async (_, leave) => {
    for (const limit of [kind.attempts(1), { maxCrashes: 1 }]) {
      const { run, queue, sleep, failed, lines } = await setUp(kind, ['a']);
      const seen: unknown[] = [];
      for (let count = 0; count < 3; count++) {
        await run.perform(() => leave(queue, limit, sleep));
        await run.runFor(100);
        seen.push([await failed(), lines.some((line) => /settl/.test(line))]);
      }
      expect(seen).toEqual([
        [[], false],
        [[], false],
        [['a'], true],
      ]);
    }
  });

  it.each([
    ['a loop that has waited', (queue, options, sleep) => loop(queue, options, () => sleep(0).then(JSON.parse))],
    [
      'a stream that throws at once',
      (queue, options) => messages$(queue, options).pipe(map(JSON.parse)).forEach(ignore),
    ],
  ])('the first exit counts for %s', async (_, leave) => {
    const { run, queue, sleep, failed } = await setUp(kind, ['a']);
    await run.perform(() => leave(queue, kind.attempts(1), sleep).catch(ignore));
    await run.runFor(100);
    expect(await failed()).toEqual(['a']);
  });

  it('a free exit makes no other one wait', async () => {
    const { run, queue, peek, lines } = await setUp(kind, GOOD);
    const options = { ...kind.attempts(1), ...kind.atOnce(4) };
    expect([await peek(options), await peek(options)]).toEqual(['a', 'a']);
    const seen: string[] = [];
    messages$(queue, options).subscribe((item) => seen.push(textOf(item)));
    await run.runFor(200);
    expect([seen.sort(), lines.filter((line) => /settl/.test(line))]).toEqual([GOOD, []]);
  });

  it('only the bad one fails behind share, which hides the error', async () => {
    const { queue, handle, supervise, outcome, thrown } = await setUp(kind);
    await supervise(() => lastValueFrom(messages$(queue, kind.attempts(1)).pipe(share(), concatMap(handle))));
    expect([thrown.length, await outcome()]).toEqual([3, { done: GOOD, failed: ['bad'] }]);
  });

  it('long work beside the bad one does not fail', async () => {
    const { queue, handle, supervise, outcome } = await setUp(kind, undefined, 30_000);
    await supervise(() => merged(queue, { ...kind.attempts(1), ...kind.atOnce(5) }, handle), 300_000);
    expect(await outcome()).toEqual({ done: GOOD, failed: ['bad'] });
  });

  it.each([
    ['closes its client', (client) => client.close()],
    ['closes its queue', (_, queue) => queue.close()],
    ['drains its client', (client) => client.drain()],
  ])('a stream counts it, although its error handler %s', async (_, close) => {
    const { run, handle, supervise, outcome, thrown } = await setUp(kind, ['bad']);
    const clients = await moreClients(run, 3);
    await supervise(
      (count) =>
        new Promise((resolve) => {
          const queue = kind.open(clients[count]);
          queue.on('error', ignore);
          messages$(queue, kind.attempts(2))
            .pipe(mergeMap(handle))
            .subscribe({ error: () => resolve(close(clients[count], queue)) });
        }),
    );
    expect([thrown.length, await outcome()]).toEqual([2, { done: [], failed: ['bad'] }]);
  });

  it('a stream counts it, although catchError closes the queue', async () => {
    const { run, queue, handle, failed } = await setUp(kind, ['bad']);
    messages$(queue, kind.attempts(1))
      .pipe(
        mergeMap(handle),
        catchError(() => queue.close() && EMPTY),
      )
      .subscribe();
    await run.runFor(1_000);
    expect(await failed()).toEqual(['bad']);
  });

  it('one that waits in an operator does not fail when its stream has had enough', async () => {
    const { run, queue, handle, outcome } = await setUp(kind, GOOD);
    messages$(queue, { ...kind.attempts(1), ...kind.atOnce(2) })
      .pipe(concatMap(handle), take(3))
      .subscribe();
    await run.runFor(2_000);
    expect(await outcome()).toEqual({ done: ['a', 'b', 'c'], failed: [] });
  });

  it.each([
    [1, 50],
    [2, 0],
    [2, 150],
  ])(
    'with %i at once, no healthy one fails if a handler fails the bad one, and throws after %i ms',
    async (count, ms) => {
      const { queue, handle, sleep, supervise, outcome } = await setUp(kind);
      const rethrow = (item) =>
        handle(item).catch(async (error) => {
          await (item.requeue?.() ?? item.fail(error));
          await sleep(ms);
          throw error;
        });
      await supervise(() => merged(queue, { ...kind.attempts(1), ...kind.atOnce(count) }, rethrow));
      expect(await outcome()).toEqual({ done: GOOD, failed: ['bad'] });
    },
  );

  it("a stream's signal counts nothing, although takeUntil hears it first", async () => {
    const { run, queue, failed, peek } = await setUp(kind, ['a']);
    const aborting = new AbortController();
    messages$(queue, { ...kind.attempts(1), signal: aborting.signal })
      .pipe(takeUntil(fromEvent(aborting.signal, 'abort')))
      .subscribe(() => aborting.abort());
    await run.runFor(1_000);
    expect([aborting.signal.aborted, await failed(), await peek()]).toEqual([true, [], 'a']);
  });

  it('one passing error costs a stream a second, however many it held', async () => {
    const { run, queue, handle, outcome } = await setUp(kind, numbers(30), 800);
    let calls = 0;
    const failOnce = (item) => (++calls === 30 ? Promise.reject(new Error('once')) : handle(item));
    messages$(queue, { ...kind.attempts(1), ...kind.atOnce(30) })
      .pipe(mergeMap(failOnce), retry())
      .subscribe();
    await run.runFor(2_500);
    expect(await outcome()).toEqual({ done: numbers(30).sort(), failed: [] });
  });

  it('a loop that collects gets its batch again after a second, and at last fails a batch that it never settles', async () => {
    const { run, queue, failed } = await setUp(kind, GOOD);
    const waits: number[] = [];
    while ((await failed()).length === 0) {
      const startedAt = run.other.clock.now();
      const batch: unknown[] = [];
      const collect = (item) => batch.push(item) === 4 && Promise.reject(new Error('bad batch'));
      loop(queue, { ...kind.attempts(1), ...kind.atOnce(4) }, collect).catch(ignore);
      await run.runUntil(() => batch.length === 4, 70_000);
      waits.push(Math.floor((run.other.clock.now() - startedAt) / 1000));
      await run.runFor(100);
    }
    expect([waits, await failed()]).toEqual([[0, 1, 8, 64, 0], GOOD]);
  });

  it('a peek without a limit fails nothing, and is logged from the third time on', async () => {
    const { peek, lines, failed } = await setUp(kind, ['a']);
    const logged: number[] = [];
    for (let count = 0; count < 5; count++) {
      expect(await peek()).toBe('a');
      logged.push(lines.filter((line) => /keep leaving the work of \/queue \((a|queue-0+)\)/.test(line)).length);
    }
    expect([logged, await failed()]).toEqual([[0, 0, 1, 2, 3], []]);
  });

  it.each([
    ['a release', ({ item }) => void (item.held ?? item).release()],
    ["the loop's signal", ({ aborting }) => aborting.abort()],
    ['a close', ({ queue }) => void queue.close()],
    ['a drain', ({ run }) => void run.client.drain()],
    ['an outage', ({ run }) => Promise.all([run.client.waitForState('SUSPENDED'), run.wire.breakAll()])],
  ])('%s counts nothing', async (_, happen) => {
    const { run, queue, failed, lines } = await setUp(kind);
    const aborting = new AbortController();
    await run.perform(async () => {
      for await (const item of queue.consume({ ...kind.attempts(1), ...kind.atOnce(3), signal: aborting.signal })) {
        const happening = happen({ run, queue, item, aborting });
        if (happening) await happening;
        break;
      }
    });
    await run.runFor(2_000);
    const { value } = await run.performElsewhere(() => kind.open(run.other).consume()[Symbol.asyncIterator]().next());
    expect([textOf(value), await failed(), lines.filter((line) => /settl/.test(line))]).toEqual(['a', [], []]);
  });

  it('the log names one that a running loop has forgotten', async () => {
    const { supervise, queue, lines } = await setUp(kind, ['a']);
    await supervise(() => loop(queue, {}, ignore), 340_000);
    expect(lines.filter((line) => /has not settled the work of \/queue \(.+\) for 3\d\d s/.test(line))).toHaveLength(1);
  });
});

describe('a stream of jobs that ends right after its queue was closed', () => {
  it.each([[{}], [jobs.attempts(1)]])('lets the others pass a bad job behind share, with %o', async (options) => {
    const { run, handle, supervise, outcome, lines } = await setUp(jobs);
    await supervise(
      () =>
        new Promise((resolve) => {
          const queue = jobs.open(run.client);
          messages$(queue, options)
            .pipe(share(), concatMap(handle))
            .subscribe({ error: () => resolve(queue.close()) });
        }),
    );
    expect(await outcome()).toEqual({ done: GOOD, failed: [] });
    expect(lines.find((line) => /keep leaving/.test(line))).toMatch(/don't unsubscribe after close\(\)$/);
  });

  it('never delays its job if it completes', async () => {
    const { run, lines } = await setUp(jobs, ['a']);
    let received = 0;
    for (let count = 0; count < 6; count++) {
      const [queue, stop] = [jobs.open(run.client), new Subject()];
      messages$(queue, jobs.attempts(1))
        .pipe(takeUntil(stop))
        .subscribe(() => received++);
      await run.runFor(200);
      await run.perform(() => Promise.all([queue.close(), stop.next(true)]));
    }
    expect([received, lines.filter((line) => /settl/.test(line))]).toEqual([6, []]);
  });
});

describe('without a limit', () => {
  it.each(WAYS)('a bad job lets the others pass, also as the most urgent one, with %s', async (_, way) => {
    const { run, queue, handle, supervise, outcome } = await setUp(jobs, GOOD);
    await run.perform(() => queue.add('bad', { id: 'bad', priority: -1 }));
    await supervise(() => way(queue, { concurrency: 5 }, handle), 60_000);
    expect(await outcome()).toEqual({ done: GOOD, failed: [] });
    expect(await run.perform(() => queue.getJob('bad'))).toMatchObject({ attempts: 0, crashes: 0 });
  });

  it.each([
    ['a job keeps its place twice', jobs, 'aaab'],
    ["Curator's queue keeps its order", messages, 'aaaa'],
  ])('%s', async (_, kind, seen) => {
    const { peek } = await setUp(kind, GOOD);
    expect([await peek(), await peek(), await peek(), await peek()].join('')).toBe(seen);
  });

  it("a job's own attempts are a limit, and its failure makes a dead letter", async () => {
    const { run, queue, peek, failed } = await setUp(jobs, []);
    const deadLetters = new JobQueue(run.client, '/dead', { partitions: 1 });
    await run.perform(() => queue.add('a', { id: 'a', attempts: 1 }));
    for (let count = 0; count < 3; count++) await peek({ deadLetters });
    expect([await failed(), await run.perform(() => deadLetters.counts())]).toMatchObject([['a'], { waiting: 1 }]);
  });
});
