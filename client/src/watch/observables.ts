/**
 * Watch streams as cold Observables. Each subscription starts with the current state and removes its watch when it
 * ends.
 */

import { defer, filter, map, Observable } from 'rxjs';
import { checkOptions, nameOfKind, optionNames } from '../checks/option-checks.ts';
import { type HasInternals, internalsOf, isClient } from '../client-internals.ts';
import type { WatchScope } from '../connection/watch-scope.ts';
import { ClientClosedError, InvalidArgumentError } from '../errors/errors.ts';
import { outsideLocks } from '../events/async-scopes.ts';
import { onAbort } from '../events/on-abort.ts';
import type { ConnectionState } from '../session/connection-state.ts';
import type { WatchStreamOptions } from './change-stream.ts';
import { type Entries, EntriesView } from './entries-view.ts';
import { LiveValue } from './live-value.ts';
import { checkSelector, TreeView } from './tree-view.ts';
import { toWatchedPath, WatchSubscription, withDecompressed } from './watch-stream.ts';
import type { WatchView } from './watch-view.ts';
import type { Znode } from './znode.ts';
import type { ChildrenChange, ExistenceChange, TreeChange, ZnodeChange } from './znode-change.ts';
import { childrenAspect, dataAspect, existenceAspect, ZnodeView } from './znode-view.ts';

/**
 * The streams of one path. Each starts with the current state, even if the znode is missing. It then emits every change
 * with its old and new value, across lost connections and sessions. Streams complete when the client closes. They fail
 * with permanent errors such as `NoAuthError`.
 *
 * A stream also fails with `IllegalStateError` if the client was never started, with `ClientClosedError` if it was closed
 * before the subscription, with `FrameTooLargeError` if data is
 * too large, and with `SessionFailedError` when its `withSession` is over. Paths are relative to the client's
 * namespace. No stream names the `_c_<uuid>-write` children of updates; `children$` may show them as a change without
 * names.
 *
 * Each stream uses a persistent watch, which streams of one client on one path share. If the program removes all
 * watches of the path, the stream sets its own again. On servers without persistent watches, it sets a one-shot watch
 * with each read, or two for each znode of a tree.
 */
export interface WatchedZnode {
  /** The znode with its data. */
  readonly data$: Observable<ZnodeChange>;
  /**
   * The result of `read` for the znode, initially and after each write. If the znode is missing, the `default` or
   * undefined. If `read` throws, the client emits an `error` event and the last good value stays in effect. At the start
   * there is none: the stream then gives the `default`, or fails with `DeserializationError`.
   *
   *     watch(client, '/settings').values$((node) => Settings.parse(node.json())).subscribe(apply)
   */
  values$<T>(read: (node: Znode) => T, options: { readonly default: T }): Observable<T>;
  values$<T>(read: (node: Znode) => T, options?: { readonly default?: T | undefined }): Observable<T | undefined>;
  /**
   * Changes whose member `exists` says whether the znode is there. Reads no data. Each is an object, so `filter(Boolean)`
   * passes them all. To wait for a znode, call the client's `waitUntilExists` or `waitUntilGone`.
   */
  readonly exists$: Observable<ExistenceChange>;
  /** The names of its children. */
  readonly children$: Observable<ChildrenChange>;
  /**
   * The children with their data, sorted by name. Emits the whole map initially and after each change, but reads only
   * what changed. Empty if the znode is missing. Each map is a state that has existed, unless its `gap` is true.
   */
  readonly entries$: Observable<Entries<Znode>>;
  /**
   * The znode and all below it, one change for each znode; `synced` when the first round is complete.
   *
   * An unreadable znode below the root is left out with its descendants, and the client emits one `error` event. If it
   * was readable before, it is reported as `deleted`, with a gap. ACL changes send no event. So a znode that becomes
   * readable is reported only after its next change, or the next outage.
   */
  readonly tree$: Observable<TreeChange>;
}

/**
 * As for `client.watch`: `selector` and `keepData` are for `tree$`, `smallValues` also for `entries$`, and `decompressed`
 * for all streams with data.
 */
export type WatchedZnodeOptions = Pick<WatchStreamOptions, 'selector' | 'keepData' | 'smallValues' | 'decompressed'>;

const OPTIONS = optionNames<keyof WatchedZnodeOptions>({
  selector: true,
  keepData: 'flag',
  smallValues: 'flag',
  decompressed: 'flag',
});
const VALUES_OPTIONS = optionNames<'default'>({ default: true });

/** A `CuratorFramework`, as far as it is needed here. */
export interface WatchingClient extends HasInternals {
  readonly state: ConnectionState | undefined;
}

/**
 * Watches a path, from when one of the streams is subscribed to. The client must have been started by then.
 * @throws InvalidArgumentError if the path or the selector is invalid
 */
export function watch(client: WatchingClient, path: string, options: WatchedZnodeOptions = {}): WatchedZnode {
  checkOptions('watch(client, path, options)', options, OPTIONS);
  const { selector, keepData, smallValues, decompressed } = options;
  checkSelector(selector);
  const scope = withDecompressed(scopeOf(client), decompressed);
  const at = toWatchedPath(scope, path);
  const data$ = toObservable(scope, () => new ZnodeView(at, dataAspect));
  return {
    data$,
    values$<T>(read: (node: Znode) => T, values: { readonly default?: T | undefined } = {}) {
      checkOptions('values$(read, options)', values, VALUES_OPTIONS);
      const report = (error: unknown) =>
        scope.connection.reportError(error, { line: `values$ of ${path}: its function threw`, path });
      // Only a stream without a default emits undefined, as its overload says.
      return toValues(data$, () => new LiveValue(read, values.default, report)) as Observable<T>;
    },
    exists$: toObservable(scope, () => new ZnodeView(at, existenceAspect)),
    children$: toObservable(scope, () => new ZnodeView(at, childrenAspect)),
    entries$: toObservable(scope, () => new EntriesView(scope, at, smallValues)),
    tree$: toObservable(scope, () => new TreeView(scope, at, { selector, keepData, smallValues })),
  };
}

/**
 * The connection states of a client: the present one first, if there is any, then each as it comes. Completes when the
 * client is closed, or with the session of a `withSession`. A later subscription fails.
 */
export function states(client: WatchingClient): Observable<ConnectionState> {
  const scope = scopeOf(client);
  return new Observable((subscriber) => {
    const { connection, session } = scope;
    const complete = () => outsideLocks(() => subscriber.complete());
    const fail = (error: unknown) => outsideLocks(() => subscriber.error(error));
    if (connection.lifecycle === 'STOPPED') return fail(new ClientClosedError('the client is closed'));
    if (session?.signal.aborted) return fail(session.signal.reason);
    // Start with the last delivered state. The current state may be ahead of it, which would skip or repeat a state.
    const { lastDelivered } = connection;
    if (lastDelivered !== undefined) outsideLocks(() => subscriber.next(lastDelivered));
    const unsubscribes = [
      connection.on('state', (state) => subscriber.next(state)),
      connection.on('lifecycle', (lifecycle) => {
        if (lifecycle === 'STOPPED') subscriber.complete();
      }),
    ];
    if (session !== undefined) unsubscribes.push(onAbort(session.signal, complete));
    return () => {
      for (const unsubscribe of unsubscribes) unsubscribe();
    };
  });
}

function scopeOf(client: WatchingClient): WatchScope {
  if (isClient(client)) return internalsOf(client).watchScope;
  throw new InvalidArgumentError('client', `a CuratorFramework is needed, not ${nameOfKind(client)}`);
}

const toValues = <T>(data$: Observable<ZnodeChange>, start: () => LiveValue<T>): Observable<T | undefined> =>
  defer(() => {
    const live = start();
    return data$.pipe(
      map(({ node }) => live.next(node)),
      filter((next) => next !== undefined),
      map(({ value }) => value),
    );
  });

function toObservable<Change>(scope: WatchScope, makeView: () => WatchView<Change>): Observable<Change> {
  return new Observable((subscriber) => {
    const subscription = new WatchSubscription(scope, makeView(), {
      onUpdate: () =>
        outsideLocks(() => {
          for (let change = subscription.take(); change !== undefined; change = subscription.take()) {
            subscriber.next(change);
          }
        }),
      onEnd: () => outsideLocks(() => subscriber.complete()),
      onFailure: (error) => outsideLocks(() => subscriber.error(error)),
    });
    return () => {
      // Never rejects; nobody can wait for it.
      void subscription.close();
    };
  });
}
