/** Busy services without faults: several calls for one lock come within each round trip, which takes about 3 ms. */
import {
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  lockManager,
  type Ownership,
} from 'zookeeper-recipes-ts';
import { Draws, type Range } from '../../../simulator/src/machine/random.ts';
import type { Life } from '../../support/simulator/policies.fixture.ts';
import type { Marks } from '../../support/simulator/seeds.fixture.ts';
import { dueOfReadWriteLock, type HoldingRules, Holdings, inLine } from './holdings.fixture.ts';
import { asking, grantedWithinMs } from './lock-demand.fixture.ts';
import { LockRequests, type Mode } from './lock-requests.fixture.ts';
import { released } from './recipe-turns.fixture.ts';
import { type Actor, RecipeWorld } from './recipe-world.fixture.ts';

/** The load lasts so many times the allowed wait. */
const LOAD_FACTOR = 1.7;
/** The calls of the first round trips may have to join twice. */
const ZNODES_PER_REQUEST_MAX = 1.3;

function crowdOf(life: Life, clients: Range): RecipeWorld {
  const actors = new Draws(life.seed, 'crowd').between(clients, 0);
  return new RecipeWorld({ ...life, actors, isCalm: true, workMs: LOAD_FACTOR * grantedWithinMs(life) });
}

/** Begins each call without waiting for the earlier ones. Resolves to their number. */
async function underLoad(run: RecipeWorld, actor: Actor, gapMs: Range, call: () => Promise<void>): Promise<number> {
  const calls: Promise<void>[] = [];
  for (; run.isWorking; await actor.pause(gapMs)) calls.push(call());
  return (await Promise.all(calls)).length;
}

export interface TriedLock {
  readonly rules: HoldingRules;
  /** Where else nothing may be left. */
  readonly others?: readonly string[];
  readonly open: (actor: Actor, mode: string) => { tryAcquire(): Promise<Ownership | undefined> };
}

export const TRIED_LOCKS: Readonly<Record<string, TriedLock>> = {
  mutex: {
    rules: { folder: '/lock', due: (names) => inLine(names).slice(0, 1) },
    open: ({ client }) => new InterProcessMutex(client, '/lock'),
  },
  'read-write lock': {
    rules: { folder: '/lock', due: dueOfReadWriteLock, isExclusive: (mode) => mode === 'write' },
    open: ({ client }, mode) =>
      new InterProcessReadWriteLock(client, '/lock')[mode === 'write' ? 'writeLock' : 'readLock'],
  },
  semaphore: {
    rules: {
      folder: '/lock/leases',
      due: (names) => (names.length <= 2 ? names : []),
      isExclusive: () => false,
      limit: 2,
    },
    others: ['/lock/locks'],
    open: ({ client }) => new InterProcessSemaphoreV2(client, '/lock', 2),
  },
  'semaphore mutex': {
    rules: { folder: '/lock/leases', due: (names) => (names.length === 1 ? names : []) },
    others: ['/lock/locks'],
    open: ({ client }) => new InterProcessSemaphoreMutex(client, '/lock'),
  },
};

/** All call `tryAcquire`. Some programs keep their lock objects, and others make one for each call. */
export async function runTryingCrowd(life: Life, { rules, others = [], open }: TriedLock): Promise<Marks> {
  const run = crowdOf(life, [4, 10]);
  const holdings = new Holdings(run, rules);
  await run.play(async (actor) => {
    const kept = actor.chance(0.5) ? { read: open(actor, 'read'), write: open(actor, 'write') } : undefined;
    await underLoad(run, actor, [0, 6], async () => {
      const mode = actor.chance(0.2) ? 'read' : 'write';
      const ask = asking(run, actor, holdings.claimOf(mode));
      const held = await (kept?.[mode] ?? open(actor, mode)).tryAcquire();
      if (held === undefined) {
        run.mark('not available');
        return ask.refused();
      }
      ask.granted(held.signal);
      const holding = holdings.granted(actor, held, mode);
      if (actor.chance(0.5)) await actor.pause([0, 10]);
      await released(holdings, holding);
    });
  });
  await holdings.checkOrphans(...others);
  await run.close();
  return run.marks;
}

function request(requests: LockRequests, actor: Actor, names: string[], options: { mode: Mode; ifAvailable: boolean }) {
  const asked = requests.asking({ actor, names, mode: options.mode, isManaged: true, mayGiveUp: options.ifAvailable });
  const wanted = names.length > 1 ? names : names.join();
  return lockManager(actor.client, requests.path).request(wanted, options, async (lock) => {
    if (lock === null) return requests.refused(asked);
    const hold = requests.granted(asked, lock);
    if (actor.chance(0.5)) await actor.pause([0, 10]);
    requests.releasing(hold);
  });
}

/** All ask with `ifAvailable`. Half of the seeds have readers too, and a third have lists. */
export async function runIfAvailableCrowd(life: Life): Promise<Marks> {
  const run = crowdOf(life, [4, 10]);
  const requests = new LockRequests(run, '/names');
  const draws = new Draws(life.seed, 'requests');
  const [hasReaders, hasLists] = [draws.chance(1 / 2, 0), draws.chance(1 / 3, 1)];
  await run.play(async (actor) => {
    await underLoad(run, actor, [0, 6], () => {
      const names = hasLists && actor.chance(0.5) ? ['refresh', 'index'] : ['refresh'];
      const mode = hasReaders && actor.chance(0.2) ? 'shared' : 'exclusive';
      return request(requests, actor, names, { mode, ifAvailable: true });
    });
  });
  await requests.checkOrphans();
  await run.close();
  return run.marks;
}

/** P-COST: instances start under load, and share a name whose folder exists. A request makes about one znode. */
export async function runStartUnderLoad(life: Life): Promise<Marks> {
  const run = crowdOf(life, [1, 2]);
  const requests = new LockRequests(run, '/names');
  const znodes = new Set<string>();
  run.afterEachTransaction(() => {
    for (const name of run.childrenOf('/names/schema')) znodes.add(name);
  });
  let calls = 0;
  await run.play(async (actor) => {
    await actor.client.ensurePath('/names/schema');
    const read = () => request(requests, actor, ['schema'], { mode: 'shared', ifAvailable: false });
    const own = await underLoad(run, actor, [0, 2], read);
    calls += own;
  });
  if (znodes.size > ZNODES_PER_REQUEST_MAX * calls)
    run.violation(`P-COST: ${calls} requests made ${znodes.size} znodes`);
  await run.until('R-ORPHAN: nothing is left', () => run.childrenOf('/names/schema').length === 0);
  await run.close();
  return run.marks;
}
