/** The names with which Curator's programs begin. */
import { shareClasses } from 'zookeeper-protocol-ts/internal';
import type { Lifecycle } from '../connection/framework-connection.ts';
import type { RetryPolicy } from '../connection/retry-policy.ts';
import { InvalidArgumentError } from '../errors/errors.ts';
import { CuratorFramework } from './framework.ts';
import type { CuratorFrameworkBuilder, FrameworkOptions } from './options.ts';

/** The results of {@link CuratorFramework.getState}. */
export const CuratorFrameworkState = { LATENT: 'LATENT', STARTED: 'STARTED', STOPPED: 'STOPPED' } as const;
export type CuratorFrameworkState = Lifecycle;

/**
 * Makes clients that are not started yet, as in Curator.
 *
 * ```ts
 * const client = CuratorFrameworkFactory.newClient('zk1:2181', new ExponentialBackoffRetry(1000, 3));
 * client.start();
 * ```
 */
// biome-ignore lint/complexity/noStaticOnlyClass: it is Curator's class
export class CuratorFrameworkFactory {
  /** The same as {@link CuratorFramework.builder}. */
  static builder(options?: FrameworkOptions): CuratorFrameworkBuilder<CuratorFramework> {
    return CuratorFramework.builder(options);
  }

  /** A client with this retry policy, and otherwise the defaults of {@link CuratorFramework.builder}. */
  static newClient(connectString: string, retryPolicy: RetryPolicy): CuratorFramework;
  static newClient(
    connectString: string,
    sessionTimeoutMs: number,
    connectionTimeoutMs: number,
    retryPolicy: RetryPolicy,
  ): CuratorFramework;
  static newClient(connectString: string, ...rest: [RetryPolicy] | [number, number, RetryPolicy]): CuratorFramework {
    const builder = CuratorFramework.builder().connectString(connectString);
    if (rest.length === 1) return builder.retryPolicy(rest[0]).build();
    if (rest.length === 3)
      return builder.sessionTimeoutMs(rest[0]).connectionTimeoutMs(rest[1]).retryPolicy(rest[2]).build();
    const forms = '(connectString, retryPolicy) or (connectString, sessionTimeoutMs, connectionTimeoutMs, retryPolicy)';
    throw new InvalidArgumentError('newClient', `it takes ${forms}: pass other options to builder(options)`);
  }
}

shareClasses({ CuratorFrameworkFactory });
