import { gzipSync } from 'node:zlib';
import { lastValueFrom, toArray } from 'rxjs';
import { describe, expect, it, vi } from 'vitest';
import { ErrorCode } from 'zookeeper-protocol-ts';
import { RetryNTimes } from '../connection/retry-policies.ts';
import { SessionFailedError } from '../connection/with-session.ts';
import { InvalidArgumentError, NoAuthError } from '../errors/errors.ts';
import { CuratorFramework } from '../framework/framework.ts';
import { FakeServer } from '../operations/fake-server.fixture.ts';
import { states, watch } from '../rx.ts';
import { build, inWords, inWordsOfChildren, listen, started } from './watch-stream.fixture.ts';

describe.each([
  ['persistent watches', true],
  ['one-shot watches (ZooKeeper 3.5)', false],
])('on %s', (_, persistentWatches) => {
  /** What can't be excluded where a change is not an event. */
  const unsure = persistentWatches ? '' : ' (gap)';

  it('data$ tells the present data, then each change with the old and the new', async () => {
    const { server, client } = await started({ paths: ['/a'], persistentWatches });
    const listener = listen(inWords);
    const subscription = watch(client, '/a').data$.subscribe(listener);
    await server.clock.advance(3000);
    expect(listener.heard()).toEqual(['current /a -']);
    for (const data of ['one', 'two']) {
      server.write('/a', data);
      await server.clock.settle();
    }
    server.remove('/a');
    await server.clock.settle();
    server.make('/a');
    await server.clock.settle();
    expect(listener.heard()).toEqual([
      'changed /a - → one',
      'changed /a one → two',
      `deleted /a two${unsure}`,
      `created /a -${unsure}`,
    ]);
    subscription.unsubscribe();
    await server.clock.settle();
    expect(server.watches).toEqual([]);
  });

  it('data$ tells that there is nothing, and what comes', async () => {
    const { server, client } = await started({ persistentWatches });
    const listener = listen(inWords);
    watch(client, '/a').data$.subscribe(listener);
    await server.clock.advance(3000);
    server.make('/a');
    await server.clock.settle();
    expect(listener.heard()).toEqual(['current /a', `created /a -${unsure}`]);
  });

  it('writes in one go melt into one change with a gap', async () => {
    const { server, client } = await started({ paths: ['/a'], persistentWatches });
    const listener = listen(inWords);
    watch(client, '/a').data$.subscribe(listener);
    await server.clock.advance(3000);
    listener.heard();
    for (const data of ['one', 'two', 'three']) server.write('/a', data);
    await server.clock.settle();
    expect(listener.heard()).toEqual(['changed /a - → three (gap)']);
  });

  it('a znode that was deleted and created again is another one', async () => {
    const { server, client } = await started({ paths: ['/a'], persistentWatches });
    const listener = listen(inWords);
    watch(client, '/a').data$.subscribe(listener);
    await server.clock.advance(3000);
    listener.heard();
    server.remove('/a');
    server.make('/a');
    await server.clock.settle();
    expect(listener.heard()).toEqual(['recreated /a - → - (gap)']);
  });

  it('a znode that came and went leaves a mark', async () => {
    const { server, client } = await started({ persistentWatches });
    const listener = listen(inWords);
    watch(client, '/a').data$.subscribe(listener);
    await server.clock.advance(3000);
    listener.heard();
    server.make('/a');
    server.remove('/a');
    await server.clock.settle();
    expect(listener.heard()).toEqual(['missed /a (gap)']);
  });

  it('exists$ tells of existence alone', async () => {
    const { server, client } = await started({ persistentWatches });
    const listener = listen(({ exists, gap }: { exists: boolean; gap: boolean }) => `${exists}${gap ? ' (gap)' : ''}`);
    watch(client, '/a').exists$.subscribe(listener);
    await server.clock.advance(3000);
    server.make('/a');
    await server.clock.settle();
    server.write('/a', 'x');
    await server.clock.settle();
    server.remove('/a');
    await server.clock.settle();
    expect(listener.heard()).toEqual(['false', `true${unsure}`, `false${unsure}`]);
    expect(server.received).not.toContain('getData /a');
  });

  it('children$ tells who was added and who was removed', async () => {
    const { server, client } = await started({ paths: ['/a', '/a/1'], persistentWatches });
    const listener = listen(inWordsOfChildren);
    const subscription = watch(client, '/a').children$.subscribe(listener);
    await server.clock.advance(3000);
    server.make('/a/2');
    server.make('/a/3');
    await server.clock.settle();
    server.remove('/a/1');
    await server.clock.settle();
    server.remove('/a/2');
    server.make('/a/2');
    await server.clock.settle();
    expect(listener.heard()).toEqual(['+1 - = 1', '+2,3 - = 1,2,3', '+ -1 = 2,3', '+ - = 2,3 (gap)']);
    for (const path of ['/a/2', '/a/3', '/a']) server.remove(path);
    await server.clock.settle();
    expect(listener.heard()).toEqual(['+ -2,3 = missing (gap)']);
    subscription.unsubscribe();
    await server.clock.settle();
    expect(server.watches).toEqual([]);
  });

  it('tree$ tells parents before children, and children first when they go', async () => {
    const { server, client } = await started({ paths: ['/a', '/a/b', '/a/b/c', '/a/d'], persistentWatches });
    const listener = listen(inWords);
    const subscription = watch(client, '/a').tree$.subscribe(listener);
    await server.clock.advance(3000);
    expect(listener.heard()).toEqual([
      'current /a -',
      'current /a/b -',
      'current /a/d -',
      'current /a/b/c -',
      'synced /a',
    ]);
    server.write('/a/b/c', 'x');
    await server.clock.settle();
    server.make('/a/d/e');
    await server.clock.settle();
    server.remove('/a/b/c');
    server.remove('/a/b');
    await server.clock.settle();
    expect(listener.heard()).toEqual([
      'changed /a/b/c - → x',
      `created /a/d/e -${unsure}`,
      `deleted /a/b/c x${unsure}`,
      `deleted /a/b -${unsure}`,
    ]);
    subscription.unsubscribe();
    await server.clock.settle();
    expect(server.watches).toEqual([]);
  });

  it('tree$ of a root that is missing is synced at once, and finds it when it comes', async () => {
    const { server, client } = await started({ persistentWatches });
    const listener = listen(inWords);
    watch(client, '/a').tree$.subscribe(listener);
    await server.clock.advance(3000);
    server.make('/a');
    await server.clock.settle();
    server.make('/a/b');
    await server.clock.settle();
    expect(listener.heard()).toEqual(['synced /a', `created /a -${unsure}`, `created /a/b -${unsure}`]);
  });

  it('an outage hides nothing that is still there: what changed is told, with a gap unless it was one write', async () => {
    const { server, client } = await started({ paths: ['/a', '/a/1', '/b', '/c'], persistentWatches });
    const data = { a: listen(inWords), b: listen(inWords), c: listen(inWords), none: listen(inWords) };
    const children = listen(inWordsOfChildren);
    const tree = listen(inWords);
    watch(client, '/a').children$.subscribe(children);
    watch(client, '/a').tree$.subscribe(tree);
    for (const [name, listener] of Object.entries(data)) watch(client, `/${name}`).data$.subscribe(listener);
    await server.clock.advance(3000);
    for (const listener of [children, tree, ...Object.values(data)]) listener.heard();

    server.stop();
    await server.clock.settle();
    server.write('/a', 'one');
    server.write('/b', 'one');
    server.write('/b', 'two');
    server.remove('/a/1');
    server.make('/a/1');
    server.make('/a/2');
    server.start();
    await server.clock.advance(5000);

    expect(data.a.heard()).toEqual(['changed /a - → one']);
    expect(data.b.heard()).toEqual(['changed /b - → two (gap)']);
    expect(data.c.heard()).toEqual([]);
    expect(data.none.heard()).toEqual(['missed /none (gap)']);
    expect(children.heard()).toEqual(['+2 - = 1,2 (gap)']);
    expect(tree.heard()).toEqual([
      'changed /a - → one',
      'recreated /a/1 - → - (gap)',
      'created /a/2 - (gap)',
      'synced /a (gap)',
    ]);
  });

  it('goes on in a new session', async () => {
    const { server, client } = await started({ paths: ['/a', '/a/1'], persistentWatches });
    const listener = listen(inWords);
    const subscription = watch(client, '/a').tree$.subscribe(listener);
    await server.clock.advance(3000);
    listener.heard();
    server.expire(client.sessionId);
    server.write('/a/1', 'x');
    await server.clock.advance(5000);
    expect(listener.heard()).toEqual(['changed /a/1 - → x', 'synced /a (gap)']);
    server.write('/a/1', 'y');
    await server.clock.settle();
    expect(listener.heard()).toEqual(['changed /a/1 x → y']);
    subscription.unsubscribe();
    await server.clock.settle();
    expect(server.watches).toEqual([]);
  });

  it('leaves nothing behind after 20 rounds of everything', async () => {
    const { server, client } = await started({ paths: ['/a', '/a/b'], persistentWatches });
    await server.clock.advance(3000);
    const { timers } = server.clock;
    for (let round = 0; round < 20; round++) {
      const { data$, exists$, children$, tree$ } = watch(client, round % 2 === 0 ? '/a' : '/none');
      const subscriptions = [data$.subscribe(), exists$.subscribe(), children$.subscribe(), tree$.subscribe()];
      // Also before the watch is set, and while it is read.
      if (round % 5 !== 0) await server.clock.advance(round % 3 === 0 ? 3000 : 0);
      for (const subscription of subscriptions) subscription.unsubscribe();
      await server.clock.advance(3000);
    }
    expect(server.watches).toEqual([]);
    expect(server.clock.timers).toBe(timers);
    await client.close();
    expect(server.clock.timers).toBe(0);
  });

  it('an async loop sees the latest, however slow it is, and removes its watch when it breaks', async () => {
    const { server, client } = await started({ paths: ['/a'], persistentWatches });
    const changes = client.watch('/a');
    const heard: string[] = [];
    const loop = (async () => {
      for await (const change of changes) {
        heard.push(inWords(change));
        if (change.node?.text() === '9') break;
        // Busy.
        await server.clock.settle();
      }
    })();
    await server.clock.advance(3000);
    for (let i = 1; i <= 9; i++) server.write('/a', String(i));
    await server.clock.settle();
    await loop;
    expect(heard).toEqual(['current /a -', 'changed /a - → 9 (gap)']);
    expect(server.watches).toEqual([]);
  });
});

describe('on one path', () => {
  it('a tree and a znode share the mode of the server, and lose no event', async () => {
    const { server, client } = await started({ paths: ['/a', '/a/b'] });
    const [tree, children, data] = [listen(inWords), listen(inWordsOfChildren), listen(inWords)];
    const { tree$, children$, data$ } = watch(client, '/a');
    // In one go: the server has been asked for the one before it knows of the others.
    const subscriptions = [tree$.subscribe(tree), children$.subscribe(children), data$.subscribe(data)];
    await server.clock.settle();
    for (const listener of [tree, children, data]) listener.heard();
    server.write('/a/b', 'x');
    server.make('/a/c');
    await server.clock.settle();
    expect(tree.heard()).toEqual(['changed /a/b - → x', 'created /a/c -']);
    expect(children.heard()).toEqual(['+c - = b,c']);
    expect(data.heard()).toEqual([]);
    subscriptions[0]?.unsubscribe();
    await server.clock.settle();
    server.make('/a/d');
    server.write('/a', 'x');
    await server.clock.settle();
    expect(children.heard()).toEqual(['+d - = b,c,d']);
    expect(data.heard()).toEqual(['changed /a - → x']);
    for (const subscription of subscriptions) subscription.unsubscribe();
    await server.clock.settle();
    expect(server.watches).toEqual([]);
  });

  it("somebody's one-shot watch does not use up a stream's", async () => {
    const { server, client } = await started({ paths: ['/a', '/a/b'] });
    const tree = listen(inWords);
    watch(client, '/a').tree$.subscribe(tree);
    await server.clock.settle();
    tree.heard();
    const events: string[] = [];
    await client.zookeeper.getData('/a', { watcher: ({ path }) => events.push(path) });
    for (const path of ['/a', '/a/b', '/a']) {
      server.write(path, 'x');
      await server.clock.settle();
    }
    expect(tree.heard()).toEqual(['changed /a - → x', 'changed /a/b - → x', 'changed /a x → x']);
    expect(events).toEqual(['/a']);
  });
});

describe('a stream', () => {
  it('sets its watch again when somebody removes all watches of its path', async () => {
    const { server, client } = await started({ paths: ['/a'] });
    const listener = listen(inWords);
    watch(client, '/a').data$.subscribe(listener);
    await server.clock.settle();
    await client.zookeeper.removeWatches('/a');
    await server.clock.settle();
    server.write('/a', 'x');
    await server.clock.settle();
    expect(listener.heard()).toEqual(['current /a -', 'changed /a - → x']);
  });

  it('names paths below the namespace', async () => {
    const { server, client } = await started({ paths: ['/ns', '/ns/a', '/ns/a/b'], namespace: 'ns' });
    const [tree, data] = [listen(inWords), listen(inWords)];
    watch(client, '/').tree$.subscribe(tree);
    watch(client, '/a').data$.subscribe(data);
    await server.clock.settle();
    expect(tree.heard()).toEqual(['current / -', 'current /a -', 'current /a/b -', 'synced /']);
    expect(data.heard()).toEqual(['current /a -']);
    expect(server.watches).toEqual([
      'child /ns recursive',
      'child /ns/a persistent',
      'data /ns recursive',
      'data /ns/a persistent',
    ]);
  });

  it('ends when the client is closed, and fails when it was closed before or never started', async () => {
    const { server, client } = await started({ paths: ['/a'] });
    const listener = listen(inWords);
    watch(client, '/a').data$.subscribe(listener);
    await server.clock.settle();
    listener.heard();
    await client.close();
    await server.clock.settle();
    expect(listener.heard()).toEqual(['complete']);
    expect(server.clock.timers).toBe(0);
    const late = listen(inWords);
    watch(client, '/a').data$.subscribe(late);
    watch(build(server), '/a').data$.subscribe(late);
    await server.clock.settle();
    expect(late.heard().sort()).toEqual(['ClientClosedError', 'IllegalStateError']);
  });

  it('tells what was written, of a client that compresses, and of data that are not compressed what is stored', async () => {
    const server = new FakeServer();
    const client = CuratorFramework.builder()
      .connectString(server.connectString)
      .retryPolicy(new RetryNTimes(1, 100))
      .enableCompression()
      .ensembleTracker(false)
      .ports(server.ports)
      .build()
      .start();
    const errors: unknown[] = [];
    client.on('error', ({ code, path }) => errors.push([code, path]));
    await server.clock.settle();
    const writing = client.create('/a', { data: 'packed' });
    await vi.waitFor(() => server.clock.settle().then(() => expect(server.dataOf('/a')).toBeDefined()));
    await writing;
    server.make('/plain');
    server.write('/plain', 'as it is');
    const listeners = ['data$', 'tree$'].map((stream) => {
      const listener = listen(inWords);
      for (const path of ['/a', '/plain']) watch(client, path)[stream].subscribe(listener);
      return listener;
    });
    const heard = listeners.map(() => new Set());
    await vi.waitFor(async () => {
      await server.clock.settle();
      for (const [index, listener] of listeners.entries())
        for (const words of listener.heard()) heard[index]?.add(words);
      expect(heard[0]).toEqual(new Set(['current /a packed', 'current /plain as it is']));
      expect(heard[1]).toEqual(new Set(['current /a packed', 'current /plain as it is', 'synced /a', 'synced /plain']));
    });
    const problem = ['DATA_INCONSISTENCY', '/plain'];
    expect(errors).toEqual([problem, problem]);
    await Promise.all([client.close(), server.clock.advance(3000)]);
  });

  it('tells compressed data as they were written where it is asked to, of a client that does not compress', async () => {
    const { server, client } = await started({ paths: ['/a'] });
    server.write('/a', gzipSync('packed'));
    const asStored = listen(inWords);
    const heard: unknown[] = [];
    watch(client, '/a').data$.subscribe(asStored);
    const { data$, tree$, values$ } = watch(client, '/a', { decompressed: true });
    data$.subscribe(({ node }) => heard.push(['data$', node?.text()]));
    tree$.subscribe((change) => change.kind !== 'synced' && heard.push(['tree$', change.node?.text()]));
    values$((node) => node.text()).subscribe((value) => heard.push(['values$', value]));
    await vi.waitFor(async () => {
      await server.clock.settle();
      expect(heard.sort()).toEqual(['data$', 'tree$', 'values$'].map((stream) => [stream, 'packed']));
    });
    expect(asStored.heard()).toEqual([`current /a ${gzipSync('packed')}`]);
  });

  it('tells a part of a tree, and keeps no data, where that is asked for', async () => {
    const { server, client } = await started({ paths: ['/a', '/a/b', '/a/b/c', '/a/x'] });
    const selector = { acceptChild: (path) => path !== '/a/x', traverseChildren: (path) => path === '/a' };
    const tree = listen(inWords);
    watch(client, '/a', { selector, keepData: false }).tree$.subscribe(tree);
    await server.clock.settle();
    expect(tree.heard()).toEqual(['current /a -', 'current /a/b -', 'synced /a']);
    for (const path of ['/a/x', '/a/b/c', '/a/b']) server.write(path, 'one');
    await server.clock.settle();
    server.write('/a/b', 'two');
    await server.clock.settle();
    expect(tree.heard()).toEqual(['changed /a/b - → one', 'changed /a/b - → two']);
    expect(server.received).not.toContain('getData /a/x');
  });

  it('refuses a selector that is none at the call', async () => {
    const { client } = await started();
    for (const selector of [null, {}, { acceptChild: () => true }]) {
      expect(() => watch(client, '/a', { selector })).toThrow(InvalidArgumentError);
      expect(() => client.watch('/a', { recursive: true, selector })).toThrow(InvalidArgumentError);
    }
  });

  it.each([
    ['is followed by another', (server, { sessionId }) => server.expire(sessionId)],
    ['is over while no server is there', (server) => server.stop()],
  ])('of one session ends with it when it %s', async (_, end) => {
    const { server, client } = await started({ paths: ['/a'] });
    const [inside, outside, loop] = [listen(inWords), listen(inWords), listen(inWords)];
    const work = client.withSession(
      async ({ client: inSession }) => {
        watch(inSession, '/a').data$.subscribe(inside);
        for await (const change of inSession.watch('/a')) loop.next(change);
      },
      { mode: 'FAIL' },
    );
    const outcome = expect(work).rejects.toBeInstanceOf(SessionFailedError);
    watch(client, '/a').data$.subscribe(outside);
    await server.clock.settle();
    end(server, client);
    await server.clock.advance(10_000);
    await outcome;
    expect(inside.heard()).toEqual(['current /a -', 'SessionFailedError']);
    expect(loop.heard()).toEqual(['current /a -']);
    expect(outside.heard()).toEqual(['current /a -']);
  });

  it('fails when reading is not permitted, and takes its watch along', async () => {
    const { server, client } = await started({ paths: ['/a'] });
    server.fate = ({ operation }) => (operation === 'getData' ? ErrorCode.NO_AUTH : undefined);
    await expect(lastValueFrom(watch(client, '/a').data$.pipe(toArray()))).rejects.toBeInstanceOf(NoAuthError);
    await server.clock.settle();
    expect(server.watches).toEqual([]);
  });

  it('tries again after a refusal that passes', async () => {
    const { server, client } = await started({ paths: ['/a'] });
    let refusals = 2;
    server.fate = ({ operation }) => (operation === 'getData' && refusals-- > 0 ? ErrorCode.THROTTLED_OP : undefined);
    const listener = listen(inWords);
    watch(client, '/a').data$.subscribe(listener);
    await server.clock.advance(1000);
    expect(listener.heard()).toEqual(['current /a -']);
  });

  it('refuses a bad path at the call', async () => {
    const { client } = await started();
    expect(() => watch(client, 'a')).toThrow('path');
  });
});

describe('states', () => {
  it('are the present one, then each as it comes; complete on close', async () => {
    const { server, client } = await started();
    const [early, gone, late] = [listen(String), listen(String), listen(String)];
    states(client).subscribe(early);
    states(client).subscribe(gone).unsubscribe();
    server.dropConnections();
    await server.clock.advance(3000);
    await client.close();
    states(client).subscribe(late);
    expect(early.heard()).toEqual(['CONNECTED', 'SUSPENDED', 'RECONNECTED', 'complete']);
    expect(gone.heard()).toEqual(['CONNECTED']);
    expect(late.heard()).toEqual(['ClientClosedError']);
  });
});
