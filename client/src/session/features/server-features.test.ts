import { describe, expect, it } from 'vitest';
import { EventType } from 'zookeeper-protocol-ts';
import { watch } from '../../rx.ts';
import { inWords, listen, started } from '../../watch/watch-stream.fixture.ts';

const PROBE = 'addWatch /zookeeper';
/** On the session's own connection. */
const asked = (server) =>
  server.received.filter((request) => request !== PROBE && /^addWatch|^setWatches2/.test(request)).length;
const probed = (server) => server.received.filter((request) => request === PROBE).length;

/** Each change while it is watched is heard, whatever the server makes of persistent watches. */
async function hearsChanges(server, listener) {
  for (const data of ['one', 'two']) {
    server.write('/a', data);
    await server.clock.advance(3000);
  }
  return listener.heard().filter((words) => words.startsWith('changed'));
}

describe.each([
  ['refuses them, and ends the connection (3.5)', false, 1],
  ['ends the connection before the refusal arrives (3.5)', 'hang up', 4],
  ['refuses them as unreadable (WatchManagerOptimized)', 'unreadable', 1],
])('a server that %s', (_, persistentWatches, questions) => {
  it('costs a stream no connection, and is not asked again once it has answered', async () => {
    const { server, client } = await started({ paths: ['/a'], isOurs: false });
    server.persistentWatches = persistentWatches;
    const listener = listen(inWords);
    const states: string[] = [];
    client.on('state', (state) => states.push(state));
    watch(client, '/a').data$.subscribe(listener);
    await server.clock.advance(20_000);
    watch(client, '/a').children$.subscribe(listen(String));
    expect(await hearsChanges(server, listener)).toEqual(['changed /a - → one', 'changed /a one → two']);
    expect([asked(server), probed(server), states]).toEqual([0, 1, []]);

    server.expire(client.sessionId);
    await server.clock.advance(3000);
    expect(client.state).toBe('RECONNECTED');
    expect(await hearsChanges(server, listener)).toHaveLength(2);
    expect([asked(server), probed(server)]).toEqual([0, persistentWatches === 'hang up' ? 2 : 1]);
    await Promise.all([client.close(), server.clock.advance(3000)]);
  });

  it('is no end for watches that came from another one', async () => {
    const { server, client } = await started({ paths: ['/a', '/b'], isOurs: false });
    const listener = listen(inWords);
    const types: number[] = [];
    watch(client, '/a').data$.subscribe(listener);
    void client.addWatch('/b', ({ type }) => void (type !== -1 && types.push(type)));
    void client.getData('/b', { watcher: ({ type }) => void (type !== -1 && types.push(type)) });
    await server.clock.advance(3000);
    expect(server.watches).not.toEqual([]);

    server.persistentWatches = persistentWatches;
    server.dropConnections();
    await server.clock.advance(20_000);
    expect(client.connected).toBe(true);
    expect(types).toEqual([EventType.PersistentWatchRemoved]);
    expect(await hearsChanges(server, listener)).toHaveLength(2);
    server.write('/b', 'one');
    await server.clock.advance(100);
    expect(types).toEqual([EventType.PersistentWatchRemoved, EventType.NodeDataChanged]);
    expect(asked(server)).toBeLessThanOrEqual(2 + questions);
    await Promise.all([client.close(), server.clock.advance(3000)]);
  });
});
