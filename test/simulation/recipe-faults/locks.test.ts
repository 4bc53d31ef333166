/**
 * Locks and semaphores among programs that are frozen, killed and cut off, over servers that restart: what they promise holds in every
 * seed. SIM_SEEDS and SIM_SEED: see `seeds.fixture.ts`.
 */
import { describe, it, onTestFinished } from 'vitest';
import {
  type AcquireOptions,
  type FairLock,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  type Ownership,
} from 'zookeeper-recipes-ts';
import { type Life, runLives } from '../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../support/simulator/seeds.fixture.ts';
import { dropLeases } from '../../support/simulator/without-leases.ts';
import { dueOfReadWriteLock, Holdings, inLine } from './holdings.fixture.ts';
import { runIfAvailableCrowd, runStartUnderLoad, runTryingCrowd, TRIED_LOCKS } from './lock-crowds.fixture.ts';
import { asking } from './lock-demand.fixture.ts';
import { bursts, knownNames, lists, newNames, queries, runLockManager, slowHolds } from './lock-manager.fixture.ts';
import {
  acquired,
  LOCK_MARKS,
  type Lock,
  onlyRetryable,
  released,
  takeTurn,
  workWith,
} from './recipe-turns.fixture.ts';
import { type Actor, FAULTS, RecipeWorld } from './recipe-world.fixture.ts';

const file = 'test/simulation/recipe-faults/locks.test.ts';
const ACTORS = 4;
const CALLERS = 3;

/** Programs that make many calls at the same time. */
const inEachCall = (callers: number, call: () => Promise<void>): Promise<unknown> =>
  Promise.all(Array.from({ length: callers }, call));

/** R-RW: who owns it enters again at once, and the znode goes with the last handle, whichever that is. */
async function enterTwice(run: RecipeWorld, actor: Actor, holdings: Holdings, lock: FairLock): Promise<void> {
  const first = await acquired(run, actor, lock, holdings.claimOf());
  if (first === undefined) return;
  const one = holdings.granted(actor, first);
  const second = await acquired(run, actor, ownedBy(lock, first), holdings.claimOf());
  if (second === undefined) return released(holdings, one);
  if (second.path !== first.path)
    run.violation(`R-RW: ${actor.name} has entered again by another znode, ${second.path}`);
  const two = holdings.granted(actor, second);
  const [inner, outer] = actor.chance(0.5) ? [one, two] : [two, one];
  await released(holdings, inner);
  if (outer.held.isHeld()) run.mark('entered twice');
  await workWith(actor, holdings, outer);
  await released(holdings, outer);
}

async function runMutex(life: Life, callers = 1): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: ACTORS });
  const holdings = new Holdings(run, {
    folder: '/lock',
    due: (names) => inLine(names).slice(0, 1),
    isGrantedAgain: true,
  });
  await run.play(async (actor) => {
    const lock = new InterProcessMutex(actor.client, '/lock');
    await inEachCall(callers, async () => {
      while (run.isWorking) {
        if (actor.chance(0.2)) await enterTwice(run, actor, holdings, lock);
        else await takeTurn(run, actor, holdings, lock);
        await actor.pause([0, 400]);
      }
    });
  });
  await holdings.checkOrphans();
  await run.close();
  return run.marks;
}

async function runReadWriteLock(life: Life, callers = 1): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: ACTORS });
  const holdings = new Holdings(run, {
    folder: '/catalog',
    due: dueOfReadWriteLock,
    isExclusive: (mode) => mode === 'write',
  });
  const downgrade = async (actor: Actor, lock: InterProcessReadWriteLock): Promise<void> => {
    const writing = await acquired(run, actor, lock.writeLock, holdings.claimOf('write'));
    if (writing === undefined) return;
    const asWriter = holdings.granted(actor, writing, 'write');
    await workWith(actor, holdings, asWriter);
    const reading = await acquired(run, actor, ownedBy(lock.readLock, writing), holdings.claimOf('read'));
    const asReader = reading && holdings.granted(actor, reading, 'read');
    if (asReader !== undefined) run.mark('downgraded');
    await released(holdings, asWriter);
    if (asReader === undefined) return;
    await workWith(actor, holdings, asReader);
    await released(holdings, asReader);
  };
  await run.play(async (actor) => {
    const lock = new InterProcessReadWriteLock(actor.client, '/catalog');
    await inEachCall(callers, async () => {
      while (run.isWorking) {
        if (actor.chance(0.15)) await downgrade(actor, lock);
        else if (actor.chance(0.4)) await takeTurn(run, actor, holdings, lock.writeLock, 'write');
        else await takeTurn(run, actor, holdings, lock.readLock, 'read');
        await actor.pause([0, 300]);
      }
    });
  });
  await holdings.checkOrphans();
  await run.close();
  return run.marks;
}

const ownedBy = (lock: FairLock, owner: Ownership): Lock<Ownership> => ({
  acquire: (options) => lock.acquire({ ...options, owner }),
});

const LEASES = 2;

async function runSemaphore(life: Life): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: ACTORS });
  const holdings = new Holdings(run, {
    folder: '/limit/leases',
    due: (names) => (names.length <= LEASES ? names : []),
    isExclusive: () => false,
    limit: LEASES,
  });
  await run.play(async (actor) => {
    const semaphore = new InterProcessSemaphoreV2(actor.client, '/limit', LEASES);
    while (run.isWorking) {
      if (actor.chance(0.25)) {
        const leases = await acquiredMany(run, actor, holdings, semaphore);
        const holdingsOfAll = leases.map((lease) => holdings.granted(actor, lease));
        for (const holding of holdingsOfAll) await workWith(actor, holdings, holding);
        for (const holding of holdingsOfAll) await released(holdings, holding);
      } else {
        await takeTurn(run, actor, holdings, semaphore);
      }
      await actor.pause([0, 400]);
    }
  });
  await holdings.checkOrphans('/limit/locks');
  await run.close();
  return run.marks;
}

/** Programs that make many calls at the same time: who has its turn takes others of its program with it. */
async function runSemaphoreCallers(life: Life): Promise<Marks> {
  const limit = 5;
  const run = new RecipeWorld({ ...life, actors: ACTORS });
  const holdings = new Holdings(run, {
    folder: '/calls/leases',
    due: (names) => (names.length <= limit ? names : []),
    isExclusive: () => false,
    limit,
  });
  await run.play(async (actor) => {
    await inEachCall(CALLERS, async () => {
      while (run.isWorking) {
        await takeTurn(run, actor, holdings, new InterProcessSemaphoreV2(actor.client, '/calls', limit));
        await actor.pause([0, 20]);
      }
    });
  });
  await holdings.checkOrphans('/calls/locks');
  await run.close();
  return run.marks;
}

/** Programs that shed load with many calls at the same time, beside some calls that wait. */
async function runSemaphoreTriers(life: Life): Promise<Marks> {
  const limit = 5;
  const run = new RecipeWorld({ ...life, actors: ACTORS });
  // After an election, the check sees many creates at once. So it misses the moment at which the total has fitted.
  const due = (names: readonly string[]) => inLine(names).slice(0, limit);
  const holdings = new Holdings(run, { folder: '/tried/leases', due, isExclusive: () => false, limit });
  const tryFor = async (actor: Actor, semaphore: InterProcessSemaphoreV2): Promise<void> => {
    const quantity = actor.chance(0.2) ? 2 : 1;
    const atOnce = {
      acquire: ({ signal }: AcquireOptions) => semaphore.acquireMany(quantity, { signal, timeoutMs: 0 }),
    };
    // It calls again too rarely for the check of progress. `runTryingCrowd` has that.
    const leases = await acquired(run, actor, atOnce, undefined);
    if (leases === undefined) return;
    const all = leases.parts.map((lease) => holdings.granted(actor, lease));
    for (const { signal } of leases.parts) asking(run, actor, holdings.claimOf()).granted(signal);
    run.mark(holdings.openCount === limit ? 'got the last lease at once' : 'got a lease at once');
    for (const holding of all) await workWith(actor, holdings, holding);
    await Promise.all(all.map((holding) => released(holdings, holding)));
  };
  await run.play(async (actor) => {
    const semaphore = new InterProcessSemaphoreV2(actor.client, '/tried', limit);
    while (run.isWorking) {
      await inEachCall(CALLERS, () =>
        actor.chance(0.1) ? takeTurn(run, actor, holdings, semaphore) : tryFor(actor, semaphore),
      );
      // All programs begin their next calls at about the same moment.
      const untilNextMs = 500 - (run.world.nowMs % 500);
      await actor.pause([untilNextMs, untilNextMs + 2]);
    }
  });
  await holdings.checkOrphans('/tried/locks');
  await run.close();
  return run.marks;
}

async function acquiredMany(
  run: RecipeWorld,
  actor: Actor,
  holdings: Holdings,
  semaphore: InterProcessSemaphoreV2,
): Promise<readonly Ownership[]> {
  const all = { acquire: (options: AcquireOptions) => semaphore.acquireMany(LEASES, options) };
  const many = await acquired(run, actor, all, { ...holdings.claimOf(), share: 1 });
  if (many === undefined) return [];
  if (many.parts.length !== LEASES) run.violation(`R-SEM: ${actor.name} has got ${many.parts.length} leases`);
  run.mark('all leases at once');
  return many.parts;
}

async function runSemaphoreMutex(life: Life): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: 3 });
  const holdings = new Holdings(run, {
    folder: '/mutex/leases',
    due: (names) => (names.length === 1 ? names : []),
  });
  await run.play(async (actor) => {
    const lock = new InterProcessSemaphoreMutex(actor.client, '/mutex');
    // What older versions take for the same.
    const older = new InterProcessSemaphoreV2(actor.client, '/mutex', 1);
    while (run.isWorking) {
      await takeTurn(run, actor, holdings, actor.chance(0.3) ? older : lock);
      await actor.pause([0, 400]);
    }
  });
  await holdings.checkOrphans('/mutex/locks');
  await run.close();
  return run.marks;
}

/** Several kinds of locks at one path: they take turns. */
async function runMixedLocks(life: Life): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: ACTORS });
  const due = (names: readonly string[]) => inLine(names.filter((name) => name.startsWith('_c_'))).slice(0, 1);
  const holdings = new Holdings(run, { folder: '/mixed', leases: '/mixed/leases', due, isGrantedAgain: true });
  await run.play(async (actor) => {
    const locks = [
      new InterProcessMutex(actor.client, '/mixed'),
      new InterProcessReadWriteLock(actor.client, '/mixed').writeLock,
      new InterProcessSemaphoreMutex(actor.client, '/mixed'),
    ];
    while (run.isWorking) {
      const index = actor.between([0, locks.length - 1]);
      const lock = locks[index];
      if (lock !== undefined) await takeTurn(run, actor, holdings, lock, ['mutex', 'writer', 'semaphore mutex'][index]);
      await actor.pause([0, 300]);
    }
  });
  await holdings.checkOrphans('/mixed/locks', '/mixed/leases');
  await run.close();
  return run.marks;
}

/** Some take two locks as one, some take one of them. */
async function runMultiLock(life: Life): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: ACTORS });
  const paths = ['/from', '/to'];
  const books: Holdings[] = paths.map(
    (folder) => new Holdings(run, { folder, due: (names) => inLine(names).slice(0, 1), waitsFor: () => books }),
  );
  const takeBoth = async (actor: Actor, lock: InterProcessMultiLock): Promise<void> => {
    const together = await acquired(run, actor, lock, { names: paths, share: 1 });
    if (together === undefined) return;
    run.mark('held as one');
    const holdings = together.parts.map((part, index) => {
      const book = books[index];
      if (book === undefined || !('token' in part)) throw new Error('a part for each path');
      return { book, holding: book.granted(actor, part as Ownership) };
    });
    for (const { book, holding } of holdings) await workWith(actor, book, holding);
    if (together.isHeld() !== holdings.every(({ holding }) => holding.held.isHeld()))
      run.violation(`R-LOST: what ${actor.name} holds as one and its parts contradict`);
    for (const { book, holding } of holdings) book.releasing(holding);
    await together.release().catch(onlyRetryable);
  };
  await run.play(async (actor) => {
    const both = new InterProcessMultiLock(actor.client, paths);
    const singles = paths.map((path) => new InterProcessMutex(actor.client, path));
    while (run.isWorking) {
      const index = actor.between([0, 3]);
      const [single, book] = [singles[index], books[index]];
      if (single !== undefined && book !== undefined) await takeTurn(run, actor, book, single);
      else await takeBoth(actor, both);
      await actor.pause([0, 300]);
    }
  });
  for (const book of books) await book.checkOrphans();
  await run.close();
  return run.marks;
}

/** Nobody gives up and nothing goes wrong, so each watches the two before it, and a release wakes two. */
async function runHerd(life: Life): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: 8, isCalm: true, workMs: 3000 });
  const holdings = new Holdings(run, { folder: '/lock', due: (names) => inLine(names).slice(0, 1) });
  run.afterEach((hasChanged) => {
    if (!hasChanged) return;
    const { tree } = run.server.database;
    for (const [path, sessions] of run.server.view().watches.byPath()) {
      const node = path.startsWith('/lock/') ? tree.find(path) : undefined;
      if (node === undefined) continue;
      const waiting = sessions.filter((id) => id !== tree.owner(node));
      if (waiting.length > 2) run.violation(`R-HERD: ${waiting.length} wait for ${path}`);
      if (waiting.length === 1) run.mark('one waits behind one');
    }
  });
  await run.play(async (actor) => {
    const lock = new InterProcessMutex(actor.client, '/lock');
    while (run.isWorking) {
      const ask = asking(run, actor, holdings.claimOf());
      const holding = holdings.granted(actor, await lock.acquire());
      ask.granted(holding.held.signal);
      await workWith(actor, holdings, holding);
      await released(holdings, holding);
    }
  });
  await holdings.checkOrphans();
  await run.close();
  return run.marks;
}

describe('in every seed', seeded(), () => {
  it('a mutex is held by one alone, in the order of the line, with tokens that rise, and leaves nothing behind', async () => {
    await runLives({ name: 'a mutex is', file, covers: [...LOCK_MARKS, 'entered twice'], run: runMutex });
  });

  it('a read-write lock is shared by readers, held by a writer alone, and kept by one who turns from writing to reading', async () => {
    const covers = [...LOCK_MARKS, 'held together', 'downgraded'];
    await runLives({ name: 'a read-write lock is', file, covers, run: runReadWriteLock });
  });

  it('a mutex is held by one alone also when programs make many calls at the same time', async () => {
    const run = (life: Life) => runMutex(life, CALLERS);
    await runLives({ name: 'a mutex with callers', file, covers: [...LOCK_MARKS, 'entered twice'], run });
  });

  it('a read-write lock keeps its promise also when programs make many calls at the same time', async () => {
    const run = (life: Life) => runReadWriteLock(life, CALLERS);
    await runLives({ name: 'a read-write lock with callers', file, covers: [...LOCK_MARKS, 'downgraded'], run });
  });

  it('a semaphore grants no more leases than there are, and gets all of them back', async () => {
    const covers = [
      ...FAULTS,
      'frozen while holding',
      'held together',
      'all leases at once',
      'timed out',
      'gave up',
      'lost while holding',
    ];
    await runLives({ name: 'a semaphore grants', file, covers, run: runSemaphore });
  });

  it('several locks are held as one, or not at all', async () => {
    await runLives({ name: 'several locks', file, covers: [...LOCK_MARKS, 'held as one'], run: runMultiLock });
  });

  it('a semaphore keeps its limit also when programs make many calls at the same time', async () => {
    await runLives({ name: 'a semaphore with callers', file, covers: LOCK_MARKS, run: runSemaphoreCallers });
  });

  it('a semaphore keeps its limit when many calls that may not wait come together', async () => {
    const covers = [...LOCK_MARKS, 'got a lease at once', 'got the last lease at once'];
    await runLives({ name: 'a semaphore keeps its limit when', file, covers, run: runSemaphoreTriers });
  });

  it('a semaphore mutex is held by one alone', async () => {
    await runLives({ name: 'a semaphore mutex is', file, covers: LOCK_MARKS, run: runSemaphoreMutex });
  });

  it('tokens rise although a semaphore mutex loses its turn before the grant', async () => {
    await runSemaphoreMutex({ seed: 9400813 });
  });

  it('a semaphore mutex that has lost its turn does not wait for its own exclusion', async () => {
    await runSemaphoreMutex({ seed: 9400358 });
  });

  it('a mutex, a writer and a semaphore mutex at one path exclude each other', async () => {
    await runLives({ name: 'a mutex, a writer and', file, covers: LOCK_MARKS, run: runMixedLocks });
  });

  it('a release of a mutex wakes one of those who wait', async () => {
    await runLives({ name: 'a release of', file, covers: ['one waits behind one'], run: runHerd });
  });
});

describe('in every seed of lockManager', seeded(), () => {
  const calls = [
    'granted',
    'served in time',
    'held together',
    'not available',
    'timed out',
    'gave up',
    'asked behind an own request',
  ];
  const met = [...calls, ...FAULTS, 'frozen while holding', 'lost while holding'];

  it('new names that several clients want at once have one holder each', async () => {
    const run = (life: Life) => runLockManager(life, [newNames, newNames]);
    await runLives({ name: 'new names that', file, covers: [...met, 'raced for a new name'], run });
  });

  it('known names go to the callers of a client in order, beside a read-write lock', async () => {
    const run = (life: Life) => runLockManager(life, [knownNames, knownNames, knownNames]);
    await runLives({ name: 'known names go', file, covers: [...met, 'downgraded'], run });
  });

  it('many requests of one turn each get their own lock', async () => {
    const run = (life: Life) => runLockManager(life, [bursts]);
    await runLives({ name: 'many requests of one turn', file, covers: [...met, 'raced for a new name'], run });
  });

  it('lists in any order hold each of their names, without deadlock', async () => {
    const run = (life: Life) => runLockManager(life, [lists, lists]);
    await runLives({ name: 'lists in any order', file, covers: [...met, 'held as one'], run });
  });

  it('lists that step aside for a slow holder keep their tokens in order, and are granted', async () => {
    const run = (life: Life) => runLockManager(life, [lists, lists, slowHolds]);
    await runLives({ name: 'lists that step aside', file, covers: [...met, 'held as one', 'passed a list'], run });
  });

  it('without faults, a name that was used once leaves no folder, and a query shows earlier requests', async () => {
    const run = (life: Life) => runLockManager(life, [newNames, bursts, lists, queries], { isCalm: true });
    await runLives({ name: 'without faults, a name', file, covers: [...calls, 'used once', 'queried'], run });
  });
});

it('a free lock may wait while its caller sits out a silent attempt to connect', { tags: ['long'] }, async () => {
  await runLockManager({ seed: 424910572 }, [bursts]);
});

it('a client is connected again if an event takes its last znode before a proof', { tags: ['long'] }, async () => {
  onTestFinished(dropLeases());
  await runLockManager({ seed: 23905701, policy: 'proven' }, [bursts]);
});

describe('in every seed with many calls in a round trip', seeded(), () => {
  const covers = ['served in time', 'not available'];

  for (const [kind, lock] of Object.entries(TRIED_LOCKS)) {
    it(`a free ${kind} goes to a caller of tryAcquire`, async () => {
      await runLives({ name: `a free ${kind} goes`, file, covers, run: (life) => runTryingCrowd(life, lock) });
    });
  }

  it('a free name goes to a request with ifAvailable', async () => {
    await runLives({ name: 'a free name goes', file, covers, run: runIfAvailableCrowd });
  });

  it('an instance that starts under load makes about one znode for each shared request', async () => {
    await runLives({ name: 'an instance that starts', file, covers: ['held together'], run: runStartUnderLoad });
  });
});
