import { describe, expect, it } from 'vitest';
import { ErrorCode, EventType, KeeperState } from 'zookeeper-protocol-ts';
import { ITEM_BYTES, STALE_PATHS_BYTES_MAX } from '../checks/memory-limits.ts';
import { internalsOf } from '../client-internals.ts';
import { NoAuthError, NoNodeError } from '../errors/errors.ts';
import type { FakeServer } from '../operations/fake-server.fixture.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import type { WatchStreamOptions } from './change-stream.ts';
import { TreeView } from './tree-view.ts';
import { inWords, type Setting, started } from './watch-stream.fixture.ts';
import type { TreeChange } from './znode-change.ts';

interface LoopSetting extends Setting {
  readonly options?: WatchStreamOptions;
  readonly fate?: FakeServer['fate'];
}

/** A loop over the tree at `path`, and what it was told since the last call of `told`. */
async function looping(path: string, { options, fate = () => undefined, ...setting }: LoopSetting) {
  const { server, client } = await started(setting);
  server.fate = fate;
  const errors: unknown[] = [];
  client.on('error', (error) => errors.push(error));
  const stop = new AbortController();
  const changes: TreeChange[] = [];
  const end = (async () => {
    const tree = client.watch(path, { recursive: true, ...options, signal: stop.signal });
    for await (const change of tree) changes.push(change);
  })();
  end.catch(() => undefined);
  await server.clock.advance(3000);
  const told = (): string[] => changes.splice(0).map(inWords);
  /** Ends the loop. */
  const close = async (): Promise<void> => {
    stop.abort('enough');
    await expect(end).rejects.toBe('enough');
    await server.clock.settle();
    expect(server.watches).toEqual([]);
  };
  return { server, errors, changes, told, end, close };
}

describe('a tree that changes faster than it is read', () => {
  const paths = Array.from({ length: 10_000 }, (_, i) => `/a/${i}`);

  /** A view that has been read, and how it is read from then on. */
  async function viewed(children = ['0']) {
    const { client } = await started();
    const view = new TreeView(internalsOf(client).watchScope, { server: '/a', user: '/a' });
    const reads: string[] = [];
    const stat = { czxid: 1n, mzxid: 1n, numChildren: 1 };
    const zk = {
      offers: () => false,
      getData: async (path: string) => {
        reads.push(path);
        return { data: Buffer.alloc(0), stat };
      },
      getChildren: async (path: string) => ({ children: path === '/a' ? children : [], stat }),
    };
    const readAll = async () => {
      reads.length = 0;
      while (view.isStale) await view.read({ zk: zk as unknown as ZooKeeper, watcher: undefined });
      return reads;
    };
    const tell = (path: string) =>
      view.onEvent({ type: EventType.NodeDataChanged, path, state: KeeperState.SyncConnected });
    await readAll();
    return { readAll, tell };
  }

  it.each([
    [
      'many short',
      Array.from(
        { length: Math.ceil(STALE_PATHS_BYTES_MAX / (ITEM_BYTES + 6)) + 1 },
        (_, i) => `/a/${i.toString(36).padStart(3, '0')}`,
      ),
    ],
    ['a few long', paths.slice(0, 12).map((path) => path.padEnd(1_000_000, 'x'))],
  ])('is read anew when events have named 10 MiB in %s paths', async (_, named) => {
    const { readAll, tell } = await viewed();
    for (const path of named) tell(path);
    expect(await readAll()).toEqual(['/a', '/a/0']);
    // Once, and not at each event from then on.
    tell('/a/0');
    expect(await readAll()).toEqual(['/a/0']);
  });

  it('is read path by path if events have named all znodes of a large tree, but anew after twice as many', async () => {
    const names = Array.from({ length: 12_000 }, (_, i) => `${i}`);
    const { readAll, tell } = await viewed(names);
    for (const name of names) tell(`/a/${name}`);
    expect(await readAll()).toEqual(names.map((name) => `/a/${name}`));
    for (const name of names) for (const prefix of ['', 'new-']) tell(`/a/${prefix}${name}`);
    expect((await readAll())[0]).toBe('/a');
  });

  it('is read path by path as long as fewer wait, however many there have been', async () => {
    const { readAll, tell } = await viewed();
    for (let round = 0; round < 3; round++) {
      for (const path of paths.slice(0, 6000)) tell(path);
      expect(await readAll()).toHaveLength(6000);
    }
  });
});

// Servers before 3.9 send events also for what a client may not read.
it('a tree is synced after 32 further rounds, although an unreadable znode is written in each', async () => {
  const { client } = await started();
  client.on('error', () => undefined);
  const view = new TreeView(internalsOf(client).watchScope, { server: '/a', user: '/a' });
  const stat = { czxid: 1n, mzxid: 1n, numChildren: 1 };
  const zk = {
    getData: async (path: string) => {
      if (path === '/a') return { data: Buffer.alloc(0), stat };
      view.onEvent({ type: EventType.NodeDataChanged, path, state: KeeperState.SyncConnected });
      throw new NoAuthError(path);
    },
    getChildren: async () => ({ children: ['secret'], stat }),
  };
  let rounds = 0;
  for (; !view.isSynced && rounds < 100; rounds++)
    await view.read({ zk: zk as unknown as ZooKeeper, watcher: undefined });
  expect(rounds).toBe(3 + 32);
});

it('a tree finds a child whose events came before those of its recreated parent', async () => {
  const { client } = await started();
  const view = new TreeView(internalsOf(client).watchScope, { server: '/a', user: '/a' });
  const there = new Set(['/a']);
  const zk = {
    getData: async (path: string) => {
      if (!there.has(path)) throw new NoNodeError(path);
      return { data: Buffer.alloc(0), stat: { czxid: 1n, mzxid: 1n, numChildren: 0 } };
    },
  };
  const read = () => view.read({ zk: zk as unknown as ZooKeeper, watcher: undefined });
  const tell = (type: EventType, ...paths: string[]) => {
    for (const path of paths) view.onEvent({ type, path, state: KeeperState.SyncConnected });
  };
  await read();
  tell(EventType.NodeCreated, '/a/b');
  const reading = read();
  tell(EventType.NodeCreated, '/a/b/c');
  tell(EventType.NodeDeleted, '/a/b/c', '/a/b');
  await reading;
  there.add('/a/b').add('/a/b/c');
  tell(EventType.NodeCreated, '/a/b', '/a/b/c');
  while (view.isStale) await read();
  const told: string[] = [];
  for (let change = view.take(); change !== undefined; change = view.take()) told.push(change.path);
  expect(told).toEqual(['/a', '/a/b', '/a/b/c', '/a']);
});

const kinds = [
  ['persistent watches', true],
  ['one-shot watches (ZooKeeper 3.5)', false],
] as const;

describe.each(kinds)('a tree on %s', (_, persistentWatches) => {
  const unsure = persistentWatches ? '' : ' (gap)';

  // Guards against CURATOR-476: a cache does not initialize if a child vanishes meanwhile.
  it('of which a part is selected is read, watched and told no further', async () => {
    const selector = {
      acceptChild: (path: string) => path !== '/x',
      traverseChildren: (path: string) => path === '/',
    };
    const paths = ['/a', '/a/b', '/a/b/c', '/a/x', '/a/x/y'];
    const options = { selector };
    const { server, told, close } = await looping('/', { paths, persistentWatches, namespace: 'a', options });
    expect(told()).toEqual(['current / -', 'current /b -', 'synced /']);
    server.write('/a/x/y', '1');
    server.write('/a/b/c', '1');
    server.write('/a/b', '1');
    server.make('/a/b/d');
    server.make('/a/z');
    await server.clock.settle();
    expect(told()).toEqual(['changed /b - → 1', `created /z -${unsure}`]);
    server.dropConnections();
    await server.clock.advance(3000);
    expect(told()).toEqual(['synced / (gap)']);
    server.remove('/a/z');
    await server.clock.settle();
    expect(told()).toEqual([`deleted /z -${unsure}`]);
    const reads = new Set(server.received.filter((request) => /^get/.test(request)));
    expect([...reads].sort()).toEqual(['getChildren2 /a', 'getData /a', 'getData /a/b', 'getData /a/z']);
    await close();
  });

  it('ends with the error of its selector, also when that comes with an event', async () => {
    const fault = new Error('of the selector');
    const acceptChild = (path: string) => {
      if (path === '/a/bad') throw fault;
      return true;
    };
    const options = { selector: { acceptChild, traverseChildren: () => true } };
    const { server, told, end } = await looping('/a', { paths: ['/a', '/a/b'], persistentWatches, options });
    expect(told()).toEqual(['current /a -', 'current /a/b -', 'synced /a']);
    server.make('/a/bad');
    await server.clock.settle();
    await expect(end).rejects.toBe(fault);
    expect(server.watches).toEqual([]);
  });

  it('without keepData holds no data of what it has told', async () => {
    const options = { keepData: false };
    const { server, changes, close } = await looping('/a', { paths: ['/a', '/a/b'], persistentWatches, options });
    const datum = (change: TreeChange | undefined) =>
      change?.kind === 'synced' ? undefined : [change?.kind, change?.oldNode?.text(), change?.node?.text()];
    changes.length = 0;
    server.write('/a/b', 'one');
    await server.clock.settle();
    server.write('/a/b', 'two');
    await server.clock.settle();
    server.remove('/a/b');
    await server.clock.settle();
    expect(changes.map(datum)).toEqual([
      ['changed', '', 'one'],
      ['changed', '', 'two'],
      ['deleted', '', undefined],
    ]);
    server.dropConnections();
    await server.clock.advance(3000);
    expect(changes.map(({ kind }) => kind).slice(3)).toEqual(['synced']);
    await close();
  });

  it('goes on without what may not be read, reports it once, and tells it when it can be read', async () => {
    const paths = ['/a', '/a/b', '/a/b/c', '/a/d'];
    let isHidden = true;
    const fate: FakeServer['fate'] = ({ operation, path }) =>
      isHidden && operation.startsWith('get') && path.startsWith('/a/b') ? ErrorCode.NO_AUTH : undefined;
    const { server, errors, told, close } = await looping('/a', { paths, persistentWatches, fate });
    expect(told()).toEqual(['current /a -', 'current /a/d -', 'synced /a']);
    expect(errors).toEqual([expect.objectContaining({ name: 'NoAuthError', path: '/a/b' })]);

    // Neither its changes nor an outage make it a new failure.
    server.write('/a/b', '1');
    server.write('/a/b/c', '1');
    server.write('/a/d', '1');
    await server.clock.settle();
    server.dropConnections();
    await server.clock.advance(3000);
    expect(told()).toEqual(['changed /a/d - → 1', 'synced /a (gap)']);
    expect(errors).toHaveLength(1);

    isHidden = false;
    if (persistentWatches) {
      server.write('/a/b', '2');
      await server.clock.settle();
    } else {
      server.dropConnections();
      await server.clock.advance(3000);
    }
    expect(told().filter((change) => !change.startsWith('synced'))).toEqual([
      expect.stringMatching(/^created \/a\/b \S/),
      'created /a/b/c 1 (gap)',
    ]);

    isHidden = true;
    server.dropConnections();
    await server.clock.advance(3000);
    expect(told()).toEqual([
      'deleted /a/b/c 1 (gap)',
      expect.stringMatching(/^deleted \/a\/b \S \(gap\)$/),
      'synced /a (gap)',
    ]);
    expect(errors).toHaveLength(2);
    await close();
  });

  it('ends where its root may not be read', async () => {
    const fate: FakeServer['fate'] = ({ operation }) => (operation === 'getData' ? ErrorCode.NO_AUTH : undefined);
    const { end } = await looping('/a', { paths: ['/a'], persistentWatches, fate });
    await expect(end).rejects.toBeInstanceOf(NoAuthError);
  });
});
