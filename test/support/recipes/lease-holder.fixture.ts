/** A client that relies on the servers' promise alone, and whose connection a test can drop. */

import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { InterProcessMutex, type Ownership } from 'zookeeper-recipes-ts';
import { TcpProxy } from '../client/tcp-proxy.fixture.ts';

export const SILENT_LOGGER = { debug() {}, info() {}, warn() {}, error() {} };

export class LeaseHolder {
  readonly client: CuratorFramework;
  readonly #proxy: TcpProxy;
  #lockCount = 0;

  private constructor(client: CuratorFramework, proxy: TcpProxy) {
    this.client = client;
    this.#proxy = proxy;
  }

  /** Connects to this port of the loopback, until the test ends. */
  static async start(port: number, sessionTimeoutMs = 40_000): Promise<LeaseHolder> {
    const proxy = await TcpProxy.start(port);
    onTestFinished(() => proxy.close());
    const client = await connect(proxy.connectString, { sessionTimeoutMs, proveLease: false, logger: SILENT_LOGGER });
    onTestFinished(() => client.close());
    return new LeaseHolder(client, proxy);
  }

  /** Waits until the server has promised leases. */
  async untilPromised(): Promise<void> {
    await expect.poll(() => internalsOf(this.client).graceEnd).toBeGreaterThan(this.client.clock.now());
  }

  /** Waits until the server has said that it promises none. */
  async untilUnpromised(): Promise<void> {
    await expect.poll(() => internalsOf(this.client).graceEnd).toBe(Number.NEGATIVE_INFINITY);
  }

  /** Takes a lock that nobody else wants. */
  acquire(): Promise<Ownership> {
    return new InterProcessMutex(this.client, `/lock-${this.client.sessionId}-${++this.#lockCount}`).acquire();
  }

  /** Whether a lock outlasts a dropped connection. The session must. */
  async keepsLockThroughDrop(): Promise<boolean> {
    const { client } = this;
    const { sessionId } = client;
    await using held = await this.acquire();
    const suspended = client.waitForState('SUSPENDED');
    this.#proxy.reset();
    await suspended;
    await client.blockUntilConnected();
    expect(client.sessionId).toBe(sessionId);
    return !held.signal.aborted;
  }
}

/**
 * Takes a lock, and lets a rival wait for it.
 * @returns as `overlapMs`, how long after the rival's grant the holder's signal fired. Negative if it fired before.
 */
export async function contest(path: string, { holder, rival }: Record<'holder' | 'rival', CuratorFramework>) {
  const { signal } = await new InterProcessMutex(holder, path).acquire();
  const stoppedAt = once(signal, 'abort').then(() => performance.now());
  const grantedAt = new InterProcessMutex(rival, path).acquire().then(() => performance.now());
  return { overlapMs: Promise.all([stoppedAt, grantedAt]).then(([stopped, granted]) => stopped - granted) };
}
