/** The right of way never outlasts its call. Each call that can take it is ended in each way, and must leave nothing. */
import { describe, expect, it, vi } from 'vitest';
import { type CuratorFramework, parentOf } from 'zookeeper-client-ts';
import {
  DistributedAtomicInteger,
  DistributedIdQueue,
  JobQueue,
  migrate,
  SharedCount,
  string,
} from 'zookeeper-recipes-ts';
import { writerQueueOf } from '../../../recipes/src/value/writer-queue.ts';
import { Count, PATH, places } from './places.fixture.ts';
import { FAR_MS, start } from './writers.fixture.ts';

type Limit = { readonly signal: AbortSignal; readonly timeoutMs?: number };
type Call = (limit: Limit, change: (count: number) => number) => Promise<unknown>;

interface Row {
  readonly file: string;
  readonly data: string | Buffer;
  /** The znode with the queue. */
  readonly path?: string;
  /** Whether the call runs a program's code, or compares with what the program has read. */
  readonly kind?: 'callback' | 'compare';
  /** Whether the rival keeps it from winning by a mark, and not by a write. */
  readonly meetsMark?: boolean;
  /** The calls that the program makes in a loop, and what it can close. */
  readonly open: (client: CuratorFramework) => Promise<{ calls: Call[]; close?: () => Promise<void> }>;
}

/** Rows for one class. */
const rowsOf =
  <T extends object>(file: string, data: Row['data'], make: (client: CuratorFramework) => T | Promise<T>) =>
  (callsOf: (recipe: T) => Call | Call[], more: Partial<Row> = {}): Row => ({
    ...{ file, data, ...more },
    async open(client) {
      const recipe = await make(client);
      return { calls: [callsOf(recipe)].flat(), close: Reflect.get(recipe, 'close')?.bind(recipe) };
    },
  });

const ZERO = Buffer.alloc(4);
const [CALLBACK, COMPARE] = [{ kind: 'callback' }, { kind: 'compare' }] as const;
const model = rowsOf('model/typed-znode.ts', '0', (client) => Count.at(client));
const shared = rowsOf('value/shared-value.ts', ZERO, (client) => new SharedCount(client, PATH, 0).start());
const atomic = rowsOf('value/atomic-znode.ts', ZERO, (client) => new DistributedAtomicInteger(client, PATH));
const promoted = rowsOf('value/atomic-znode.ts', ZERO, (client) => {
  const options = { retry: { nextDelayMs: () => undefined }, promotedToLock: { path: '/lock' } };
  return new DistributedAtomicInteger(client, PATH, options);
});
const migration = rowsOf('model/migrate.ts', '0', (client) => ({ client, count: Count.at(client) }));
const queue = rowsOf('queue/producer/unique-ids.ts', '', (client) => {
  return new DistributedIdQueue(client, '/queue', { serializer: string, uniqueIds: true });
});

/** A read, and a call that compares with its result. */
function readAnd<T>(read: (limit: Limit) => Promise<T>, write: (found: T, limit: Limit) => Promise<unknown>): Call[] {
  let found: T;
  return [async (limit) => (found = await read(limit)), (limit) => write(found, limit)];
}

/**
 * `SharedCount` and `DistributedAtomicInteger` stand for the other classes of their files. A cached number takes no
 * right of way itself: its callers share one call of `add`, which goes on without them.
 */
const ROWS: Record<string, Row> = {
  "a model's update": model((count) => (limit, change) => count.update(change, limit), CALLBACK),
  "a model's read, and set with a version": model(
    (count) =>
      readAnd(
        (limit) => count.read(limit),
        ({ stat }, limit) => count.set(1, { ...limit, version: stat.version }),
      ),
    COMPARE,
  ),
  "a model's create": model((count) => (limit) => count.create(1, limit), { data: '' }),
  "a model's delete": model((count) => (limit) => count.delete(limit), { meetsMark: true }),
  'SharedCount.update': shared((count) => (limit, change) => count.update(change, limit), CALLBACK),
  trySetCount: shared((count) => (limit) => count.trySetCount(count.getVersionedValue(), 1, limit), COMPARE),
  increment: atomic((value) => (limit) => value.increment(limit)),
  trySet: atomic((value) => (limit) => value.trySet(1, limit)),
  forceSet: atomic((value) => (limit) => value.forceSet(1, limit)),
  'get and compareAndSet': atomic(
    (value) =>
      readAnd(
        (limit) => value.get(limit),
        ({ preValue }, limit) => value.compareAndSet(preValue, 1, limit),
      ),
    COMPARE,
  ),
  'a change that is promoted to a lock': promoted((value) => (limit) => value.increment(limit)),
  migrate: migration(
    ({ client, count }) =>
      (limit, change) => {
        async function run() {
          const { value, stat } = await count.read();
          return [count.op.set(change(value), { version: stat.version })];
        }
        return migrate(client, '/migrations', [{ name: 'add', run }], limit);
      },
    CALLBACK,
  ),
  'a put with uniqueIds': queue((ids) => (limit) => ids.put('', 'id', limit), { path: '/queue-ids' }),
};

/** The deletions leave before the call settles, and need this long. */
const ARRIVAL_MS = 1.5 * FAR_MS;
const TIMEOUT_MS = 12_000;

/** A far client loses every race, until one of its calls has a ticket, or has closed the gate. */
async function reach(moment: 'queue' | 'right of way', { data, path = PATH, meetsMark, open }: Row) {
  const run = await start(data);
  const { world, owner } = run;
  const far = await run.join(FAR_MS);
  const { calls, close } = await far.perform(() => open(far.client));
  const [writers, mark] = [writerQueueOf(path), `${path}/_c_11111111-1111-1111-1111-111111111111-write`];
  await owner.perform(() => owner.client.ensurePath(meetsMark ? mark : path));
  let writes = 0;
  const rival = await run.keepWriting(
    async (client) => () => {
      return client.setData(path, data === ZERO ? Buffer.from([0, 0, ++writes >> 8, writes]) : data);
    },
    FAR_MS / 2,
  );

  const { sessionId } = far.client;
  const held = () => run.marksOf(sessionId).filter((mark) => mark.includes('/_c_00000000-'));
  const wanted = new AbortController();
  const change = vi.fn((count: number) => count + 1);
  const last: { count: number; outcome?: unknown } = { count: 0 };
  const isOver = () => 'outcome' in last;
  function callNext(): void {
    delete last.outcome;
    const call = calls[last.count++ % calls.length];
    const note = (outcome: unknown) => Object.assign(last, { outcome });
    void far.process.act(() => call({ signal: wanted.signal, timeoutMs: TIMEOUT_MS }, change).then(note, note));
  }
  do {
    callNext();
    await world.runUntil(() => isOver() || held().length > 0, { withinMs: 2 * TIMEOUT_MS });
  } while (isOver() && last.count < 20);
  expect(held().map(parentOf)).toEqual([path]);
  await rival.stop();
  // Older tickets keep it waiting for longer than its time limit.
  const older = [0, 0.5].map((random) => owner.client.op.create(`${path}/${writers.ticket(0n, 10_000, random)}`));
  if (moment === 'queue') await owner.perform(() => owner.client.transaction(older));
  if (meetsMark) await owner.perform(() => owner.client.delete(mark));
  if (moment === 'queue') await world.runFor(500);
  else await world.runUntil(() => held().includes(writers.gate), { withinMs: 1000 });
  expect(isOver()).toBe(false);

  async function expectEnd(withinMs = ARRIVAL_MS): Promise<unknown> {
    await world.runUntil(isOver, { withinMs: 2 * TIMEOUT_MS });
    await world.runFor(withinMs);
    expect(held()).toEqual([]);
    return last.outcome;
  }
  return { ...run, far, wanted, change, close, callNext, expectEnd };
}

it('every file whose calls take the right of way has a row', () => {
  const filesOf = (rows: Record<string, { file: string }>) => new Set(Object.values(rows).map(({ file }) => file));
  expect(filesOf(ROWS)).toEqual(filesOf(places));
});

describe.each(Object.entries(ROWS))('%s leaves the queue', { tags: ['long'] }, (_name, row) => {
  const reason = new Error('enough');

  if (row.kind === 'compare') {
    it('when its compare fails, and after each further call of its loop', async () => {
      const { callNext, expectEnd } = await reach('right of way', row);
      for (let calls = 0; calls < 4; calls++, callNext()) await expectEnd();
    });

    it.each([1, 2, 3])('when the next call of its loop is aborted after %i trips', async (trips) => {
      const { world, far, wanted, callNext, expectEnd } = await reach('right of way', row);
      await expectEnd();
      callNext();
      await world.runFor(trips * FAR_MS);
      await far.perform(async () => wanted.abort(reason));
      await expectEnd();
    });
  } else {
    it('when it succeeds', async () => {
      expect(await (await reach('right of way', row)).expectEnd()).not.toBeInstanceOf(Error);
    });
  }

  if (row.kind === 'callback') {
    it('when its callback throws', async () => {
      const { change, expectEnd } = await reach('right of way', row);
      change.mockThrow(reason);
      expect(String(await expectEnd())).toMatch('enough');
    });
  }

  it('when its time is over', async () => {
    expect(await (await reach('queue', row)).expectEnd()).toMatchObject({ code: expect.stringMatching('TIMEOUT') });
  });

  describe.each(['queue', 'right of way'] as const)('in its %s', (moment) => {
    it('when it is aborted', async () => {
      const { world, far, wanted, expectEnd } = await reach(moment, row);
      // By then it knows that it has closed the gate.
      await world.runFor(ARRIVAL_MS);
      await far.perform(async () => wanted.abort(reason));
      expect(await expectEnd()).toBe(reason);
    });

    it('when its connection is back after an outage', async () => {
      const { world, far, expectEnd } = await reach(moment, row);
      world.network.resetConnections(far.process.name);
      await expectEnd(2000);
    });

    it('when its recipe is closed, or else its client', async () => {
      const { far, close = () => far.client.close(), expectEnd } = await reach(moment, row);
      void far.process.act(close);
      await expectEnd();
    });
  });
});

describe('a change of a job gives up its right of way', { tags: ['long'] }, () => {
  /** To withdraw it takes a read and a write. */
  const WITHDRAWAL_MS = 4 * 1.2 * FAR_MS;

  it.each(['succeeds', 'is aborted', 'is made on a queue that closes'])('when it %s', async (end) => {
    const { world, join, keepWriting, stored } = await start();
    const jobsOf = (client: CuratorFramework) => new JobQueue(client, '/jobs', { partitions: 1 });
    const hot = { id: 'hot', ifKnown: 'replace' } as const;
    const rival = await keepWriting(async (client) => {
      const jobs = jobsOf(client);
      await jobs.add('', hot);
      return () => jobs.add('', hot);
    });
    const far = await join(FAR_MS);
    const [jobs, wanted] = [jobsOf(far.client), new AbortController()];
    const adding = far.process.act(() => jobs.add('', { ...hot, signal: wanted.signal }).catch(() => undefined));
    await world.runUntil(() => stored('/jobs/keys').length > 0, { withinMs: 5000 });
    // By then its next attempt has begun.
    await world.runFor(2 * FAR_MS);
    if (end === 'is aborted') await far.perform(async () => wanted.abort());
    else if (end !== 'succeeds') await far.perform(() => jobs.close().then(() => far.client.close()));
    await far.perform(() => adding);
    await world.runFor(WITHDRAWAL_MS);
    expect(String(stored('/jobs/keys'))).toBe('');
    await rival.stop();
  });
});
