/** Client and server in a test that fakes timers: they go on, and time limits that the test passes follow the fake time. */
import { mock } from 'node:test';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

afterEach(() => {
  vi.useRealTimers();
  mock.timers.reset();
});

const runners = {
  vitest: { fake: () => void vi.useFakeTimers(), tick: (ms: number) => void vi.advanceTimersByTime(ms) },
  'node:test': { fake: () => mock.timers.enable(), tick: (ms: number) => mock.timers.tick(ms) },
};

describe.each(Object.entries(runners))('with the fake timers of %s', (_runner, { fake, tick }) => {
  it('a client connects, is answered and reconnects', async () => {
    fake();
    await using server = await TestingServer.start();
    await using client = await connect(server.connectString);
    await client.create('/a');
    const reconnected = new Promise<void>((resolve) => {
      client.on('state', (state) => void (state === 'RECONNECTED' && resolve()));
    });
    server.dropConnections();
    await reconnected;
    expect(await client.getChildren('/')).toContain('a');
  });

  it('time limits of calls and locks end when the test moves its time, and the session stays', async () => {
    await using server = await TestingServer.start();
    await using client = await connect(server.connectString);
    const { sessionId } = client;
    const mutex = new InterProcessMutex(client, '/lock');
    await mutex.acquire();
    fake();
    const second = mutex.acquire({ timeoutMs: 3_600_000 });
    const refused = expect(second).rejects.toMatchObject({ name: 'AcquireTimeoutError' });
    await client.getData('/');
    tick(3_600_001);
    await refused;
    expect(client.sessionId).toBe(sessionId);
    expect(await client.getChildren('/')).toContain('lock');
  });
});
