import { describe, expect, it, vi } from 'vitest';
import { watch } from '../rx.ts';
import { inWords, listen, started } from '../watch/watch-stream.fixture.ts';

const PERSISTENT = ['child /a persistent', 'data /a persistent'];

/** A client whose server has not shown yet what it can do, and a way to subscribe. */
async function unknownServer() {
  const warnings: string[] = [];
  const logger = { debug: vi.fn(), info: vi.fn(), error: vi.fn(), warn: (line: string) => void warnings.push(line) };
  const { server, client } = await started({ paths: ['/a'], logger, isOurs: false });
  const listener = listen(inWords);
  const states: string[] = [];
  client.on('state', (state) => states.push(state));
  const subscribe = () => watch(client, '/a').data$.subscribe(listener);
  const probes = () => server.received.filter((request) => request === 'addWatch /zookeeper').length;
  return { server, client, listener, states, subscribe, probes, warnings };
}

describe('a stream on a server of an unknown version', () => {
  it('waits for one question, which all streams and later sessions share', async () => {
    const { server, client, subscribe, probes } = await unknownServer();
    for (const _ of [1, 2, 3]) subscribe();
    await server.clock.settle();
    expect(server.received.slice(0, 1)).toEqual(['addWatch /zookeeper']);
    expect([server.watches, server.sessions]).toEqual([PERSISTENT, [client.sessionId]]);
    server.expire(client.sessionId);
    await server.clock.advance(3000);
    expect([server.watches, probes()]).toEqual([PERSISTENT, 1]);
  });

  it('waits for a server that refuses the second connection for a moment', async () => {
    const { server, subscribe, warnings } = await unknownServer();
    server.up = false;
    subscribe();
    await server.clock.advance(500);
    server.up = true;
    await server.clock.advance(500);
    expect([server.watches, warnings]).toEqual([PERSISTENT, []]);
  });

  it('uses a one-shot watch if the server goes on refusing, and a later stream gets a persistent one', async () => {
    const { server, client, listener, states, subscribe, probes, warnings } = await unknownServer();
    server.up = false;
    const first = subscribe();
    await server.clock.advance(5000);
    expect([listener.heard(), server.watches, states]).toEqual([['current /a -'], ['data /a once'], []]);
    expect(warnings).toEqual([expect.stringContaining('zk1:2181 takes no second connection')]);
    first.unsubscribe();
    server.up = true;
    await server.clock.advance(5000);
    subscribe();
    await server.clock.advance(60_000);
    expect([server.watches, probes()]).toEqual([PERSISTENT, 1]);
    await Promise.all([client.close(), server.clock.settle()]);
  });

  it('leaves no timer if the client closes between two attempts', async () => {
    const { server, client, subscribe } = await unknownServer();
    server.up = false;
    subscribe();
    await server.clock.advance(5000);
    await Promise.all([client.close(), server.clock.settle()]);
    expect(server.clock.timers).toBe(0);
  });

  it('uses a one-shot watch if the second connection stays silent', async () => {
    const { server, listener, states, subscribe } = await unknownServer();
    vi.spyOn(server.ports.transport, 'connect').mockReturnValueOnce({ write: vi.fn(), close: vi.fn() });
    subscribe();
    // That is the client's connection timeout.
    await server.clock.advance(3000);
    expect([listener.heard(), server.watches, states]).toEqual([['current /a -'], ['data /a once'], []]);
  });

  it('does not take a restart during the question for a refusal', async () => {
    const { server, subscribe, probes } = await unknownServer();
    server.fate = ({ operation }) => {
      if (operation !== 'addWatch' || probes() > 1) return undefined;
      // The other connection ends a moment later.
      server.answers = false;
      return 'lose request';
    };
    subscribe();
    await server.clock.advance(50);
    server.dropConnections();
    server.answers = true;
    await server.clock.advance(3000);
    expect(server.watches).toEqual(PERSISTENT);
  });

  it('ends at once during the question, and sets no watch', async () => {
    const { server, client } = await unknownServer();
    server.fate = ({ operation }) => (operation === 'addWatch' ? 'ignore' : undefined);
    const changes = client.watch('/a')[Symbol.asyncIterator]();
    void changes.next();
    await server.clock.settle();
    await changes.return?.();
    await Promise.all([client.close(), server.clock.settle()]);
    expect([server.received, server.clock.timers]).toEqual([['addWatch /zookeeper', 'closeSession'], 0]);
  });
});

it("a program's own addWatch is sent without a question", async () => {
  const { server, client } = await unknownServer();
  await Promise.all([client.addWatch('/a', () => undefined), server.clock.settle()]);
  expect(server.received).toEqual(['addWatch /a']);
});
