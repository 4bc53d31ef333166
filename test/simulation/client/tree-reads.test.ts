/** What the reads of a watched tree cost, and what they report, while nobody writes. */
import { describe, expect, it, vi } from 'vitest';
import { type CuratorFramework, OPEN_ACL, Permission, type TreeChange } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import { CuratorCache, PathChildrenCache, TreeCache } from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

const LARGE = 'x'.repeat(1_000_000);
const UNREADABLE = OPEN_ACL.map(({ id }) => ({ id, perms: Permission.ALL & ~Permission.READ }));

const below = (parent: string, count: number, prefix = ''): string[] =>
  Array.from({ length: count }, (_, at) => `${parent}/${prefix}${String(at).padStart(4, '0')}`);

async function plant(run: ClientWorld, paths: readonly string[], data = 'small'): Promise<void> {
  await run.performElsewhere(() => Promise.all(paths.map((path) => run.other.create(path, { data }))));
}

/** The changes of the tree at `/t`. Resolves at the first `synced`. */
async function follow(run: ClientWorld, options = {}): Promise<TreeChange[]> {
  const changes: TreeChange[] = [];
  await run.perform(() => watch(run.client, '/t', options).tree$.subscribe((change) => changes.push(change)));
  await run.runUntil(() => changes.at(-1)?.kind === 'synced', 60_000);
  return changes;
}

const pathsOf = (changes: readonly TreeChange[]) =>
  changes.filter(({ kind }) => kind !== 'synced').map(({ path }) => path);

/** The server then answers as Apache's does, which reads no limit. */
function dropLimits({ zookeeper }: CuratorFramework) {
  const multiRead = zookeeper.multiRead.bind(zookeeper);
  return vi.spyOn(zookeeper, 'multiRead').mockImplementation((reads) => multiRead(reads));
}

/** Each starts to follow `/t`, and returns a function that counts the children that it knows. */
const FOLLOWERS: Record<string, (client: CuratorFramework, options: { smallValues?: boolean }) => () => number> = {
  tree$(client, options) {
    let count = -1;
    watch(client, '/t', options).tree$.subscribe(({ kind }) => (count += Number(kind === 'current')));
    return () => count;
  },
  entries$(client, options) {
    let count = 0;
    watch(client, '/t', options).entries$.subscribe(({ size }) => (count = size));
    return () => count;
  },
  'client.watch'(client, options) {
    let count = -1;
    void (async () => {
      for await (const { kind } of client.watch('/t', { recursive: true, ...options }))
        count += Number(kind === 'current');
    })();
    return () => count;
  },
  CuratorCache(client, options) {
    const cache = new CuratorCache(client, '/t', options);
    void cache.start();
    return () => cache.size - 1;
  },
  TreeCache(client, options) {
    const cache = new TreeCache(client, '/t', options);
    void cache.start();
    return () => cache.getCurrentChildren('/t')?.size ?? 0;
  },
  PathChildrenCache(client, options) {
    const cache = new PathChildrenCache(client, '/t', options);
    void cache.start();
    return () => cache.getCurrentData().length;
  },
};

describe.each(Object.entries(FOLLOWERS))('%s with 640 small znodes', (_, start) => {
  /** The requests of the first read, and those after a lost connection. */
  async function countRequests({ obeysLimit, smallValues }: { obeysLimit: boolean; smallValues?: boolean }) {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    await plant(run, ['/t', ...below('/t', 640)]);
    if (!obeysLimit) dropLimits(run.client);
    const count = await run.perform(() => start(run.client, { smallValues }));
    await run.runFor(500);
    const first = run.wire.messages.request;
    faults.push({ direction: 'request', message: first + 1, kind: 'cut before' });
    await run.runFor(4000);
    expect([count(), run.states.at(-1)]).toEqual([640, 'RECONNECTED']);
    return [first, run.wire.messages.request - first];
  }
  /** Besides the reads: handshakes, the watch, the root and pings. */
  const about = (reads: number) => expect.toSatisfy((count: number) => count >= reads && count <= reads + 15);

  it('reads them in batches, from its second round on', async () => {
    expect(await countRequests({ obeysLimit: true })).toEqual([about(64 + 18), about(64 + 18)]);
  });

  it('reads them one by one from a server that knows no limit', async () => {
    expect(await countRequests({ obeysLimit: false })).toEqual([about(640), about(640)]);
  });

  it('joins all reads there if the program promises small values', async () => {
    expect(await countRequests({ obeysLimit: false, smallValues: true })).toEqual([about(20), about(20)]);
  });
});

/** Counts the most reads that are under way, and how often none is. */
function meter({ zookeeper }: CuratorFramework, { obeysLimit }: { obeysLimit: boolean }) {
  const seen = { underWayMax: 0, trips: 0 };
  let underWay = 0;
  for (const name of ['getData', 'multiRead'] as const) {
    const call = zookeeper[name].bind(zookeeper);
    vi.spyOn(zookeeper, name).mockImplementation((what, options) => {
      if (underWay++ === 0) seen.trips++;
      seen.underWayMax = Math.max(seen.underWayMax, underWay);
      return call(what, obeysLimit ? options : undefined).finally(() => underWay--);
    });
  }
  return seen;
}

describe('a tree of 3,000 small znodes', () => {
  async function load({ obeysLimit }: { obeysLimit: boolean }) {
    const run = await connected();
    const paths = ['/t', ...below('/t', 3000)];
    await plant(run, paths);
    const seen = meter(run.client, { obeysLimit });
    expect(pathsOf(await follow(run))).toEqual(paths);
    return seen;
  }

  // The first 64 reads go together with the question whether the server obeys a limit.
  it('takes five round trips for its data', async () => {
    expect(await load({ obeysLimit: true })).toEqual({ trips: 5, underWayMax: 65 });
  });

  it('has no more reads under way on a server that knows no limit', async () => {
    expect((await load({ obeysLimit: false })).underWayMax).toBe(65);
  });
});

it('a long round that meets large values ends early, and the next ones read the rest', async () => {
  const run = await connected();
  const [small, large] = [below('/t', 64), below('/t', 200, 'large')];
  await plant(run, ['/t', ...small]);
  for (const path of large) await plant(run, [path], LARGE);
  dropLimits(run.client);
  const getData = vi.spyOn(run.client.zookeeper, 'getData');
  const readsAtChange: number[] = [];
  await run.perform(() =>
    watch(run.client, '/t').tree$.subscribe(({ path }) => {
      if (large.includes(path)) readsAtChange.push(getData.mock.calls.length - 1 - small.length);
    }),
  );
  await run.runUntil(() => readsAtChange.length === large.length, 120_000);
  // 68 values pass the limit of a round, and 63 more are under way then.
  expect([...new Set(readsAtChange)]).toEqual([131, 195, 200]);
});

describe.each(['LATEST', 'ZOOKEEPER_3_5'] as const)('with the compatibility %s', (zookeeperCompatibility) => {
  it('a tree is reported level by level and name by name, without what is unreadable', async () => {
    const run = await connected({ zookeeperCompatibility });
    const errors: unknown[] = [];
    run.client.on('error', (error) => errors.push(error));
    const children = below('/t', 100);
    const grandchildren = children.flatMap((path, at) => below(path, at % 3 === 0 ? at % 7 : 0));
    await plant(run, ['/t', ...children, ...grandchildren]);
    await run.performElsewhere(() => run.other.setACL('/t/0075', UNREADABLE));
    const multiRead = vi.spyOn(run.client.zookeeper, 'multiRead');
    const readable = ['/t', ...children, ...grandchildren].filter((path) => !path.startsWith('/t/0075'));
    expect(pathsOf(await follow(run))).toEqual(readable);
    expect(errors).toEqual([expect.objectContaining({ name: 'NoAuthError', path: '/t/0075' })]);
    expect(multiRead.mock.calls.length > 0).toBe(zookeeperCompatibility === 'LATEST');
  });

  it('each round reports first the znodes that a selector does not traverse', async () => {
    const run = await connected({ zookeeperCompatibility });
    const children = below('/t', 64);
    await plant(run, ['/t', ...children]);
    const traverseChildren = (path: string) => !/[13579]$/.test(path);
    const changes = await follow(run, { selector: { traverseChildren, acceptChild: () => true }, smallValues: true });
    const untraversed = children.filter((path) => !traverseChildren(path));
    expect(pathsOf(changes)).toEqual(['/t', ...untraversed, ...children.filter(traverseChildren)]);
  });
});

describe('large values among small siblings', () => {
  const paths = below('/t', 200);
  const large = paths.slice(70, 73);

  async function withLarge() {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    await plant(run, ['/t', ...paths]);
    for (const path of large) await run.performElsewhere(() => run.other.setData(path, LARGE));
    return { run, faults };
  }

  const largeIn = (changes: readonly TreeChange[]) =>
    pathsOf(changes.filter((change) => 'node' in change && change.node?.text() === LARGE));

  it('are left out of a full batch by our server, and keep their order', async () => {
    const { run } = await withLarge();
    const multiRead = vi.spyOn(run.client.zookeeper, 'multiRead');
    const changes = await follow(run);
    expect([pathsOf(changes), largeIn(changes)]).toEqual([['/t', ...paths], large]);
    const leftOut = multiRead.mock.settledResults
      .flatMap(({ value }) => value)
      .flatMap(({ error }) => error?.path ?? []);
    expect(leftOut).toEqual(['/zookeeper/limits', ...large.slice(1)]);
  });

  it('end the batches of entries$, so that they cost it one round trip at most', async () => {
    const { run } = await withLarge();
    for (const path of paths.slice(73, 90)) await run.performElsewhere(() => run.other.setData(path, LARGE));
    await plant(run, below('/t', 1100, 'more'));
    const multiRead = vi.spyOn(run.client.zookeeper, 'multiRead');
    let count = 0;
    await run.perform(() => watch(run.client, '/t').entries$.subscribe(({ size }) => (count = size)));
    await run.runUntil(() => count > 0, 60_000);
    expect([count, multiRead.mock.calls.map(([reads]) => reads.length)]).toEqual([1300, [1, ...Array(32).fill(32)]]);
  });

  it('never join a batch on a server that knows no limit, also after a lost connection', async () => {
    const { run, faults } = await withLarge();
    const multiRead = dropLimits(run.client);
    const changes = await follow(run);
    faults.push({ direction: 'request', message: run.wire.messages.request + 1, kind: 'cut before' });
    await run.runFor(4000);
    expect([pathsOf(changes), changes.at(-1)]).toEqual([['/t', ...paths], { kind: 'synced', path: '/t', gap: true }]);
    const joined = multiRead.mock.calls.flatMap(([reads]) => reads.map(({ path }) => path));
    expect(joined).toEqual(['/zookeeper/limits', '/zookeeper/limits']);
  });

  it('are read again alone if the program has broken its promise of small values', async () => {
    const { run } = await withLarge();
    const multiRead = dropLimits(run.client);
    const changes = await follow(run, { smallValues: true });
    expect([pathsOf(changes), largeIn(changes), run.states]).toEqual([['/t', ...paths], large, ['CONNECTED']]);
    const failures = multiRead.mock.settledResults.filter(({ type }) => type === 'rejected');
    expect(failures.map(({ value }) => value.code)).toEqual(['FRAME_TOO_LARGE']);
  });
});
