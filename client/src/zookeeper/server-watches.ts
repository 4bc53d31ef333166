/**
 * Removes the watches that the server has and the client no longer needs.
 *
 * The protocol can't always remove exactly one. A persistent watch may do the work of one-shot watches on its path, and
 * a removal would also hit the watch that a pending read is setting. Such a path is noted. Whenever one of its watches
 * fires or one of its reads settles, the server is asked to drop what it can, until nothing is left.
 */
import { WatcherType } from 'zookeeper-protocol-ts';
import { ChurnMap } from '../collections/churn-map.ts';
import { hasCode } from '../errors/errors.ts';
import type { WatchRegistry } from '../session/watch-registry.ts';
import type { CallOptions } from './call.ts';

interface WatchServer {
  isConnected(): boolean;
  remove(path: string, type: WatcherType, options: CallOptions): Promise<void>;
}

/** All paths are the server's. */
export class ServerWatches {
  readonly #watches: WatchRegistry;
  readonly #server: WatchServer;
  /** Path → the number of pending calls that set a watch there. The server may have set it already. */
  readonly #setting = new ChurnMap<string, number>();
  /** Paths where the server may watch more than the client needs → the type that it was last asked to drop. */
  readonly #surplus = new Map<string, WatcherType | undefined>();

  constructor(watches: WatchRegistry, server: WatchServer) {
    this.#watches = watches;
    this.#server = server;
  }

  /** Records a call that sets a watch. Call the returned function when it settles. One that was given up leaves no watch. */
  beginSetting(path: string): (isReplyDropped: boolean) => void {
    this.#setting.set(path, (this.#setting.get(path) ?? 0) + 1);
    return (isReplyDropped) => {
      const left = (this.#setting.get(path) ?? 0) - 1;
      if (left > 0) this.#setting.set(path, left);
      else this.#setting.delete(path);
      if (isReplyDropped) this.#dropSurplus(path);
      else this.#review(path);
    };
  }

  /** Follows a removal in the client. Resolves when the server has dropped what it can drop now. */
  async remove(path: string, options: CallOptions): Promise<void> {
    // The next connection restores only the remaining watches.
    if (!this.#server.isConnected()) return;
    this.#surplus.set(path, undefined);
    const type = this.#takeUnneeded(path);
    if (type === undefined) return;
    try {
      await this.#server.remove(path, type, options);
    } catch (error) {
      // The server no longer has the watch: it has just fired, or it ended with the connection.
      if (hasCode(error, 'NO_WATCHER', 'CONNECTION_LOSS')) return;
      // A server that can't remove a watch keeps it until it fires. The event is ignored.
      if (hasCode(error, 'UNIMPLEMENTED')) return;
      // The caller may have given up before the request was sent.
      if (options.signal?.aborted || hasCode(error, 'OPERATION_TIMEOUT')) this.#dropSurplus(path);
      throw error;
    }
  }

  /** The server may have a watch on the path that nobody wants. */
  #dropSurplus(path: string): void {
    if (!this.#server.isConnected()) return;
    this.#surplus.set(path, undefined);
    this.#review(path);
  }

  /** An event may have used up one-shot watches of the path. */
  onEvent(path: string): void {
    this.#review(path);
  }

  /** The server drops all watches with their connection. */
  onDisconnected(): void {
    this.#surplus.clear();
  }

  #review(path: string): void {
    if (this.#surplus.size === 0 || !this.#surplus.has(path)) return;
    // Later, because this is called while the session reads its connection.
    void Promise.resolve().then(() => {
      const type = this.#surplus.has(path) ? this.#takeUnneeded(path) : undefined;
      // Nobody waits for it, and a watch that stays only costs the server memory until the connection ends.
      if (type !== undefined) this.#server.remove(path, type, {}).catch(() => undefined);
    });
  }

  /** The type of watch that the server has to be asked to drop now, if any. */
  #takeUnneeded(path: string): WatcherType | undefined {
    if (this.#setting.has(path)) return undefined;
    const type = this.#watches.unneeded(path);
    if (type === undefined || type === this.#surplus.get(path)) return undefined;
    // Only `Any` is certain to remove a persistent watch.
    if (type === WatcherType.Any) this.#surplus.delete(path);
    else this.#surplus.set(path, type);
    return type;
  }
}
