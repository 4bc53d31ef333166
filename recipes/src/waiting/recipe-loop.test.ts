import { describe, expect, it, vi } from 'vitest';
import { ConnectionLossError, NoAuthError } from 'zookeeper-client-ts';
import { FakeServers, settle } from '../fake-client.fixture.ts';
import { OneShotWatches } from './one-shot-watches.ts';
import { done, type Next, PAUSE, RecipeLoop, type RunOptions, SLEEP } from './recipe-loop.ts';
import { runInOrder } from './run-in-order.ts';

function start(step: (count: number) => Next<string> | Promise<Next<string>>, options?: RunOptions) {
  const client = new FakeServers().newClient().start();
  const loop = new RecipeLoop(client.framework, '/p');
  const spies = [vi.spyOn(client, 'on'), vi.spyOn(client.clock, 'after')];
  const run = { client, loop, spies, steps: 0 };
  return Object.assign(run, { result: loop.run(() => step(++run.steps), options).catch((error: unknown) => error) });
}

const failing = (error: Error) => (count: number) => (count === 1 ? Promise.reject(error) : done('second'));

describe('RecipeLoop', () => {
  it('needs no listener and no timer for a first step that succeeds', async () => {
    const { result, spies } = start(() => done('first'));
    expect(await result).toBe('first');
    for (const spy of spies) expect(spy).not.toHaveBeenCalled();
  });

  describe.each(['during the step', 'during the sleep'])('%s', (moment) => {
    it.each(['wake', 'state', 'close', 'abort'] as const)('notices %s', async (event) => {
      const abort = new AbortController();
      const run = start(async (count) => (count === 1 ? SLEEP : done('second')), { signal: abort.signal });
      if (moment === 'during the sleep') await settle();
      if (event === 'wake') run.loop.wake();
      if (event === 'state') run.client.reconnect();
      if (event === 'close') run.client.close();
      if (event === 'abort') abort.abort('reason');
      const closed = expect.objectContaining({ code: 'CLIENT_CLOSED', path: '/p' });
      expect(await run.result).toEqual({ wake: 'second', state: 'second', close: closed, abort: 'reason' }[event]);
    });
  });

  it.each([
    ['SUSPENDED', 'quorum', 1],
    ['READ_ONLY', 'quorum', 1],
    ['SUSPENDED', 'server', 1],
    ['READ_ONLY', 'server', 2],
    ['SUSPENDED', 'nothing', 2],
  ] as const)('in %s, a step that needs %s has run %i times', async (state, needs, steps) => {
    const run = start(() => SLEEP, { needs });
    run.client.enter(state);
    await settle();
    expect(run.steps).toBe(steps);
  });

  it('pauses for a second after an outage', async () => {
    const run = start(failing(new ConnectionLossError('lost')));
    await settle();
    await run.client.clock.advance(999);
    await settle();
    expect(run.steps).toBe(1);
    await run.client.clock.advance(1);
    expect(await run.result).toBe('second');
  });

  it('rejects with a refusal, unless somebody receives it', async () => {
    const refusal = new NoAuthError('refused');
    expect(await start(failing(refusal)).result).toBe(refusal);
    for (const afterRefusal of [PAUSE, SLEEP]) {
      const onRefusal = vi.fn();
      const run = start(failing(refusal), { onRefusal, afterRefusal });
      await settle();
      await run.client.clock.advance(1_000);
      await settle();
      expect([onRefusal.mock.calls, run.steps]).toEqual([[[refusal]], afterRefusal === PAUSE ? 2 : 1]);
    }
  });
});

it('OneShotWatches knows which watches are set, and removes them', async () => {
  const servers = new FakeServers();
  const client = servers.newClient().start();
  const watches = new OneShotWatches(client.framework, () => undefined);
  const read = (path: string) => watches.read(path, (watcher) => client.getData(path, { watcher }));
  for (const path of ['/fired', '/set']) {
    servers.create(path, '');
    await read(path);
  }
  await expect(read('/missing')).rejects.toMatchObject({ code: 'NO_NODE' });
  servers.setData('/fired', 'new');
  expect(['/fired', '/set', '/missing'].filter((path) => watches.has(path))).toEqual(['/set']);
  watches.doubt('/set');
  expect(watches.has('/set')).toBe(false);
  await read('/fired');
  // The watch fires while the next read is on its way.
  client.onRequest = () => servers.setData('/fired', 'newer');
  await read('/fired');
  watches.removeAll();
  expect(servers.watches).toEqual([]);
});

it('runInOrder starts at once, and keeps the order when a caller in between gives up', async () => {
  const { framework } = new FakeServers().newClient();
  const events: string[] = [];
  const call = (name: string, signal?: AbortSignal) => {
    const work = async () => {
      events.push(`${name} begins`);
      await settle();
      events.push(`${name} ends`);
    };
    return runInOrder(framework, '/p', work, signal);
  };
  const abort = new AbortController();
  const calls = [call('a'), call('b', abort.signal).catch(() => events.push('b gives up')), call('c')];
  expect(events).toEqual(['a begins']);
  abort.abort();
  await Promise.all(calls);
  expect(events).toEqual(['a begins', 'b gives up', 'a ends', 'c begins', 'c ends']);
});
