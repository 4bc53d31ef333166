/** How often watchers of reads are called: by programs that read again in each call, as most do that come from other clients. */
import { afterEach, describe, expect, it } from 'vitest';
import { EventType, eventTypeName } from 'zookeeper-protocol-ts';
import { RetryNTimes } from '../connection/retry-policies.ts';
import { CuratorFramework } from '../framework/framework.ts';
import { FakeServer } from '../operations/fake-server.fixture.ts';
import type { WatchedEvent } from './watch-registry.ts';

const opened: { client: CuratorFramework; server: FakeServer }[] = [];
afterEach(async () => {
  for (const { client, server } of opened.splice(0)) {
    const closed = client.close();
    await server.clock.advance(1000);
    await closed;
  }
});

async function started({ connectionEvents = false, namespace = '' } = {}) {
  const server = new FakeServer();
  for (const path of ['/app', '/app/a', '/app/b']) server.make(path);
  const client = CuratorFramework.builder()
    .connectString(server.connectString)
    .sessionTimeoutMs(9000)
    .connectionTimeoutMs(3000)
    .retryPolicy(new RetryNTimes(5, 1000))
    .ensembleTracker(false)
    .namespace(namespace)
    .connectionEvents(connectionEvents)
    .ports(server.ports)
    .build()
    .start();
  opened.push({ client, server });
  await server.clock.settle();
  const calls: string[] = [];
  const note = ({ type, path }: WatchedEvent) => calls.push(`${eventTypeName(type)} ${path}`);
  const outage = async () => {
    server.dropConnections();
    await server.clock.advance(3000);
  };
  const expire = async () => {
    server.expire(client.sessionId);
    await server.clock.advance(3000);
  };
  return { server, client, calls, note, outage, expire, heard: () => calls.splice(0) };
}

describe('a watcher that reads again in each call', () => {
  async function looping(options = {}) {
    const setting = await started(options);
    const { client, server, note } = setting;
    const read = async (): Promise<void> => {
      await client.getData('/app/a', {
        watcher: (event) => {
          note(event);
          return read();
        },
      });
    };
    await Promise.all([read(), server.clock.settle()]);
    return setting;
  }

  it('is called once for a change, however many outages there were', async () => {
    const { server, outage, heard } = await looping();
    for (let i = 0; i < 4; i++) await outage();
    expect(heard()).toEqual([]);
    server.write('/app/a', 'x');
    await server.clock.advance(1000);
    expect(heard()).toEqual(['NodeDataChanged /app/a']);
  });

  it('is called once when the session after a lost one is connected, and goes on there', async () => {
    const { server, expire, heard } = await looping();
    for (let i = 0; i < 3; i++) {
      await expire();
      expect(heard()).toEqual(['None /app/a']);
    }
    server.write('/app/a', 'x');
    await server.clock.advance(1000);
    expect(heard()).toEqual(['NodeDataChanged /app/a']);
  });

  it('is called once after an outage that was longer than the session', async () => {
    const { server, heard } = await looping();
    server.stop();
    await server.clock.advance(60_000);
    expect(heard()).toEqual([]);
    server.start();
    await server.clock.advance(10_000);
    expect(heard()).toEqual(['None /app/a']);
  });

  it('is not called when the client is closed', async () => {
    const { server, client, heard } = await looping();
    const closed = client.close();
    await server.clock.advance(1000);
    await closed;
    expect(heard()).toEqual([]);
  });
});

describe('after a lost session', () => {
  it('a function is called once for each path that it watches, with the client’s path', async () => {
    const { server, client, note, expire, heard } = await started({ namespace: 'app' });
    const reads = [
      client.getData('/a', { watcher: note }),
      client.getChildren('/a', { watcher: note }),
      client.checkExists('/b', { watcher: note }),
      client.checkExists('/missing', { watcher: note }),
    ];
    await server.clock.settle();
    await Promise.all(reads);
    await expire();
    expect(heard().sort()).toEqual(['None /a', 'None /b', 'None /missing']);
    await expire();
    expect(heard()).toEqual([]);
  });

  it('a watch that was taken away in between is forgotten', async () => {
    const { server, client, note, heard } = await started();
    const view = client.newWatcherRemoveCuratorFramework();
    const reads = [client.getData('/app/a', { watcher: note }), view.getData('/app/b', { watcher: note })];
    await server.clock.settle();
    await Promise.all(reads);
    server.stop();
    await server.clock.advance(60_000);
    await Promise.all([
      client.removeWatches('/app/a', { watcher: note }),
      view.removeWatchers(),
      server.clock.settle(),
    ]);
    expect(heard()).toEqual(['DataWatchRemoved /app/a', 'DataWatchRemoved /app/b']);
    server.start();
    await server.clock.advance(10_000);
    expect(heard()).toEqual([]);
  });
});

it('with connectionEvents, a watcher hears of the connection until the session is over', async () => {
  const { server, client, outage, expire } = await started({ connectionEvents: true });
  const states: (string | undefined)[] = [];
  const read = client.getData('/app/a', {
    watcher: ({ type, state, path }) => states.push(`${eventTypeName(type)} ${state} ${path}`),
  });
  await server.clock.settle();
  await read;
  await outage();
  await expire();
  expect(states).toEqual(['None 0 ', 'None 3 ', 'None 0 ', 'None -112 ']);
});

it('a persistent watcher hears of the connection', async () => {
  const { server, client, outage } = await started();
  const types: EventType[] = [];
  const added = client.addWatch('/app', ({ type }) => types.push(type));
  await server.clock.settle();
  await added;
  await outage();
  expect(types).toEqual([EventType.None, EventType.None]);
});

describe('what a watcher throws', () => {
  it.each<[string, () => unknown]>([
    ['at once', () => JSON.parse('{')],
    ['later', async () => JSON.parse('{')],
    [
      'as a promise of another library',
      // biome-ignore lint/suspicious/noThenProperty: that is what makes it a promise
      () => ({ then: (_: unknown, reject: (e: unknown) => void) => reject(new SyntaxError('x')) }),
    ],
  ])('%s is an error event of the client, also through its views', async (_, watcher) => {
    const { server, client } = await started({ namespace: 'app' });
    const errors: unknown[] = [];
    client.on('error', (error) => {
      errors.push(error);
      throw new Error('a listener of errors that fails is not told of itself');
    });
    const view = client.newWatcherRemoveCuratorFramework();
    const reads = [client.getData('/a', { watcher }), view.getData('/b', { watcher: () => watcher() })];
    await server.clock.settle();
    await Promise.all(reads);
    server.write('/app/a', 'x');
    server.write('/app/b', 'x');
    await server.clock.settle();
    expect(errors).toEqual([expect.any(SyntaxError), expect.any(SyntaxError)]);
  });

  it('so is what a listener of states throws', async () => {
    const { client, outage } = await started();
    const errors: unknown[] = [];
    client.on('error', (error) => errors.push(error));
    client.on('state', async (state) => JSON.parse(state));
    await outage();
    expect(errors).toEqual([expect.any(SyntaxError), expect.any(SyntaxError)]);
  });
});
