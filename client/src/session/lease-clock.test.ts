import { afterEach, describe, expect, it, vi } from 'vitest';
import { RetryNTimes } from '../connection/retry-policies.ts';
import { CuratorFramework } from '../framework/framework.ts';
import { FakeServer } from '../operations/fake-server.fixture.ts';
import { systemClock } from '../transport/tcp-transport.ts';
import { LeaseClock } from './lease-clock.ts';

const TIMEOUT_MS = 30_000;

afterEach(() => void vi.useRealTimers());

async function started() {
  const server = new FakeServer();
  const { clock } = server;
  let leadMs = 0;
  clock.wallTime = () => clock.now() + leadMs;
  const client = CuratorFramework.builder()
    .connectString(server.connectString)
    .sessionTimeoutMs(TIMEOUT_MS)
    .retryPolicy(new RetryNTimes(0, 0))
    .ports(server.ports)
    .build()
    .start();
  await clock.advance(100);
  const states: string[] = [];
  client.on('state', (state) => states.push(state));
  const stepWallClock = (ms: number): void => {
    leadMs += ms;
  };
  return { clock, client, states, stepWallClock };
}

describe('the lease', () => {
  it('is over at once when the machine has slept for a session timeout, and LOST follows within a second', async () => {
    const { clock, client, states, stepWallClock } = await started();
    stepWallClock(TIMEOUT_MS);
    expect(client.leaseEnd).toBeLessThanOrEqual(clock.now());
    await clock.advance(1000);
    expect(states).toContain('LOST');
  });

  it('is not extended by the reply to a request from before the sleep', async () => {
    const { clock, client, stepWallClock } = await started();
    const { zookeeper } = client;
    const reading = zookeeper.exists('/');
    // The request leaves in the turn before this one.
    clock.soon(() => stepWallClock(TIMEOUT_MS / 2));
    await reading;
    expect(zookeeper.leaseEnd).toBe(clock.now() + TIMEOUT_MS / 2);
  });

  it.each([1000, TIMEOUT_MS / 2, -1000, -100 * TIMEOUT_MS])('survives steps of the wall clock by %d ms', async (ms) => {
    const { clock, states, stepWallClock } = await started();
    for (let step = 0; step < 5; step++) {
      stepWallClock(ms);
      await clock.advance(TIMEOUT_MS / 2);
    }
    expect(states).toEqual([]);
  });

  it("is not shortened by a test's fake date", () => {
    const clock = new LeaseClock(systemClock);
    vi.useFakeTimers();
    vi.setSystemTime(Date.now() + 3_600_000);
    expect(clock.sleptMs()).toBe(0);
  });
});
