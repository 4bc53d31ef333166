/**
 * Which servers take persistent watches. Those before ZooKeeper 3.6 refuse them and end the connection; those with `WatchManagerOptimized`
 * refuse them as unreadable. Asked once, a server is not asked again: each connection that ends costs what rests on it.
 */
import { ErrorCode, shareClasses } from 'zookeeper-protocol-ts';
import { UnimplementedError } from '../errors.ts';

/** What the servers are to be taken for (Curator's `ZookeeperCompatibility`). */
export type ZookeeperCompatibility = 'LATEST' | 'ZOOKEEPER_3_5';

/** The end of the connection may overtake the refusal. So many in a row, with no answer between them, count as one. */
const LOSSES_MAX = 4;

export class PersistentWatchSupport {
  /** No server is asked. */
  refused: boolean;
  /** `host:port`. */
  readonly #refusing = new Set<string>();
  /** `host:port` → how many connections have ended over the question since the last answer. */
  readonly #losses = new Map<string, number>();

  constructor(compatibility: ZookeeperCompatibility = 'LATEST') {
    this.refused = compatibility === 'ZOOKEEPER_3_5';
  }

  /** Whether it is known that the server doesn't take them. */
  isRefusedBy(server: string | undefined): boolean {
    return this.refused || (server !== undefined && this.#refusing.has(server));
  }

  /**
   * Takes note of the code that a request with a persistent watch was answered with.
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

  /** Takes note that the connection has ended before the answer. */
  onLoss(server: string | undefined): void {
    if (server === undefined) return;
    const losses = (this.#losses.get(server) ?? 0) + 1;
    this.#losses.set(server, losses);
    if (losses >= LOSSES_MAX) this.#refusing.add(server);
  }
}

shareClasses({ PersistentWatchSupport });

export const persistentWatchRefusal = (path: string): UnimplementedError =>
  new UnimplementedError(`the server does not offer persistent watches: ${path}`, { path });
