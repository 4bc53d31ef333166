/**
 * Tracks which servers support persistent watches. Those before ZooKeeper 3.6 refuse them and end the connection; those
 * with `WatchManagerOptimized` refuse them as unreadable. A server that has refused is not asked again, because each
 * lost connection disrupts its users.
 */
import { ErrorCode, shareClasses } from 'zookeeper-protocol-ts';
import { UnimplementedError } from '../errors.ts';

/** The server version to assume (Curator's `ZookeeperCompatibility`). */
export type ZookeeperCompatibility = 'LATEST' | 'ZOOKEEPER_3_5';

/** The connection may close before the refusal arrives. This many consecutive losses count as a refusal. */
const LOSSES_MAX = 4;

export class PersistentWatchSupport {
  /** No server is asked. */
  refused: boolean;
  /** `host:port`. */
  readonly #refusing = new Set<string>();
  /** `host:port` → the connections lost during such a request since the last reply. */
  readonly #losses = new Map<string, number>();
  #lastLoss: object | undefined;

  constructor(compatibility: ZookeeperCompatibility = 'LATEST') {
    this.refused = compatibility === 'ZOOKEEPER_3_5';
  }

  /** Whether the server is known to refuse persistent watches. */
  isRefusedBy(server: string | undefined): boolean {
    return this.refused || (server !== undefined && this.#refusing.has(server));
  }

  /**
   * Records the reply code of a request for a persistent watch.
   * @returns whether the server refuses such watches
   */
  onAnswer(server: string | undefined, code: number): boolean {
    const refuses = code === ErrorCode.UNIMPLEMENTED || code === ErrorCode.MARSHALLING_ERROR;
    if (server === undefined) return refuses;
    this.#losses.delete(server);
    if (refuses) this.#refusing.add(server);
    else this.#refusing.delete(server);
    return refuses;
  }

  /**
   * Records that the connection ended before the reply.
   * @param loss the same object for all requests that one connection has taken along, so that they count once
   */
  onLoss(server: string | undefined, loss: object = {}): void {
    if (server === undefined || loss === this.#lastLoss) return;
    this.#lastLoss = loss;
    const losses = (this.#losses.get(server) ?? 0) + 1;
    this.#losses.set(server, losses);
    if (losses >= LOSSES_MAX) this.#refusing.add(server);
  }
}

shareClasses({ PersistentWatchSupport });

export const persistentWatchRefusal = (path: string): UnimplementedError =>
  new UnimplementedError(`the server does not offer persistent watches: ${path}`, { path });
