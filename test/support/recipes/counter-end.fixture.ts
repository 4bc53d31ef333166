/**
 * Every line that sequence numbers order, at the end of its path's counter. Where the counter wraps, each keeps its order.
 * Where it stops, as Apache's does, each keeps its order or refuses.
 */
import { expect } from 'vitest';
import type { CuratorFramework } from 'zookeeper-client-ts';
import {
  DistributedDelayQueue,
  DistributedDoubleBarrier,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  JobQueue,
  LeaderLatch,
  LeaderSelector,
  lockManager,
  SimpleDistributedQueue,
  string,
} from 'zookeeper-recipes-ts';
import { watchLeader } from 'zookeeper-recipes-ts/rx';
import { recognize } from '../../../console/src/recipe/recognize.ts';
import { withSummaries } from '../../../console/src/znode/summary.ts';

export interface OldPath {
  readonly one: CuratorFramework;
  readonly other: CuratorFramework;
  readonly path: string;
  /** Whether the counter stops. Otherwise it wraps. */
  readonly stops: boolean;
}

export interface OrderedLine {
  /** The folders below `path` whose next number must be 2147483646. Default: `path` itself. */
  readonly folders?: readonly string[];
  /** It makes its folders itself, so only a simulated server can age them. */
  readonly isSimulatedOnly?: boolean;
  check(at: OldPath): Promise<void>;
}

const REFUSAL = { name: 'RecipeStateError', message: expect.stringMatching(/has stopped at 2147483647: delete that/) };
const TEXTS = { serializer: string };
/** Those of one group are sent together, and so get negative numbers from a stopped counter. */
const GROUPS = [['h'], ['g'], ['f', 'e', 'd'], ['c'], ['b', 'a']];
const IDS = GROUPS.flat();

const pause = (client: CuratorFramework) => new Promise<void>((resolve) => client.clock.after(5, resolve));

async function until(client: CuratorFramework, isTrue: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isTrue())) await pause(client);
}

/** The paths of the children, oldest first. */
async function byAge(client: CuratorFramework, folder: string): Promise<string[]> {
  const paths = (await client.getChildren(folder)).map((name) => `${folder}/${name}`);
  const stats = await Promise.all(paths.map((path) => client.checkExists(path)));
  return paths
    .flatMap((path, index) => (stats[index] ? [{ path, czxid: stats[index].czxid }] : []))
    .sort((a, b) => Number(a.czxid - b.czxid))
    .map(({ path }) => path);
}

/** Runs `work` in its turn. */
type Take = (client: CuratorFramework, path: string, id: string, work: () => Promise<void>) => Promise<unknown>;

/** Called in each turn, with the ids that are left. */
type Look = (at: OldPath, ids: readonly string[]) => Promise<void>;

/** Contenders of both clients line up behind the first. They must then hold alone, in the order in which they joined. */
const takingTurns = (
  take: Take,
  { look, folders }: { look?: Look; folders?: readonly string[] } = {},
): OrderedLine => ({
  ...(folders && { folders }),
  async check(at) {
    const { one, other, path } = at;
    const folder = folders === undefined ? path : `${path}/${folders[0]}`;
    const count = async () => (await one.getChildren(folder)).length;
    const events: string[] = [];
    const turns: Promise<unknown>[] = [];
    const looks: Promise<unknown>[] = [];
    let haveJoined = false;
    const work = async (id: string) => {
      events.push(`${id} begins`);
      await until(one, () => haveJoined);
      looks.push(Promise.resolve(look?.(at, IDS.slice(IDS.indexOf(id)))));
      await Promise.allSettled([...looks, pause(one)]);
      events.push(`${id} ends`);
    };
    for (const [index, ids] of GROUPS.entries()) {
      const wanted = (await count()) + ids.length;
      for (const id of ids) turns.push(take(index % 2 === 0 ? one : other, path, id, () => work(id)));
      await until(one, async () => (index === 0 ? events.length > 0 : (await count()) === wanted));
    }
    haveJoined = true;
    await Promise.all(turns);
    expect(events).toEqual(IDS.flatMap((id) => [`${id} begins`, `${id} ends`]));
    await Promise.all(looks);
  },
});

const mutex: Take = (client, path, _id, work) => new InterProcessMutex(client, path).using(work);

const latch: Take = async (client, path, id, work) => {
  await using participant = new LeaderLatch(client, path, { id });
  participant.start();
  await participant.leadership();
  await work();
};

const selector: Take = async (client, path, id, work) => {
  let participant: LeaderSelector | undefined;
  await new Promise((resolve) => {
    participant = new LeaderSelector(client, path, { takeLeadership: () => work().then(resolve) }, { id });
    participant.start();
  });
  await participant?.close();
};

const byName: Take = (client, path, _id, work) => lockManager(client, path).request('a', work);

interface Putting {
  put(id: string): Promise<unknown>;
  close(): Promise<unknown>;
}

/**
 * Each group is put by a new producer, which knows nothing of the counter. The last producer then goes on. The items that
 * were accepted must come in their order.
 */
const keepingOrder = (
  open: (client: CuratorFramework, path: string) => Putting,
  take: (client: CuratorFramework, path: string, note: (id: string) => void) => { close(): Promise<unknown> },
): OrderedLine => ({
  async check({ one, other, path, stops }) {
    const accepted: string[] = [];
    const put = (queue: Putting, id: string) =>
      queue.put(id).then(
        () => void accepted.push(id),
        (error: unknown) => expect({ stops, error }).toMatchObject({ stops: true, error: REFUSAL }),
      );
    for (const ids of GROUPS) {
      const queue = open(one, path);
      await Promise.all(ids.map((id) => put(queue, id)));
      await queue.close();
    }
    const taken: string[] = [];
    const consumer = take(other, path, (id) => void taken.push(id));
    await until(one, () => taken.length >= accepted.length);
    const queue = open(one, path);
    for (const id of ['first', 'second']) {
      await put(queue, id);
      await until(one, async () => taken.length >= accepted.length && (await one.getChildren(path)).length === 0);
    }
    await Promise.all([queue.close(), consumer.close()]);
    expect(taken).toEqual(accepted);
    expect(accepted.includes('second')).toBe(!stops);
  },
});

type Consumable = { onMessage(note: (id: string) => void): unknown; close(): Promise<unknown> };

function queueOf<Queue extends Consumable>(
  open: (client: CuratorFramework, path: string) => Queue,
  put: (queue: Queue, id: string) => Promise<unknown>,
): OrderedLine {
  return keepingOrder(
    (client, path) => {
      const queue = open(client, path);
      return { put: (id) => put(queue, id), close: () => queue.close() };
    },
    (client, path, note) => {
      const queue = open(client, path);
      queue.onMessage(note);
      return queue;
    },
  );
}

const idQueue = (client: CuratorFramework, path: string) =>
  new DistributedIdQueue<string>(client, path, { ...TEXTS, lockPath: `${path}-locks` });

export const ORDERED_LINES: Readonly<Record<string, OrderedLine>> = {
  'a mutex': takingTurns(mutex),
  'the participants of a mutex': takingTurns(mutex, {
    async look({ other, path }) {
      expect(await new InterProcessMutex(other, path).getParticipantNodes()).toEqual(await byAge(other, path));
    },
  }),
  'the participants of a semaphore': {
    folders: ['leases'],
    async check({ one, path }) {
      const semaphore = new InterProcessSemaphoreV2(one, path, IDS.length);
      const leases: string[] = [];
      for (const _ of IDS) leases.push((await semaphore.acquire()).path);
      expect(await semaphore.getParticipantNodes()).toEqual(leases);
    },
  },
  'a multi lock': takingTurns((client, path, _id, work) => new InterProcessMultiLock(client, [path]).using(work)),
  'a read-write lock': takingTurns((client, path, id, work) =>
    new InterProcessReadWriteLock(client, path)[['g', 'e', 'c'].includes(id) ? 'readLock' : 'writeLock'].using(work),
  ),
  'a downgrade': {
    async check({ one, other, path, stops }) {
      const [ours, theirs] = [one, other].map((client) => new InterProcessReadWriteLock(client, path));
      // The first writer has an ordinary number.
      for (const isRefused of [false, stops]) {
        const writing = await ours?.writeLock.acquire();
        let isGranted = false;
        const next = theirs?.writeLock.using(() => (isGranted = true));
        await until(one, async () => (await one.getChildren(path)).length === 2);
        const downgrade = ours?.readLock.acquire({ owner: writing });
        if (isRefused) await expect(downgrade).rejects.toMatchObject(REFUSAL);
        const held = isRefused ? writing : await downgrade;
        if (!isRefused) await writing?.release();
        expect(await theirs?.writeLock.tryAcquire()).toBeUndefined();
        expect([held?.isHeld(), isGranted]).toEqual([true, false]);
        await held?.release();
        await next;
      }
    },
  },
  lockManager: takingTurns(byName, { folders: ['a'] }),
  'lockManager with lists': takingTurns(
    (client, path, id, work) => lockManager(client, path).request(id < 'e' ? ['a', 'b'] : ['b', 'a'], work),
    { folders: ['a', 'b'] },
  ),
  'the query of lockManager': takingTurns(byName, {
    folders: ['a'],
    async look({ one, other, path }, ids) {
      const { held, pending } = await lockManager(other, path).query();
      const isOfOne = (id: string) => GROUPS.findIndex((group) => group.includes(id)) % 2 === 0;
      const sessions = ids.map((id) => (isOfOne(id) ? one : other).sessionId);
      // The znode of the holder before may still be there.
      expect([...held, ...pending].slice(-ids.length).map(({ clientId }) => BigInt(clientId))).toEqual(
        sessions.map((id) => BigInt.asUintN(64, id)),
      );
    },
  }),
  'a semaphore': takingTurns((client, path, _id, work) => new InterProcessSemaphoreV2(client, path, 1).using(work), {
    folders: ['locks', 'leases'],
  }),
  'a semaphore mutex': takingTurns(
    (client, path, _id, work) => new InterProcessSemaphoreMutex(client, path).using(work),
    { folders: ['locks', 'leases', ''] },
  ),
  'a latch and its participants': takingTurns(latch, {
    async look({ other, path }, ids) {
      const reader = new LeaderLatch(other, path);
      expect((await reader.getParticipants()).map(({ id }) => id)).toEqual(ids);
      expect((await reader.getLeader())?.id).toBe(ids[0]);
    },
  }),
  'a selector and its participants': takingTurns(selector, {
    async look({ other, path }, ids) {
      const reader = new LeaderSelector(other, path, { takeLeadership: () => undefined });
      expect((await reader.getParticipants()).map(({ id }) => id)).toEqual(ids);
    },
  }),
  watchLeader: takingTurns(latch, {
    async look({ other, path }, ids) {
      const seen: (string | undefined)[] = [];
      const subscription = watchLeader(other, path).subscribe((leader) => seen.push(leader?.id));
      await until(other, () => seen.length > 0);
      subscription.unsubscribe();
      expect(seen).toEqual([ids[0]]);
    },
  }),
  'the console': takingTurns(mutex, {
    async look({ other, path }) {
      const recipe = await withSummaries(other.zookeeper, (lookUp) => recognize(path, lookUp, { membersMax: 10 }));
      expect(recipe?.members.map((member) => member.path)).toEqual(await byAge(other, path));
    },
  }),
  'plain names': {
    async check(at) {
      const take: Take = (client, path, _id, work) =>
        new InterProcessMutex(client, path, { plainName: 'n' }).using(work);
      if (!at.stops) return await takingTurns(take).check(at);
      const { one, other, path } = at;
      const refused = () => expect(take(other, path, '', () => pause(other))).rejects.toMatchObject(REFUSAL);
      await take(one, path, '', refused);
      expect(await one.getChildren(path)).toEqual([]);
      // An older program has taken the last name.
      await one.create(`${path}/n`, { mode: 'EPHEMERAL_SEQUENTIAL' });
      await refused();
      expect(await one.getChildren(path)).toEqual(['n2147483647']);
    },
  },
  'a queue': queueOf(
    (client, path) => new DistributedQueue<string>(client, path, TEXTS),
    (queue, id) => queue.put(id),
  ),
  'a queue with ids': queueOf(idQueue, (queue, id) => queue.put(id, id)),
  'a priority queue': queueOf(
    (client, path) => new DistributedPriorityQueue<string>(client, path, TEXTS),
    (queue, id) => queue.put(id, 3),
  ),
  'a delay queue': queueOf(
    (client, path) => new DistributedDelayQueue<string>(client, path, TEXTS),
    (queue, id) => queue.put(id, Date.UTC(2001, 8, 10)),
  ),
  'a simple queue': keepingOrder(
    (client, path) => {
      const queue = new SimpleDistributedQueue(client, path);
      return { put: (id) => queue.offer(Buffer.from(id)), close: () => queue.close() };
    },
    (client, path, note) => {
      const queue = new SimpleDistributedQueue(client, path);
      const take = async () => {
        for (;;) note(String(await queue.take()));
      };
      // Closing rejects the last take.
      take().catch(() => undefined);
      return queue;
    },
  ),
  'a long queue, whose consumer follows events': {
    async check({ one, other, path }) {
      // Copies of the first item make it long.
      const filling = Array.from({ length: 300 }, (_, index) => `${path}/queue-|old|${2_000_000_000 + index}`);
      await using first = idQueue(one, path);
      await first.put('old', 'old');
      const { data } = await one.getData((await byAge(one, path))[0] ?? '');
      await one.transaction(filling.map((item) => one.op.create(item, { data })));
      // Without locks, the consumer shares the view of `remove`, which follows a long queue by events.
      await using consumer = new DistributedIdQueue<string>(other, path, TEXTS);
      const taken: string[] = [];
      let isBusy = true;
      await consumer.remove('none');
      consumer.onMessage(
        async (id) => {
          taken.push(id);
          if (id !== 'old') await until(other, () => !isBusy);
        },
        { delivery: 'at-most-once' },
      );
      await until(one, () => taken.length > filling.length);
      for (const id of IDS) {
        await using producer = idQueue(one, path);
        await producer.put(id, id);
      }
      isBusy = false;
      await until(one, () => taken.length > filling.length + IDS.length);
      expect(taken.filter((id) => id !== 'old')).toEqual(IDS);
    },
  },
  'jobs, whose tickets have no sequence numbers, and the line of a key': {
    folders: [],
    isSimulatedOnly: true,
    async check({ one, other, path, stops }) {
      await using producer = new JobQueue<string>(one, path, { partitions: 1 });
      const accepted: string[] = [];
      for (const id of IDS) {
        await producer.add(id, { key: 'k' }).then(
          () => accepted.push(id),
          (error: unknown) =>
            expect({ stops, error }).toMatchObject({ stops: true, error: { name: 'RecipeStateError' } }),
        );
      }
      await using worker = new JobQueue<string>(other, path);
      const done: string[] = [];
      worker.work(({ data }) => void done.push(data));
      await until(one, () => done.length >= accepted.length);
      expect(done).toEqual(accepted);
    },
  },
  'a double barrier, whose members have no sequence numbers': {
    async check({ one, other, path }) {
      const events: string[] = [];
      const pass = async (client: CuratorFramework) => {
        const barrier = new DistributedDoubleBarrier(client, path, 4);
        await barrier.enter();
        events.push('entered');
        await barrier.leave();
        events.push('left');
      };
      await Promise.all([one, other, one, other].map(pass));
      expect(events).toEqual(['entered', 'left'].flatMap((event) => Array(4).fill(event)));
    },
  },
};

/** The paths that a line needs aged, parents first. */
export const agedPathsOf = (path: string, { folders = [''] }: OrderedLine): string[] =>
  folders.map((folder) => (folder === '' ? path : `${path}/${folder}`)).sort();
