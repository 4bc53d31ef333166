/** Every lock and election beside every other on one path: they take turns, or the later one is refused. */
import { describe, expect, it } from 'vitest';
import type { RequestMessage } from 'zookeeper-client-ts';
import {
  attemptRevoke,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  LeaderLatch,
  LeaderSelector,
  lead,
  lockManager,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { messagesOf } from '../../support/recipes/queue.fixture.ts';

const PATH = '/locks/a';
const HEX = '3f2b8c1d9e7a4b6c8d0e1f2a3b4c5d6e';
const SEQUENTIAL = { mode: 'EPHEMERAL_SEQUENTIAL', parents: true } as const;

const ELECTIONS = {
  lead: (client, work, options?) => lead(client, PATH, work, options),
  selector: (client, work, options?) =>
    new LeaderSelector(client, PATH, { takeLeadership: (_, held) => work(held) }, options).autoRequeue().start(),
  latch: (client, work, options?) => {
    const latch = new LeaderLatch(client, PATH, options);
    latch.on('leader', work);
    return latch.start();
  },
};

/** Each runs `work` as the holder, and rejects if it is refused. */
const LINES = {
  mutex: (client, work) => new InterProcessMutex(client, PATH).using(work),
  'read lock': (client, work) => new InterProcessReadWriteLock(client, PATH).readLock.using(work),
  'write lock': (client, work) => new InterProcessReadWriteLock(client, PATH).writeLock.using(work),
  'multi lock': (client, work) => new InterProcessMultiLock(client, [PATH]).using(work),
  lockManager: (client, work) => lockManager(client, '/locks').request('a', work),
  'list of lockManager': (client, work) => lockManager(client, '/locks').request(['a', 'b'], work),
  ...Object.fromEntries(
    Object.entries(ELECTIONS).map(([name, start]) => [
      name,
      (client, work) =>
        new Promise((_, reject) => {
          const election = start(client, () => work().then(() => void election.close()));
          election.on('error', reject);
        }),
    ]),
  ),
};
const SEMAPHORES = {
  semaphore: (client, work) => new InterProcessSemaphoreV2(client, PATH, 1).using(work),
  'tryAcquire of a semaphore': (client, work) => new InterProcessSemaphoreV2(client, PATH, 2).tryAcquire().then(work),
};
const semaphoreMutex = (client, work) => new InterProcessSemaphoreMutex(client, PATH).using(work);
const ALL = { ...LINES, ...SEMAPHORES, 'semaphore mutex': semaphoreMutex };

async function setUp(options = {}) {
  const run = await connected(options);
  const start = async (client, hold) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    const seen = { hasHeld: false, error: undefined, end: resolve };
    const work = () => {
      seen.hasHeld = true;
      return promise;
    };
    hold(client, work).catch((error) => (seen.error = error));
    await run.runFor(500);
    return seen;
  };
  return { run, start };
}

const refusal = (words: RegExp) => ({
  hasHeld: false,
  error: { code: 'UNKNOWN_CONTENDER', message: expect.stringMatching(words) },
});

describe.each(Object.entries(ALL))('%s', (_, hold) => {
  it.each(['__lock__', '__rlock__'])("is refused beside kazoo's %s, and leaves no znode", async (name) => {
    const { run, start } = await setUp();
    await run.performElsewhere(() => run.other.create(`${PATH}/${HEX}${name}`, SEQUENTIAL));
    expect(await start(run.client, hold)).toMatchObject(refusal(new RegExp(`kazoo's Lock .*${HEX}${name}`)));
    const left = [PATH, `${PATH}/locks`, `${PATH}/leases`].flatMap((path) => run.childrenAt(path) ?? []);
    expect(left.filter((child) => child.startsWith('_c_'))).toEqual([]);
  });

  it("is refused beside a lease of kazoo's semaphore", async () => {
    const { run, start } = await setUp();
    await run.performElsewhere(() => run.other.create(`${PATH}/${HEX}`, { mode: 'EPHEMERAL', parents: true }));
    await run.performElsewhere(() => run.other.create(`${PATH}-__lock__`));
    expect(await start(run.client, hold)).toMatchObject(refusal(/kazoo's Semaphore/));
  });

  it('holds beside plain children, and the empty folders of a semaphore', async () => {
    const { run, start } = await setUp();
    run.client.on('error', () => undefined);
    await run.performElsewhere(() => run.other.create(`${PATH}/create_order`, SEQUENTIAL));
    for (const name of [HEX, 'leases', 'locks']) await run.performElsewhere(() => run.other.create(`${PATH}/${name}`));
    expect((await start(run.client, hold)).hasHeld).toBe(true);
  });
});

describe.each(Object.entries(LINES))('%s', (_, hold) => {
  it('is refused beside a semaphore', async () => {
    const { run, start } = await setUp();
    await start(run.other, SEMAPHORES.semaphore);
    expect(await start(run.client, hold)).toMatchObject(refusal(/also used by a semaphore \(leases\//));
  });

  it.each(Object.entries(SEMAPHORES))('makes a later %s reject', async (_, take) => {
    const { run, start } = await setUp();
    await start(run.other, hold);
    expect(await start(run.client, take)).toMatchObject(refusal(/also used by a .* \(_c_/));
    expect(run.childrenAt(`${PATH}/leases`)).toEqual([]);
  });
});

it.each([
  ...Object.entries(LINES).flatMap(([name, hold]) => [
    [name, 'mutex', hold, LINES.mutex],
    [name, 'semaphore mutex', hold, semaphoreMutex],
    ['semaphore mutex', name, semaphoreMutex, hold],
  ]),
  ['semaphore mutex', 'semaphore', semaphoreMutex, SEMAPHORES.semaphore],
  ['semaphore', 'semaphore mutex', SEMAPHORES.semaphore, semaphoreMutex],
])('%s and %s take turns', async (_, __, first, second) => {
  const { run, start } = await setUp();
  const holder = await start(run.other, first);
  const waiter = await start(run.client, second);
  expect([holder.hasHeld, waiter.hasHeld]).toEqual([true, false]);
  holder.end();
  await run.runFor(500);
  expect(waiter).toMatchObject({ hasHeld: true, error: undefined });
});

describe.each(Object.entries(ELECTIONS))('%s', (name, join) => {
  it('does not lead beside a rival that has come while it waited, and leads when that has gone', async () => {
    const { run, start } = await setUp();
    const holder = await start(run.other, LINES.mutex);
    const standby = await start(run.client, LINES[name]);
    const rival = await run.performElsewhere(() => run.other.create(`${PATH}/${HEX}__lock__`, SEQUENTIAL));
    holder.end();
    await run.runFor(5_000);
    expect(standby).toMatchObject(refusal(/kazoo/));
    await run.performElsewhere(() => run.other.delete(rival));
    await run.runFor(1_500);
    expect(standby.hasHeld).toBe(true);
  });

  it('does not lead beside a permit that has come without an event, in the folder of a former semaphore', async () => {
    const { run, start } = await setUp();
    await run.performElsewhere(() => run.other.create(`${PATH}/leases`, { parents: true }));
    const holder = await start(run.other, LINES.mutex);
    const standby = await start(run.client, LINES[name]);
    await run.performElsewhere(() => run.other.create(`${PATH}/leases/lease-`, SEQUENTIAL));
    holder.end();
    await run.runFor(5_000);
    expect(standby).toMatchObject(refusal(/semaphore/));
  });

  it('does not lead beside a rival that has come just before its predecessor went', async () => {
    const { run, start } = await setUp();
    const holder = await run.performElsewhere(() => run.other.create(`${PATH}/lock-`, SEQUENTIAL));
    const standby = await start(run.client, LINES[name]);
    await run.performElsewhere(() =>
      Promise.all([run.other.create(`${PATH}/${HEX}__lock__`, SEQUENTIAL), run.other.delete(holder)]),
    );
    await run.runFor(5_000);
    expect(standby).toMatchObject(refusal(/kazoo/));
  });

  it('does not lead beside a rival that has come in an outage, in which its predecessor went', async () => {
    const faults = [];
    const { run, start } = await setUp({ faults });
    const holder = await run.performElsewhere(() => run.other.create(`${PATH}/lock-`, SEQUENTIAL));
    const standby = await start(run.client, LINES[name]);
    faults.push({ direction: 'reply', kind: 'cut before', message: run.wire.messages.reply + 1 });
    await run.performElsewhere(() =>
      Promise.all([run.other.create(`${PATH}/${HEX}__lock__`, SEQUENTIAL), run.other.delete(holder)]),
    );
    await run.runFor(5_000);
    expect(run.wire.struck).toEqual(faults);
    expect(standby).toMatchObject(refusal(/kazoo/));
  });

  it.each([
    ['as the second', 1, 0],
    ['after others have left before it', 3, 0],
    ['after others have joined behind it', 1, 2],
  ])('leads without a request when its predecessor goes, %s', async (_, before, behind) => {
    const { run, start } = await setUp();
    const ahead = [];
    for (let count = 0; count < before; count++) ahead.push(await start(run.other, LINES.mutex));
    const standby = await start(run.client, LINES[name]);
    for (let count = 0; count < behind; count++) await start(run.other, LINES.mutex);
    const requests = messagesOf<RequestMessage>('tracing:zookeeper:request:asyncEnd');
    for (const holder of ahead) {
      requests.length = 0;
      holder.end();
      await run.runFor(100);
    }
    expect(standby.hasHeld).toBe(true);
    expect(requests.filter(({ sessionId }) => sessionId === run.client.sessionId)).toEqual([]);
  });

  it.each([undefined, 'n_'])('keeps its id when somebody revokes it, with the plain name %s', async (plainName) => {
    const { run } = await setUp();
    const election = join(run.client, () => new Promise(() => undefined), { id: 'a:80', plainName });
    await run.runFor(100);
    const refused = await run.performElsewhere(() =>
      attemptRevoke(run.other, `${PATH}/${run.childrenAt(PATH)[0]}`).catch((error) => error),
    );
    expect(refused.message).toContain('leadership.release()');
    expect(await run.perform(() => election.getLeader())).toEqual({ id: 'a:80', isLeader: true });
  });
});
