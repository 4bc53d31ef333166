/**
 * Adds persistent watches and removes watches (Curator's `WatchesBuilder`, `AddWatchBuilder`, `RemoveWatchesBuilder`).
 */

import { AddWatchMode, WatcherType } from 'zookeeper-protocol-ts';
import { checkOptions } from '../checks/option-checks.ts';
import { hasCode, InvalidArgumentError } from '../errors/errors.ts';
import { onAbort } from '../events/on-abort.ts';
import type { Watcher } from '../session/watch-registry.ts';
import { checkSignal, checkWatcher } from '../zookeeper/arguments.ts';
import { CALLER } from '../zookeeper/call.ts';
import { CallModifiers } from './modifiers.ts';
import { type OperationOptions, operationOptionNames } from './operation-options.ts';
import type { OperationScope } from './operation-scope.ts';
import { toServerWatcher } from './read-options.ts';

/** The options of a persistent watch. */
export interface AddWatchOptions extends OperationOptions {
  /** Also watches all descendants. Each child then has its own events. */
  readonly recursive?: boolean | undefined;
}

const OPTIONS = operationOptionNames<keyof AddWatchOptions>({ recursive: 'flag' });

/**
 * Sets a persistent watch (ZooKeeper 3.6). It outlives connections, but not the session: on LOST it is gone, and it
 * does not report what changed during an outage. The znode need not exist. If the watch is removed while this call is
 * pending, the call resolves and leaves no watch.
 */
export async function addWatch(
  scope: OperationScope,
  path: string,
  watcher: Watcher,
  options: AddWatchOptions,
): Promise<void> {
  checkOptions('addWatch(path, watcher, options)', options, OPTIONS);
  const { recursive = false } = options;
  const target = scope.namespace.toServer(path);
  checkWatcher(watcher, { isRequired: true });
  scope.schemaSet?.checkWatch(path, true);
  // Persistent watches are not recorded. The caller removes them explicitly, as in Curator.
  const onServer = toServerWatcher(scope, watcher);
  const { signal, timeoutMs } = options;
  checkSignal(signal)?.throwIfAborted();
  const ending = new AbortController();
  const stopListening = signal && onAbort(signal, () => ending.abort(signal.reason));
  const type = recursive ? WatcherType.PersistentRecursive : WatcherType.Persistent;
  const pending = { path: target, watcher: onServer, type, overrule: () => ending.abort(pending) };
  scope.pendingAdds.add(pending);
  try {
    await scope.call((zk, caller) => zk.addWatch(target, onServer, { recursive, [CALLER]: caller }), {
      signal: ending.signal,
      timeoutMs,
    });
  } catch (error) {
    if (error !== pending) throw error;
  } finally {
    scope.pendingAdds.delete(pending);
    stopListening?.();
  }
}

/** Which watches of a path to remove. */
export interface RemoveWatchesOptions extends OperationOptions {
  /** The watcher to remove. By default, all watchers of the path. */
  readonly watcher?: Watcher | undefined;
  /** `WatcherType.Any` by default. */
  readonly type?: WatcherType | undefined;
  /** Removes the watch only in the client. */
  readonly local?: boolean | undefined;
  /** Succeeds if there is no such watch. */
  readonly quietly?: boolean | undefined;
  /** Aborting rejects with the signal's reason. The watchers are still removed. */
  readonly signal?: AbortSignal | undefined;
}

const REMOVE_OPTIONS = operationOptionNames<keyof RemoveWatchesOptions>({
  watcher: true,
  type: true,
  local: true,
  quietly: 'flag',
});

/**
 * Removes watches immediately, even without a connection. The server drops a lost connection's watches, and the next
 * connection restores only the remaining ones.
 * @throws NoWatcherError unless `quietly` is set
 */
export async function removeWatches(scope: OperationScope, path: string, options: RemoveWatchesOptions): Promise<void> {
  checkOptions('removeWatches(path, options)', options, REMOVE_OPTIONS);
  const { watcher, type = WatcherType.Any, local, quietly = false, signal, timeoutMs = scope.timeoutMs } = options;
  const target = scope.namespace.toServer(path);
  checkWatcher(watcher);
  const onServer = watcher && toServerWatcher(scope, watcher);
  const { zookeeper } = scope;
  const overruled = [...scope.pendingAdds].filter(
    (add) =>
      add.path === target &&
      (onServer ?? add.watcher) === add.watcher &&
      (type === WatcherType.Any || type === add.type),
  );
  for (const add of overruled) {
    scope.pendingAdds.delete(add);
    add.overrule();
  }
  try {
    await zookeeper.removeWatches(target, { watcher: onServer, type, local, signal, timeoutMs });
  } catch (error) {
    // The server drops all watches with their session.
    if (hasCode(error, 'SESSION_EXPIRED')) return;
    if (!((quietly || overruled.length > 0) && hasCode(error, 'NO_WATCHER'))) throw error;
  }
}

/** `client.watches()`: `add()` or `remove(watcher)` or `removeAll()`. */
export class WatchesBuilder {
  readonly #scope: OperationScope;

  constructor(scope: OperationScope) {
    this.#scope = scope;
  }

  add(): AddWatchBuilder {
    return new AddWatchBuilder(this.#scope);
  }

  remove(watcher: Watcher): RemoveWatchesBuilder {
    return new RemoveWatchesBuilder(this.#scope, checkWatcher(watcher, { isRequired: true }));
  }

  removeAll(): RemoveWatchesBuilder {
    return new RemoveWatchesBuilder(this.#scope, undefined);
  }
}

/** Fluent form of {@link AddWatchOptions}. Recursive by default, as in Curator. */
export class AddWatchBuilder extends CallModifiers<AddWatchOptions> {
  readonly #scope: OperationScope;
  #watcher: Watcher | undefined;

  constructor(scope: OperationScope) {
    super({ recursive: true });
    this.#scope = scope;
  }

  withMode(mode: AddWatchMode | keyof typeof AddWatchMode): this {
    const value = typeof mode === 'string' ? AddWatchMode[mode] : mode;
    if (value !== AddWatchMode.PERSISTENT && value !== AddWatchMode.PERSISTENT_RECURSIVE) {
      throw new InvalidArgumentError('mode', `${String(mode)} is not an AddWatchMode`);
    }
    return this.with({ recursive: value === AddWatchMode.PERSISTENT_RECURSIVE });
  }

  /** Without a watcher, changes are reported as the client's `watched` event. */
  usingWatcher(watcher: Watcher): this {
    this.#watcher = watcher;
    return this;
  }

  forPath(path: string): Promise<void> {
    return addWatch(this.#scope, path, this.#watcher ?? this.#scope.defaultWatcher, this.options);
  }
}

/** Fluent form of {@link RemoveWatchesOptions}; `forPath` runs it. */
export class RemoveWatchesBuilder extends CallModifiers<RemoveWatchesOptions> {
  readonly #scope: OperationScope;

  constructor(scope: OperationScope, watcher: Watcher | undefined) {
    super({ watcher });
    this.#scope = scope;
  }

  ofType(type: WatcherType): this {
    return this.with({ type });
  }

  locally(): this {
    return this.with({ local: true });
  }

  quietly(): this {
    return this.with({ quietly: true });
  }

  forPath(path: string): Promise<void> {
    return removeWatches(this.#scope, path, this.options);
  }
}
