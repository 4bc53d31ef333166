/** The option `signal` of `work` and `onMessage`, in each kind of queue. */
import { getEventListeners } from 'node:events';
import { mergeMap } from 'rxjs';
import { describe, expect, it } from 'vitest';
import {
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  JobQueue,
  lead,
  string,
} from 'zookeeper-recipes-ts';
import { messages$ } from 'zookeeper-recipes-ts/rx';
import { connected } from '../../support/recipes/clients.fixture.ts';

// With one attempt, an item that has used it is never handled again.
const jobs = {
  open: (client) => new JobQueue(client, '/queue', { partitions: 1 }),
  add: (queue, value) => queue.add(value),
  start: (queue, handle, options) => queue.work(({ data }) => handle(data), { attempts: 1, ...options }),
};
const messages = (Queue, add, more = {}) => ({
  open: (client) => new Queue(client, '/queue', { serializer: string, errorPath: '/errors' }),
  add,
  start: (queue, handle, options) => queue.onMessage(handle, { maxAttempts: 1, ...more, ...options }),
});
const put = (queue, value) => queue.put(value);
const LOCKING = Object.entries({
  JobQueue: jobs,
  DistributedQueue: messages(DistributedQueue, put, { prefetch: 2 }),
  DistributedIdQueue: messages(DistributedIdQueue, (queue, value) => queue.put(value, value)),
  DistributedPriorityQueue: messages(DistributedPriorityQueue, (queue, value) => queue.put(value, 1)),
  DistributedDelayQueue: messages(DistributedDelayQueue, (queue, value) => queue.put(value, Date.UTC(2020, 0))),
});
const atMostOnce = messages(DistributedQueue, put, { delivery: 'at-most-once' });

/** The queue has the items `a` and `b`. */
async function setUp(kind) {
  const run = await connected();
  const [queue, others] = [kind.open(run.client), kind.open(run.other)];
  for (const value of ['a', 'b']) await run.performElsewhere(() => kind.add(others, value));
  const errors: unknown[] = [];
  run.client.on('error', (error) => errors.push(error));
  const controller = new AbortController();
  const { signal } = controller;
  const started: string[] = [];
  const calls: { resolve(value?: unknown): void; reject(error: unknown): void }[] = [];
  const handle = (value) => {
    started.push(value);
    return new Promise((resolve, reject) => calls.push({ resolve, reject }));
  };
  const act = async (action: () => unknown, ms = 1_000) => {
    await run.perform(() => void action());
    await run.runFor(ms);
  };
  return {
    ...{ run, queue, errors, signal, started, calls, handle, act },
    abort: (ms?: number) => act(() => controller.abort(), ms),
    async start(options = { signal }) {
      const consumer = await run.perform(() => kind.start(queue, handle, options));
      await run.runFor(1_000);
      return consumer;
    },
    /** What a consumer in another process gets. */
    async rest() {
      const values: string[] = [];
      await run.performElsewhere(() => kind.start(others, (value) => void values.push(value), {}));
      await run.runFor(5_000);
      return values.sort();
    },
  };
}

describe.each([...LOCKING, ['at-most-once', atMostOnce]])('the signal of a consumer: %s', (_name, kind) => {
  it('lets the running call finish, takes nothing more, and reports no error', async () => {
    const { start, abort, act, calls, started, rest, errors } = await setUp(kind);
    await start();
    await abort();
    await act(() => calls[0].resolve(), 60_000);
    expect([started, await rest(), errors]).toEqual([['a'], ['b'], []]);
  });

  it('takes nothing and writes nothing if it has fired before', async () => {
    const { run, queue, start, abort, started, rest, errors } = await setUp(kind);
    await abort();
    const { lastZxid } = run.server.database;
    const consumer = await start();
    expect(run.server.database.lastZxid).toBe(lastZxid);
    await run.perform(() => consumer.close().then(() => queue.close()));
    expect([started, await rest(), errors]).toEqual([[], ['a', 'b'], []]);
  });

  it.each(['consumer', 'queue', 'client', 'drain'])('keeps no listener after the end of the %s', async (what) => {
    const { run, queue, start, act, signal } = await setUp(kind);
    const consumer = await start();
    expect(getEventListeners(signal, 'abort')).toHaveLength(1);
    // The call for `a` never ends.
    const closable = { consumer, queue, client: run.client }[what];
    await act(() => (closable ? closable.close({ timeoutMs: 100 }) : run.client.drain({ timeoutMs: 100 })), 5_000);
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });

  it('still reports an error of the running call', async () => {
    const { start, abort, act, calls, errors } = await setUp(kind);
    await start();
    await abort();
    await act(() => calls[0].reject(new Error('the bug')));
    expect(errors).toMatchObject([{ message: 'the bug' }]);
  });

  it('may be null, but no other value', async () => {
    const { start, started } = await setUp(kind);
    await expect(start({ signal: new AbortController() })).rejects.toThrow(/signal.*not an AbortSignal/);
    await start({ signal: null });
    expect(started).toEqual(['a']);
  });
});

describe.each(LOCKING)('a call that the signal interrupts: %s', (_name, kind) => {
  it.each(['its reason', 'an AbortError'])('uses no attempt if it throws %s', async (what) => {
    const { start, abort, act, calls, signal, rest, errors } = await setUp(kind);
    await start();
    await abort();
    await act(() => calls[0].reject(what === 'its reason' ? signal.reason : new DOMException('', 'AbortError')));
    expect([await rest(), errors]).toEqual([['a', 'b'], []]);
  });
});

it('a job that outlasts the signal by 25 s goes back, and uses no attempt', async () => {
  const { run, start, abort, rest, errors } = await setUp(jobs);
  await start();
  await abort(15_000);
  const values = await rest();
  expect(values).toEqual(['b']);
  await run.runFor(10_000);
  expect([values, errors]).toEqual([['b', 'a'], []]);
});

it('an at-most-once message whose call throws the reason has failed, because it has no lock to give back', async () => {
  const { start, abort, act, calls, signal, errors } = await setUp(atMostOnce);
  await start();
  await abort();
  await act(() => calls[0].reject(signal.reason));
  expect(errors).toEqual([signal.reason]);
});

it('a leader that returns a stream of jobs with its signal hands over without using an attempt', async () => {
  const { run, queue, handle, act, started, rest, errors } = await setUp(jobs);
  const work = ({ signal }) => messages$(queue, { signal, attempts: 1 }).pipe(mergeMap(({ data }) => handle(data)));
  // A job that is left for the third time lets the next one pass.
  for (let term = 0; term < 4; term++) {
    const leader = await run.perform(() => lead(run.client, '/leader', work));
    await run.runFor(1_000);
    await act(() => leader.close());
  }
  expect([started, await rest(), errors]).toEqual([['a', 'a', 'a', 'b'], ['a', 'b'], []]);
});
