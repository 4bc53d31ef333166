import type { CuratorFramework } from 'zookeeper-client-ts';
import { shareClasses, workloadOf } from 'zookeeper-client-ts/internal';

/**
 * A check of readiness, in the form of `@nestjs/terminus`. It costs no request. Don't use it for liveness: the client
 * recovers by itself.
 *
 *     this.health.check([() => this.zookeeper.isHealthy()]);
 */
export class CuratorHealthIndicator {
  readonly #client: CuratorFramework;

  /** The module provides it. */
  constructor(client: CuratorFramework) {
    this.#client = client;
  }

  /** `up` while the client is connected, and the application is not shutting down. */
  isHealthy<Key extends string = 'zookeeper'>(key?: Key): Record<Key, { status: 'up' | 'down'; state: string }>;
  isHealthy(key = 'zookeeper'): Record<string, { status: 'up' | 'down'; state: string }> {
    const client = this.#client;
    if (workloadOf(client).isStopped || client.lifecycle === 'STOPPED')
      return { [key]: { status: 'down', state: 'SHUTTING_DOWN' } };
    return { [key]: { status: client.connected ? 'up' : 'down', state: client.state ?? 'LATENT' } };
  }
}

shareClasses({ CuratorHealthIndicator });
