/**
 * Each way in which many contenders of one client come to one path. `growth.ts` counts their bytes, and
 * `test/simulation/recipes/crowds.test.ts` bounds them.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import * as recipes from 'zookeeper-recipes-ts';

/** Runs `work` as a holder, and resolves when it has left. */
type Hold = (client: CuratorFramework, path: string, work: () => Promise<void>, index: number) => Promise<unknown>;

/** Lets `count` contenders join, and then lets them all have their turn. `outsider` counts the waiters. */
export type Crowd = (
  client: CuratorFramework,
  outsider: CuratorFramework,
  path: string,
  count: number,
) => Promise<void>;

interface Kind {
  readonly hold: Hold;
  /** Whether all hold together. */
  readonly isShared?: boolean;
  /** The folder of its line, below the path. */
  readonly line?: string;
  /** Whether the outsider has the write lock until all have joined. */
  readonly isBehindWriter?: boolean;
}

const NAME = 'a';
const request =
  (mode: 'shared' | 'exclusive'): Hold =>
  (client, path, work) =>
    recipes.lockManager(client, path).request(NAME, { mode }, work);
const read: Hold = (client, path, work) => new recipes.InterProcessReadWriteLock(client, path).readLock.using(work);
const write: Hold = (client, path, work) => new recipes.InterProcessReadWriteLock(client, path).writeLock.using(work);
const semaphore =
  (limit: number): Hold =>
  (client, path, work) =>
    new recipes.InterProcessSemaphoreV2(client, path, limit).using(work);

const KINDS: Readonly<Record<string, Kind>> = {
  'holders of a read lock': { hold: read, isShared: true },
  'shared holders of lockManager': { hold: request('shared'), isShared: true },
  'shared holders with ifAvailable': {
    hold: (client, path, work) =>
      recipes.lockManager(client, path).request(NAME, { mode: 'shared', ifAvailable: true }, work),
    isShared: true,
  },
  'holders of a semaphore': { hold: semaphore(1_000_000), isShared: true },
  'holders of a semaphore with tryAcquire': {
    async hold(client, path, work) {
      await using _ = await new recipes.InterProcessSemaphoreV2(client, path, 1_000_000).tryAcquire();
      await work();
    },
    isShared: true,
  },
  'waiters of lockManager': { hold: request('exclusive'), line: `/${NAME}` },
  'waiters of a mutex': { hold: (client, path, work) => new recipes.InterProcessMutex(client, path).using(work) },
  'waiters of a write lock': { hold: write },
  'readers behind a writer': { hold: read, isBehindWriter: true },
  'readers and writers in turn': {
    hold: (client, path, work, index) => (index % 2 ? read : write)(client, path, work, index),
  },
  'waiters of a semaphore': { hold: semaphore(3), line: '/locks' },
  'waiters of a semaphore mutex': {
    hold: (client, path, work) => new recipes.InterProcessSemaphoreMutex(client, path).using(work),
    line: '/locks',
  },
  latches: {
    async hold(client, path, work) {
      await using latch = new recipes.LeaderLatch(client, path).start();
      await latch.leadership();
      await work();
    },
  },
  'candidates of lead': {
    async hold(client, path, work) {
      const { promise, resolve } = Promise.withResolvers<void>();
      await using _ = recipes.lead(client, path, () => work().then(resolve));
      await promise;
    },
  },
  'selectors that join again': {
    async hold(client, path, work) {
      const { promise, resolve } = Promise.withResolvers<void>();
      let turns = 0;
      const takeLeadership = () => work().then(() => void (++turns === 2 && resolve()));
      await using _ = new recipes.LeaderSelector(client, path, { takeLeadership }).autoRequeue().start();
      await promise;
    },
  },
};

/** Each is done at once. So a few finish before their znodes need watches, and many don't. */
const briefRequests =
  (mode: 'shared' | 'exclusive'): Crowd =>
  async (client, outsider, path, count) => {
    await outsider.create(path);
    await Promise.all(Array.from({ length: count }, (_, index) => request(mode)(client, path, async () => {}, index)));
  };

const toCrowd =
  ({ hold, isShared, line, isBehindWriter }: Kind, isBurst: boolean): Crowd =>
  async (client, outsider, path, count) => {
    const haveJoined = Promise.withResolvers<void>();
    const turns: Promise<unknown>[] = [];
    let holders = 0;
    let onHolder = (): void => undefined;
    const work = () => {
      holders++;
      onHolder();
      return haveJoined.promise;
    };
    const writing = isBehindWriter && (await new recipes.InterProcessReadWriteLock(outsider, path).writeLock.acquire());
    const countJoined = async () => {
      const waiters = (await outsider.checkExists(path + (line ?? '')))?.numChildren ?? 0;
      // The holders of a semaphore have left its line.
      return waiters + (line === '/locks' ? holders : 0) - (writing ? 1 : 0);
    };
    while (turns.length < count) {
      turns.push(hold(client, path, work, turns.length));
      if (isBurst && turns.length < count) continue;
      if (isShared) while (holders < turns.length) await new Promise<void>((resolve) => (onHolder = resolve));
      else while ((await countJoined()) < turns.length);
    }
    haveJoined.resolve();
    if (writing) await writing.release();
    await Promise.all(turns);
  };

export const CROWDS: Readonly<Record<string, Crowd>> = Object.fromEntries([
  ...Object.entries(KINDS).flatMap(([name, kind]) => [
    [`${name}, one by one`, toCrowd(kind, false)],
    [`${name}, in a burst`, toCrowd(kind, true)],
  ]),
  ['brief shared holders of lockManager, in a burst', briefRequests('shared')],
  ['brief waiters of lockManager, in a burst', briefRequests('exclusive')],
]);
