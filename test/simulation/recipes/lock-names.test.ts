/** Locks on many names, most of them new: what they cost and leave, their order, and lists. */
import { describe, expect, it } from 'vitest';
import {
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreV2,
  lockManager,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { FAULT_KINDS } from '../../support/simulator/message-faults.ts';

const times = (count, make) => Array.from({ length: count }, (_, index) => make(index));
const READ_ONLY = [{ perms: 1, id: { scheme: 'world', id: 'anyone' } }];
const nothing = () => undefined;

async function start(options = {}) {
  const run = await connected(options);
  const [locks, theirs] = [lockManager(run.client, '/locks'), lockManager(run.other, '/locks')];
  await run.perform(() => locks.request('first', nothing));
  const sleep = (ms) => new Promise<void>((resolve) => run.client.clock.after(ms, resolve));
  const requestsOf = async (call) => {
    const before = run.wire.messages.request;
    await run.perform(call);
    return run.wire.messages.request - before;
  };
  /** Holds a lock in the other process until the returned function is called. */
  const hold = async (name) => {
    let release = nothing;
    await run.performElsewhere(() => void theirs.request(name, () => new Promise((end) => (release = end))));
    await run.runFor(100);
    return () => run.performElsewhere(release).then(() => run.runFor(100));
  };
  const znodes = () => run.childrenAt('/locks').flatMap((name) => run.childrenAt(`/locks/${name}`));
  return { run, locks, theirs, sleep, requestsOf, hold, znodes };
}

describe('a new name', () => {
  it('takes two requests, and leaves no znode and no timer', async () => {
    const { run, locks, requestsOf } = await start();
    const { timers } = run;
    expect(await requestsOf(() => locks.request('a', nothing))).toBe(2);
    expect([run.childrenAt('/locks'), run.timers]).toEqual([[], timers]);
  });

  it('shares its requests with the other names of its turn, and has the czxid of its znode as token', async () => {
    const { run, locks, requestsOf } = await start();
    const all = (work) => Promise.all(times(300, (index) => locks.request(`order-${index}`, work)));
    expect(await requestsOf(() => all(nothing))).toBeLessThan(30);
    expect(run.childrenAt('/locks')).toEqual([]);
    const isCzxid = async ({ name, token }) =>
      (await run.client.checkExists(`/locks/${name}/${run.childrenAt(`/locks/${name}`)}`))?.czxid === token;
    expect(new Set(await run.perform(() => all(isCzxid)))).toEqual(new Set([true]));
  });

  it('leaves nothing after a few uses, in a row or at once, and keeps its folder if it keeps coming', async () => {
    const { run, locks } = await start();
    for (let use = 0; use < 3; use++) await run.perform(() => locks.request('a', nothing));
    await run.perform(() => Promise.all(times(8, () => locks.request('a', nothing))));
    expect(run.childrenAt('/locks')).toEqual([]);
    await run.perform(() => locks.request('a', nothing));
    expect(run.childrenAt('/locks')).toEqual(['a']);
  });

  it('is not delayed or failed by another name of its turn', async () => {
    const { run, locks, hold } = await start();
    await hold('held');
    await run.perform(() => run.client.create('/locks/closed', { acl: READ_ONLY }));
    const names = ['a', 'b', 'held', 'c', 'closed', 'd'];
    const request = (name) => locks.request(name, { ifAvailable: true }, Boolean).catch(({ code }) => code);
    const outcomes = await run.perform(() => Promise.all(names.map(request)));
    expect(outcomes).toEqual([true, true, false, true, 'NO_AUTH', true]);
    expect(run.childrenAt('/locks')).toEqual(['closed', 'held']);
  });

  it('keeps a folder that the program has made, and needs no permission on its parent then', async () => {
    const { run, locks } = await start();
    await run.perform(async () => {
      await run.client.create('/locks/a');
      await run.client.setACL('/locks', READ_ONLY);
    });
    expect(await run.perform(() => locks.request('a', () => 'held'))).toBe('held');
    await expect(run.perform(() => locks.request('b', nothing))).rejects.toMatchObject({ code: 'NO_AUTH' });
    expect(run.childrenAt('/locks')).toEqual(['a']);
  });

  it('is lost when somebody deletes its znode', async () => {
    const { run, locks, sleep, znodes } = await start();
    const work = async ({ signal }) => {
      await run.client.delete(`/locks/a/${znodes()}`);
      await sleep(50);
      expect(signal.aborted).toBe(true);
    };
    await expect(run.perform(() => locks.request('a', work))).rejects.toMatchObject({ reason: 'NODE_DELETED' });
    expect(run.childrenAt('/locks')).toEqual([]);
  });
});

it.each([
  ['too long', ['n'.repeat(2_000)]],
  ['too many', times(4_500, String)],
])('names whose folders exist are granted, although they are %s to remember', { tags: ['long'] }, async (_, names) => {
  const { run, locks, requestsOf } = await start();
  await run.perform(() => run.client.transaction(names.map((name) => run.client.op.create(`/locks/${name}`))));
  const requests = await requestsOf(() => Promise.all(names.map((name) => locks.request(name, nothing))));
  expect(requests).toBeLessThan(8 * names.length);
});

describe('the callers of one client', () => {
  it('follow each other without a watch, each with a higher token', async () => {
    const { locks, requestsOf } = await start();
    const tokens: bigint[] = [];
    const requests = await requestsOf(() =>
      Promise.all(times(8, () => locks.request('a', (l) => tokens.push(l.token)))),
    );
    expect(requests).toBeLessThanOrEqual(8 + 4);
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => Number(a - b)));
  });

  it('watch only their own znodes when they wait for longer', async () => {
    const { locks, requestsOf, sleep } = await start();
    const requests = await requestsOf(() => Promise.all(times(8, () => locks.request('a', () => sleep(50)))));
    expect(requests).toBeLessThanOrEqual(3 * 8 + 1);
  });

  it.each([
    ['the holder', [0]],
    ['a waiter and the holder', [1, 0]],
  ])('go on when somebody writes to the znode of %s, and deletes it', async (_, places) => {
    const { run, locks, znodes } = await start();
    const granted: number[] = [];
    const stuck = (index) => new Promise(() => granted.push(index));
    await run.perform(() => void times(3, (index) => locks.request('a', () => stuck(index))));
    await run.runFor(200);
    const line = znodes().toSorted((a, b) => a.slice(-10).localeCompare(b.slice(-10)));
    for (const place of places) {
      await run.performElsewhere(() => run.other.setData(`/locks/a/${line[place]}`, 'written'));
      await run.runFor(100);
      await run.performElsewhere(() => run.other.delete(`/locks/a/${line[place]}`));
      await run.runFor(100);
    }
    expect(granted).toEqual([0, 1]);
  });

  it('let no other client be overtaken', async () => {
    const { run, locks, theirs, znodes } = await start();
    const order: string[] = [];
    let release = nothing;
    const joined = (count) => run.runUntil(() => znodes().length === count, 100);
    await run.perform(() => {
      void locks.request('a', () => new Promise((end) => (release = end)));
      void locks.request('a', () => order.push('second'));
    });
    await joined(2);
    await run.performElsewhere(() => void theirs.request('a', () => order.push('theirs')));
    await joined(3);
    await run.perform(() => void locks.request('a', () => order.push('third')));
    await joined(4);
    await run.perform(release);
    await run.runFor(100);
    expect(order).toEqual(['second', 'theirs', 'third']);
  });

  it('with ifAvailable: the first gets a free lock, although its guess of the folder was wrong', async () => {
    const { run, locks, sleep } = await start();
    await run.perform(() => run.client.create('/locks/a'));
    const request = () => locks.request('a', { ifAvailable: true }, (lock) => sleep(200).then(() => lock !== null));
    expect(await run.perform(() => Promise.all(times(3, request)))).toEqual([true, false, false]);
  });

  const KINDS = {
    lockManager: (client) => (work) => lockManager(client, '/locks').request('a', work),
    'a list': (client) => (work, index) => lockManager(client, '/locks').request([`own-${index}`, 'a'], work),
    'a mutex': (client) => (work) => new InterProcessMutex(client, '/locks/a').using(work),
    'a write lock': (client) => (work) => new InterProcessReadWriteLock(client, '/locks/a').writeLock.using(work),
    'a semaphore': (client) => (work) => new InterProcessSemaphoreV2(client, '/slots/a', 1).using(work),
  };

  it.each(Object.entries(KINDS))('are granted in the order of their calls on a new path: %s', async (_name, kind) => {
    const { run, sleep } = await start();
    const order: number[] = [];
    const request = (index) => sleep(index).then(() => kind(run.client)(() => order.push(index), index));
    await run.perform(() => Promise.all(times(12, request)));
    expect(order).toEqual(times(12, Number));
  });

  it.each(Object.entries(KINDS).slice(0, 3))('keep that order whichever message fails: %s', async (_name, kind) => {
    for (const direction of ['request', 'reply'] as const) {
      for (const fault of FAULT_KINDS.filter(
        (each) => each === 'cut after' || each === 'cut before' || each === 'late',
      )) {
        for (let offset = 1; offset <= 5; offset++) {
          const faults = [];
          const { run, znodes } = await start({ faults });
          faults.push({ direction, kind: fault, message: run.wire.messages[direction] + offset });
          const order: number[] = [];
          await run.perform(() => Promise.all(times(4, (index) => kind(run.client)(() => order.push(index), index))));
          await run.runFor(10_000);
          expect({ faults, order, left: znodes() }).toEqual({ faults: run.wire.struck, order: [0, 1, 2, 3], left: [] });
        }
      }
    }
  });
});

describe('a call that may not wait', () => {
  const release = (held) => held?.release().then(() => true) ?? false;
  const TRIES = {
    ifAvailable: (client) => lockManager(client, '/locks').request('a', { ifAvailable: true }, Boolean),
    'a list': (client) => lockManager(client, '/locks').request(['b', 'a'], { ifAvailable: true }, Boolean),
    'a mutex': (client) => new InterProcessMutex(client, '/locks/a').tryAcquire().then(release),
    'a read lock': (client) => new InterProcessReadWriteLock(client, '/locks/a').readLock.tryAcquire().then(release),
    'a new view of the client': (client) => client.withSession((scope) => TRIES.ifAvailable(scope.client)),
  };

  it.each(Object.entries(TRIES))(
    'writes nothing while the lock stays taken, and then gets it: %s',
    async (_, attempt) => {
      const { run, hold, requestsOf } = await start();
      const free = await hold('a');
      const call = () => attempt(run.client);
      expect(await run.perform(call)).toBe(false);
      const { lastZxid } = run.server.database;
      expect([await run.perform(call), run.server.database.lastZxid]).toEqual([false, lastZxid]);
      await free();
      expect(await run.perform(call)).toBe(true);
      expect(await requestsOf(call)).toBeLessThanOrEqual(4);
    },
  );

  it('shares a lock with readers, although a writer refused it before', async () => {
    const { run, locks, hold } = await start();
    const attempt = (mode) => locks.request('a', { mode, ifAvailable: true }, Boolean);
    const both = async () => [await attempt('exclusive'), await attempt('shared')];
    const free = await hold('a');
    expect(await run.perform(both)).toEqual([false, false]);
    await free();
    expect(await run.perform(() => locks.request('a', { mode: 'shared' }, both))).toEqual([false, true]);
  });
});

describe('a list', () => {
  it.each([
    ['an array', ['a', 'b']],
    ['repeated names', ['b', 'a', 'b']],
    ['a set', new Set(['a', 'b'])],
  ])('holds each name, in two requests: %s', async (_name, names) => {
    const { run, locks, requestsOf } = await start();
    const isFree = (name) => locks.request(name, { ifAvailable: true }, Boolean);
    expect(await requestsOf(() => locks.request(names, nothing))).toBeLessThanOrEqual(3);
    const free = () => Promise.all(['a', 'b', 'c', ['c', 'b'], 'a,b'].map(isFree));
    expect(await run.perform(() => locks.request(names, free))).toEqual([false, false, true, false, true]);
    expect(run.childrenAt('/locks')).toEqual([]);
  });

  it('waits for each name, and its token lies between those of the earlier and later holders of each', async () => {
    const { run, locks, hold, theirs } = await start();
    const release = await hold('b');
    const tokens = {};
    const note = (who) => (lock) => (tokens[who] = lock.token);
    await run.performElsewhere(() => void theirs.request('b', note('earlier')));
    await run.runFor(100);
    await run.perform(() => void locks.request(['a', 'b'], note('list')));
    await run.runFor(100);
    await run.performElsewhere(() => void theirs.request('a', note('later')));
    await run.runFor(100);
    expect(tokens).toEqual({});
    await release();
    expect(Object.keys(tokens)).toEqual(['earlier', 'list', 'later']);
    expect(tokens.earlier < tokens.list && tokens.list < tokens.later).toBe(true);
  });

  it('names the holder when its time is up, and leaves no znode', async () => {
    const { run, locks, hold, znodes } = await start();
    await hold('b');
    await expect(run.perform(() => locks.request(['a', 'b'], { timeoutMs: 100 }, nothing))).rejects.toMatchObject({
      firstInLine: { sessionId: run.other.sessionId },
    });
    expect([run.childrenAt('/locks'), znodes().length]).toEqual([['b'], 1]);
  });

  it('may have 1,000 names, and a longer or larger one is refused', async () => {
    const { run, locks, znodes } = await start();
    expect(await run.perform(() => locks.request(times(1_000, String), () => znodes().length))).toBe(1_000);
    for (const names of [times(1_001, String), ['a', 'b'.repeat(100_000)]])
      await expect(run.perform(() => locks.request(names, nothing))).rejects.toMatchObject({ argument: 'name' });
    expect(run.childrenAt('/locks')).toEqual([]);
  });

  it('is lost with any of its names', async () => {
    const { run, locks, sleep } = await start();
    const work = async ({ signal }) => {
      await run.client.delete(`/locks/b/${run.childrenAt('/locks/b')}`);
      await sleep(50);
      expect(signal.aborted).toBe(true);
    };
    await expect(run.perform(() => locks.request(['a', 'b'], work))).rejects.toMatchObject({ reason: 'NODE_DELETED' });
  });
});

describe.each([
  ['a list', (client) => (names, work) => lockManager(client, '/locks').request(names, work)],
  [
    'a multi lock',
    (client) => (names, work) =>
      new InterProcessMultiLock(
        client,
        names.map((name) => `/locks/${name}`),
      ).using(work),
  ],
])('%s beside other holders', (_, listOf) => {
  it('frees its other names while one is stuck, rests, and runs when that is free', async () => {
    const { run, theirs, hold, znodes } = await start();
    const release = await hold('z');
    const tokens: bigint[] = [];
    const note = (held) => void tokens.push(held.token ?? held.parts[0].token);
    await run.perform(() => void listOf(run.client)(['z', 'a'], note));
    await run.runFor(6_000);
    await run.performElsewhere(() => theirs.request(['a', 'b'], { timeoutMs: 100 }, note));
    await run.perform(() => listOf(run.client)(['a', 'b'], note));
    const { lastZxid } = run.server.database;
    await run.runFor(10_000);
    expect([tokens.length, znodes().length, run.server.database.lastZxid]).toEqual([2, 2, lastZxid]);
    await release();
    expect([tokens.length, znodes()]).toEqual([3, []]);
    expect(tokens).toEqual(tokens.toSorted((a, b) => Number(a - b)));
  });

  it.each([
    ['a', 'b'],
    ['b', 'a'],
  ])('does not deadlock with a holder of %s that asks for %s', async (outer, inner) => {
    const { run, locks, sleep } = await start();
    const order: string[] = [];
    const nest = () => sleep(200).then(() => locks.request(inner, () => order.push('nested')));
    const list = () => listOf(run.client)(['a', 'b'], () => order.push('list'));
    await run.perform(() => Promise.all([locks.request(outer, nest), sleep(100).then(list)]));
    expect(order).toEqual(['nested', 'list']);
  });

  it.each([20, 900, 30_000])('is not starved by holders of %i ms that never leave a name free', async (holdMs) => {
    const { run, theirs, sleep } = await start();
    let isDone = false;
    const pause = (ms) => new Promise<void>((resolve) => run.other.clock.after(ms, resolve));
    const keepBusy = async (name, index) => {
      await pause((index * holdMs) / 4);
      while (!isDone) await theirs.request(name, () => pause(holdMs));
    };
    await run.performElsewhere(() => void Promise.all([...'abab'].map(keepBusy)));
    await run.runFor(2 * holdMs);
    await run.perform(() => void sleep(1).then(() => listOf(run.client)(['a', 'b'], () => (isDone = true))));
    for (let turn = 0; turn < 20 && !isDone; turn++) await run.runFor(holdMs);
    expect(isDone).toBe(true);
  });
});

describe('a list that waits', () => {
  it('keeps all its places in a long line that moves', async () => {
    const { run, locks, sleep } = await start();
    const order: unknown[] = [];
    const request = (names, label) => locks.request(names, () => sleep(100).then(() => order.push(label)));
    const all = () => [...times(30, (index) => request('a', index)), request(['a', 'b'], 'list'), request('b', 'last')];
    await run.perform(() => Promise.all(all()));
    expect(order).toEqual([...times(30, Number), 'list', 'last']);
  });

  it('stays in front of the later calls of its client for the stuck name', async () => {
    const { run, locks, hold, sleep } = await start();
    const release = await hold('z');
    const order: number[] = [];
    const wanted = [['a', 'z'], 'z', ['z', 'a'], ['b', 'z'], 'z'];
    const request = (names, index) => locks.request(names, () => sleep(2_000).then(() => order.push(index)));
    await run.perform(() => void Promise.all(wanted.map(request)));
    await run.runFor(5_000);
    await release();
    await run.runFor(11_000);
    expect(order).toEqual([0, 1, 2, 3, 4]);
  });

  it('rejects, and names the remedy, if one nesting holder after another blocks it', async () => {
    const { run, locks, theirs } = await start();
    let [isDone, turns] = [false, 0];
    const pause = () => new Promise<void>((resolve) => run.other.clock.after(50, resolve));
    const keepNesting = async () => {
      while (!isDone) await theirs.request('a', () => pause().then(() => theirs.request('b', () => turns++)));
    };
    await run.performElsewhere(() => void Promise.all(times(3, keepNesting)));
    await run.runFor(500);
    let outcome: unknown;
    await run.perform(
      () =>
        void locks
          .request(['a', 'b'], () => 'held')
          .catch((error) => error)
          .then((result) => (outcome = result)),
    );
    await run.runFor(50_000);
    isDone = true;
    expect(outcome).toMatchObject({ code: 'ACQUIRE_TIMEOUT', message: expect.stringContaining('as one list') });
    expect(turns).toBeGreaterThan(50);
  });
});

it('logs only some of many long waits', async () => {
  const lines: string[] = [];
  const note = (...line) => lines.push(JSON.stringify(line));
  const { run, locks, hold } = await start({ logger: { debug: nothing, info: note, warn: note, error: note } });
  const names = times(50, String);
  const release = await hold(names);
  await run.perform(() => void Promise.all(names.map((name) => locks.request(name, nothing))));
  await run.runFor(5_000);
  await release();
  expect(lines.filter((line) => line.includes('waiting at'))).toHaveLength(20);
});

describe('query', () => {
  it("shows the caller's earlier requests, and not its released ones", async () => {
    const { run, locks, sleep } = await start();
    await run.perform(() => run.client.create('/locks/b'));
    const snapshot = await run.perform(() => {
      for (const name of ['a', 'a', 'b', 'b', ['b', 'c']]) void locks.request(name, () => sleep(500));
      return locks.query();
    });
    expect(snapshot.held.map(({ name }) => name)).toEqual(['a', 'b', 'c']);
    expect(snapshot.pending.map(({ name }) => name)).toEqual(['a', 'b', 'b']);
    await run.runFor(2_000);
    const [, inside] = await run.perform(() =>
      Promise.all([locks.request('a', () => sleep(5)), locks.request('a', () => locks.query())]),
    );
    expect([inside.held.length, inside.pending]).toEqual([1, []]);
  });

  it('reads more names than an ordinary reply holds', async () => {
    const { run, locks, hold } = await start();
    await run.perform(() =>
      Promise.all(times(300, (index) => run.client.create(`/locks/${'n'.repeat(20_000)}${index}`))),
    );
    await hold('a');
    expect((await run.perform(() => locks.query())).held).toMatchObject([{ name: 'a' }]);
  });
});
