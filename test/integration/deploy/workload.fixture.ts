/** A client that holds a lock and keeps writing, and remembers which writes were acknowledged. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';

export interface ClientTls {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  readonly servername: string | undefined;
}

/** The members' names exist only inside their network, so the client must not follow their list. */
export const connectTo = (servers: string, tls?: ClientTls): Promise<CuratorFramework> =>
  connect(servers, {
    ...{ connectionStateErrorPolicy: 'session', sessionTimeoutMs: 40_000, ensembleTracker: false },
    ...(tls && { tls }),
  });

export class Workload implements AsyncDisposable {
  readonly acknowledged: string[] = [];
  readonly #client: CuratorFramework;
  readonly #lock: InterProcessMutex;
  readonly #held: AbortSignal;
  readonly #writing: Promise<void>;
  #isStopped = false;

  private constructor(client: CuratorFramework, lock: InterProcessMutex, held: AbortSignal) {
    this.#client = client;
    this.#lock = lock;
    this.#held = held;
    this.#writing = this.#write();
  }

  static async start(servers: string, tls?: ClientTls): Promise<Workload> {
    const client = await connectTo(servers, tls);
    try {
      await client.create('/writes');
      const lock = new InterProcessMutex(client, '/lock');
      return new Workload(client, lock, (await lock.acquire()).signal);
    } catch (error) {
      await client.close();
      throw error;
    }
  }

  /** Writes go on, and the lock has never been lost, for its holder or on the servers. */
  async expectUndisturbed(step: string): Promise<void> {
    const before = this.acknowledged.length;
    await expect.poll(() => this.acknowledged.length, { message: step }).toBeGreaterThan(before + 10);
    expect(this.#held.reason, step).toBeUndefined();
    expect(await this.#lock.getParticipantNodes(), step).toHaveLength(1);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await this.#client.close();
    await this.#writing;
  }

  async #write(): Promise<void> {
    for (let number = 0; !this.#isStopped; number++) {
      // A write that fails has promised nothing.
      await this.#client.create(`/writes/${number}`).then(
        () => this.acknowledged.push(String(number)),
        () => undefined,
      );
      await sleep(20);
    }
  }
}
