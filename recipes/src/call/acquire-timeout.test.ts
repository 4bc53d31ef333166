import { describe, expect, it } from 'vitest';
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { VirtualClock } from '../../../client/src/operations/virtual-clock.fixture.ts';
import { AcquireTimeoutError, withinTime } from './acquire-timeout.ts';

/** Waits for nothing but the signal. */
const forEver = (signal: AbortSignal): Promise<never> =>
  new Promise((_resolve, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason));
  });

const onlineClient = (clock = new VirtualClock()) => ({ clock, connected: true });

describe('withinTime', () => {
  it('rejects when the time is up, and not before, with what was waited for and how long', async () => {
    const clock = new VirtualClock();
    const outcome: unknown[] = [];
    const waiting = withinTime({ client: onlineClient(clock), path: '/lock', timeoutMs: 50 }, forEver).catch((error) =>
      outcome.push(error),
    );
    await clock.advance(49);
    expect(outcome).toEqual([]);
    await clock.advance(1);
    await waiting;
    expect(outcome[0]).toBeInstanceOf(AcquireTimeoutError);
    expect(outcome[0]).toMatchObject({ code: 'ACQUIRE_TIMEOUT', path: '/lock', timeoutMs: 50 });
  });

  it('rejects with the reason of the signal', async () => {
    const stop = new AbortController();
    const waiting = withinTime({ client: onlineClient(), path: '/lock', timeoutMs: 50, signal: stop.signal }, forEver);
    stop.abort('enough');
    await expect(waiting).rejects.toBe('enough');
  });

  it('begins nothing when the signal has fired before', async () => {
    const begun: unknown[] = [];
    const waiting = withinTime(
      { client: onlineClient(), path: '/lock', signal: AbortSignal.abort('enough') },
      async (signal) => begun.push(signal),
    );
    await expect(waiting).rejects.toBe('enough');
    expect(begun).toEqual([]);
  });

  it.each([-1, Number.NaN])('refuses %d ms', async (timeoutMs) => {
    const waiting = withinTime({ client: onlineClient(), path: '/lock', timeoutMs }, async () => 'done');
    await expect(waiting).rejects.toBeInstanceOf(InvalidArgumentError);
  });

  it('leaves no timer behind, whatever comes of it', async () => {
    const clock = new VirtualClock();
    await withinTime({ client: onlineClient(clock), path: '/lock', timeoutMs: 50 }, async () => 'done');
    await withinTime({ client: onlineClient(clock), path: '/lock', timeoutMs: 50 }, () =>
      Promise.reject(new Error('no')),
    ).catch(() => 'no');
    expect(clock.timers).toBe(0);
  });

  it('says why nobody could be asked, where there is no connection', async () => {
    const clock = new VirtualClock();
    const zookeeper = { connectFailures: new Map([['zk1:2181', new Error('refused')]]) };
    const client = { clock, connected: false, lifecycle: 'STARTED', zookeeper };
    const waiting = withinTime({ client, path: '/lock', timeoutMs: 50 }, forEver).catch(({ message }) => message);
    await clock.advance(50);
    expect(await waiting).toBe(
      '/lock was not granted within 50 ms: there is no connection to a server (zk1:2181: refused)',
    );
  });
});
