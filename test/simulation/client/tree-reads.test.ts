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

/** The changes of the tree at `/t`, from the first `synced` back. */
async function follow(run: ClientWorld, options = {}): Promise<TreeChange[]> {
  const changes: TreeChange[] = [];
  await run.perform(() => watch(run.client, '/t', options).tree$.subscribe((change) => changes.push(change)));
  await run.runUntil(() => changes.at(-1)?.kind === 'synced', 60_000);
  return changes;
}

const pathsOf = (changes: readonly TreeChange[]) =>
  changes.filter(({ kind }) => kind !== 'synced').map(({ path }) => path);

/** Each starts to follow `/t`, and returns a function that counts the children that it knows. */
const FOLLOWERS: Record<string, (client: CuratorFramework) => () => number> = {
  tree$(client) {
    let count = -1;
    watch(client, '/t').tree$.subscribe(({ kind }) => (count += Number(kind === 'current')));
    return () => count;
  },
  entries$(client) {
    let count = 0;
    watch(client, '/t').entries$.subscribe(({ size }) => (count = size));
    return () => count;
  },
  'client.watch'(client) {
    let count = -1;
    void (async () => {
      for await (const { kind } of client.watch('/t', { recursive: true })) count += Number(kind === 'current');
    })();
    return () => count;
  },
  CuratorCache(client) {
    const cache = new CuratorCache(client, '/t');
    void cache.start();
    return () => cache.size - 1;
  },
  TreeCache(client) {
    const cache = new TreeCache(client, '/t');
    void cache.start();
    return () => cache.getCurrentChildren('/t')?.size ?? 0;
  },
  PathChildrenCache(client) {
    const cache = new PathChildrenCache(client, '/t');
    void cache.start();
    return () => cache.getCurrentData().length;
  },
};

it.each(Object.entries(FOLLOWERS))(
  '%s reads 640 small znodes with at most 60 requests, also after a lost connection',
  async (_, start) => {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    await plant(run, ['/t', ...below('/t', 640)]);
    const count = await run.perform(() => start(run.client));
    await run.runFor(500);
    const first = run.wire.messages.request;
    faults.push({ direction: 'request', message: first + 1, kind: 'cut before' });
    await run.runFor(4000);
    expect([count(), run.states.at(-1)]).toEqual([640, 'RECONNECTED']);
    for (const requests of [first, run.wire.messages.request - first]) {
      expect(requests).toBeGreaterThan(40);
      expect(requests).toBeLessThanOrEqual(60);
    }
  },
);

describe.each(['LATEST', 'ZOOKEEPER_3_5'] as const)('with the compatibility %s', (zookeeperCompatibility) => {
  it('a tree is reported level by level and name by name, without what is unreadable', async () => {
    const run = await connected({ zookeeperCompatibility });
    const errors: unknown[] = [];
    run.client.on('error', (error) => errors.push(error));
    const children = below('/t', 100);
    const grandchildren = children.flatMap((path, at) => below(path, at % 3 === 0 ? at % 7 : 0));
    await plant(run, ['/t', ...children, ...grandchildren]);
    await run.performElsewhere(() => run.other.setACL('/t/0012', UNREADABLE));
    const multiRead = vi.spyOn(run.client.zookeeper, 'multiRead');
    const readable = ['/t', ...children, ...grandchildren].filter((path) => !path.startsWith('/t/0012'));
    expect(pathsOf(await follow(run))).toEqual(readable);
    expect(errors).toEqual([expect.objectContaining({ name: 'NoAuthError', path: '/t/0012' })]);
    expect(multiRead.mock.calls.length > 0).toBe(zookeeperCompatibility === 'LATEST');
  });

  it('each round reports first the znodes that a selector does not traverse', async () => {
    const run = await connected({ zookeeperCompatibility });
    const children = below('/t', 64);
    await plant(run, ['/t', ...children]);
    const traverseChildren = (path: string) => !/[13579]$/.test(path);
    const changes = await follow(run, { selector: { traverseChildren, acceptChild: () => true } });
    const untraversed = children.filter((path) => !traverseChildren(path));
    expect(pathsOf(changes)).toEqual(['/t', ...untraversed, ...children.filter(traverseChildren)]);
  });
});

describe('large values', () => {
  it('are read one by one, also beside a folder of small ones', { tags: ['long'] }, async () => {
    const run = await connected();
    await plant(run, ['/t', '/t/a', '/t/b', ...below('/t/a', 100)]);
    for (const path of below('/t/b', 70)) await plant(run, [path], LARGE);
    const multiRead = vi.spyOn(run.client.zookeeper, 'multiRead');
    expect(pathsOf(await follow(run))).toHaveLength(173);
    const joined = multiRead.mock.calls.flatMap(([reads]) => reads.map(({ path }) => path));
    expect(joined).toEqual(below('/t/a', 100));
  });

  it('among small siblings cost one refused request, and keep their order', async () => {
    const run = await connected();
    const paths = below('/t', 200);
    await plant(run, ['/t', ...paths]);
    for (const path of paths.slice(70, 73)) await run.performElsewhere(() => run.other.setData(path, LARGE));
    const multiRead = vi.spyOn(run.client.zookeeper, 'multiRead');
    const changes = await follow(run);
    expect(pathsOf(changes)).toEqual(['/t', ...paths]);
    expect(changes.filter((change) => 'node' in change && change.node?.text() === LARGE)).toHaveLength(3);
    const refusals = multiRead.mock.settledResults.filter(({ type }) => type === 'rejected');
    // The server has refused it. A reply that the client had skipped would be FRAME_TOO_LARGE.
    expect(refusals.map(({ value }) => value.code)).toEqual(['MARSHALLING_ERROR']);
    expect(run.states).toEqual(['CONNECTED']);
  });
});
