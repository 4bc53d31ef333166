// @module-tag long
/** Everything that stands on a watched tree finishes its load beside a writer that never pauses. */
import { describe, expect, it } from 'vitest';
import type { CuratorFramework, ZookeeperCompatibility } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import {
  CuratorCache,
  GroupMember,
  makeServiceInstance,
  model,
  PathChildrenCache,
  ServiceDiscovery,
  string,
  TreeCache,
} from 'zookeeper-recipes-ts';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const ROOT = '/services/web';
const ZNODES = 100;
const TRIP_MS = 20;
const WRITE_EVERY_MS = 4;

const first = <T>(stream: AsyncIterable<T>): Promise<T> =>
  stream[Symbol.asyncIterator]()
    .next()
    .then(({ value }) => value);

/** Each resolves to the names that it knows when it has loaded the tree. */
const READERS: Record<string, (client: CuratorFramework) => Promise<Iterable<string>>> = {
  tree$: (client) =>
    new Promise((resolve) => {
      const paths = new Set<string>();
      watch(client, ROOT).tree$.subscribe(({ kind, path }) =>
        kind === 'synced' ? resolve([...paths]) : paths.add(path),
      );
    }),
  entries$: (client) => new Promise((resolve) => watch(client, ROOT).entries$.subscribe((map) => resolve(map.keys()))),
  'client.watch': (client) => loopUntilSynced(client),
  CuratorCache: async (client) => [...(await new CuratorCache(client, ROOT).start())].map(({ path }) => path),
  TreeCache: async (client) => (await new TreeCache(client, ROOT).start()).getCurrentChildren(ROOT).keys(),
  PathChildrenCache: async (client) =>
    (await new PathChildrenCache(client, ROOT).start()).getCurrentData().map(({ path }) => path),
  GroupMember: async (client) => (await new GroupMember(client, ROOT, 'me').start()).getCurrentMembers().keys(),
  ServiceCache: async (client) =>
    (await discoveryOf(client).serviceCache('web').start()).getInstances().map(({ id }) => id),
  ServiceProvider: async (client) =>
    (await discoveryOf(client).serviceProvider('web').start()).getAllInstances().map(({ id }) => id),
  "a model's watch": async (client) => (await first(model(`${ROOT}/{id}`, string).all(client).watch())).keys(),
};

const discoveryOf = (client: CuratorFramework) => new ServiceDiscovery(client, '/services').start();

async function loopUntilSynced(client: CuratorFramework, workMs?: number): Promise<string[]> {
  const paths = [];
  for await (const { kind, path } of client.watch(ROOT, { recursive: true })) {
    if (kind === 'synced') break;
    paths.push(path);
    if (workMs !== undefined) await new Promise((resolve) => client.clock.after(workMs, resolve));
  }
  return paths;
}

/** Each makes its write of that number. */
const WRITERS: Record<string, (client: CuratorFramework, count: number, data: Uint8Array) => Promise<unknown>> = {
  'changes the znodes': (client, count) =>
    client.getData(`${ROOT}/${count % ZNODES}`).then(({ data }) => client.setData(`${ROOT}/${count % ZNODES}`, data)),
  'creates and deletes znodes': (client, count, data) =>
    Promise.all([
      client.create(`${ROOT}/new-${count}`, { data }),
      count >= 50 && client.delete(`${ROOT}/new-${count - 50}`),
    ]),
};

async function planted(zookeeperCompatibility?: ZookeeperCompatibility): Promise<ClientWorld> {
  const run = await connected({ zookeeperCompatibility });
  for (const link of [['c1', 's1'] as const, ['s1', 'c1'] as const])
    run.world.network.shape(...link, { delayMs: [TRIP_MS / 2, TRIP_MS / 2] });
  await run.performElsewhere(async () => {
    const discovery = discoveryOf(run.other);
    for (let id = 0; id < ZNODES; id++)
      await discovery.registerService(makeServiceInstance({ name: 'web', id: `${id}`, registrationTimeUTC: 0 }));
  });
  return run;
}

function keepWriting(run: ClientWorld, write: (typeof WRITERS)[string]): Promise<void> {
  const data = Buffer.from(run.textAt(`${ROOT}/0`));
  const next = (count: number) => {
    void write(run.other, count, data);
    run.other.clock.after(WRITE_EVERY_MS, () => next(count + 1));
  };
  return run.performElsewhere(() => next(0));
}

/** How many round trips the load takes. It must know all znodes that stay. */
async function tripsOf(run: ClientWorld, read: (typeof READERS)[string]): Promise<number> {
  const startedAt = run.world.nowMs;
  let names: string[] | undefined;
  await run.perform(() => void read(run.client).then((known) => (names = [...known])));
  await run.runUntil(() => names !== undefined, 500 * TRIP_MS);
  const staying = Array.from({ length: ZNODES }, (_, id) => `${id}`);
  expect(names?.map((name) => name.split('/').at(-1))).toEqual(expect.arrayContaining(staying));
  return (run.world.nowMs - startedAt) / TRIP_MS;
}

describe.each([
  ['LATEST', 50],
  // A round has a trip for the data, and one for the lists.
  ['ZOOKEEPER_3_5', 100],
] as const)('with the compatibility %s, within %d more round trips than at rest', (servers, tripsMax) => {
  describe.each(Object.entries(WRITERS))('beside a writer that %s', (_, write) => {
    it.each(Object.entries(READERS))('%s loads its tree', async (_, read) => {
      const atRest = await tripsOf(await planted(servers), read);
      const run = await planted(servers);
      await keepWriting(run, write);
      expect((await tripsOf(run, read)) - atRest).toBeLessThanOrEqual(tripsMax);
    });
  });
});

it.each([
  ['a quick loop', undefined],
  ['a slow loop', TRIP_MS / 4],
])('beside a writer that leaves quiet round trips, %s sees only whole transactions at synced', async (_, workMs) => {
  const run = await planted();
  const { client, other } = run;
  const random = new SeededRandom(1, 'writer');
  const write = (count: number) => {
    void other.transaction(['a', 'b'].map((name) => other.op.setData(`/pair/${name}`, `${count}`)));
    other.clock.after(-1.2 * TRIP_MS * Math.log(1 - random.next()), () => write(count + 1));
  };
  await run.performElsewhere(() => Promise.all(['/pair', '/pair/a', '/pair/b'].map((path) => other.create(path))));
  await run.performElsewhere(() => write(0));
  for (let load = 0; load < 100; load++) {
    const pair = new Map<string, string>();
    await run.perform(async () => {
      for await (const change of client.watch('/pair', { recursive: true })) {
        if (change.kind === 'synced') break;
        pair.set(change.path, change.node.text());
        if (workMs !== undefined) await new Promise((resolve) => client.clock.after(workMs, resolve));
      }
    });
    expect([pair.size, pair.get('/pair/a')]).toEqual([3, pair.get('/pair/b')]);
  }
});

it.each(['create', 'delete'])('a slow loop sees all of one large %s transaction at synced', async (kind) => {
  const run = await connected();
  const { client, other } = run;
  const paths = Array.from({ length: 300 }, (_, at) => `/small/${at}`);
  const write = (op: string) => other.transaction(paths.map((path) => other.op[op](path)));
  await run.performElsewhere(() => other.create('/small').then(() => kind === 'delete' && write('create')));
  const known = new Set<string>();
  let taken = 0;
  await run.perform(async () => {
    for await (const change of client.watch('/small', { recursive: true })) {
      if (change.kind === 'synced') break;
      known[change.node === undefined ? 'delete' : 'add'](change.path);
      const isLast = ++taken === (kind === 'delete' ? 301 : 1);
      if (isLast) await write(kind);
      await new Promise((resolve) => client.clock.after(isLast ? 200 : 5, resolve));
    }
  });
  expect(known.size).toBe(kind === 'delete' ? 1 : 301);
});

describe('beside a writer that never pauses', () => {
  const write = WRITERS['changes the znodes'];

  it('a loop that is slower than the writer gets synced', async () => {
    const run = await planted();
    await keepWriting(run, write);
    expect(await tripsOf(run, (client) => loopUntilSynced(client, TRIP_MS))).toBeLessThan(3 * ZNODES + 50);
  });

  it('a cache is synced again after an outage, and at a rebuild', async () => {
    const run = await planted();
    await keepWriting(run, write);
    const cache = new CuratorCache(run.client, ROOT);
    await run.perform(() => cache.start());
    const after = (cause: () => unknown) => async () => {
      await Promise.all([new Promise((resolve) => cache.once('synced', resolve)), cause()]);
      return [...cache].map(({ path }) => path);
    };
    for (const cause of [() => run.wire.breakAll(), () => cache.rebuild()])
      expect(await tripsOf(run, after(cause))).toBeLessThan(60);
  });
});
