/**
 * The door `zookeeper-client-ts/rx`: what there is to watch, as Observables. They are cold: each subscription stands
 * alone, begins with what there is now, and takes its watch with it. `rxjs` is needed only by those who import this
 * file.
 */
import { Observable } from 'rxjs';
import type { ConnectionState } from './connection-state.ts';
import { hasCode, InvalidArgumentError } from './errors.ts';
import { checkOptions, nameOfKind, optionNames } from './usage-warnings.ts';
import type { WatchStreamOptions } from './watch/change-stream.ts';
import { EntriesView } from './watch/entries-view.ts';
import { checkSelector, TreeView } from './watch/tree-view.ts';
import { toWatchedPath, type WatchScope, WatchSubscription, withDecompressed } from './watch/watch-stream.ts';
import type { WatchView } from './watch/watch-view.ts';
import type { Znode } from './watch/znode.ts';
import type { ChildrenChange, ExistenceChange, TreeChange, ZnodeChange } from './watch/znode-change.ts';
import { childrenAspect, dataAspect, existenceAspect, ZnodeView } from './watch/znode-view.ts';

/**
 * What happens at a path. Each stream begins with what there is, also where that is nothing, and then tells every
 * change with the old and the new, over lost connections and sessions. They complete when the client is closed, and fail with
 * `NoAuthError`, or what else waiting doesn't cure.
 */
export interface WatchedZnode {
  /** The znode with its data. */
  readonly data$: Observable<ZnodeChange>;
  /**
   * What `read` makes of the znode, at first and after each write; undefined where there is none. Data that it can't read, for which it
   * throws, are an `error` event of the client, and no value: the last good one holds on.
   *
   *     watch(client, '/settings').values$((node) => Settings.parse(node.json())).subscribe(apply)
   */
  values$<T>(read: (node: Znode) => T): Observable<T | undefined>;
  /** Whether there is one. Reads no data. */
  readonly exists$: Observable<ExistenceChange>;
  /** The names of its children. */
  readonly children$: Observable<ChildrenChange>;
  /**
   * Its children with their data, by name and sorted: the whole list at first and after each change, for which only what changed is read.
   * Empty also if there is no such znode.
   */
  readonly entries$: Observable<ReadonlyMap<string, Znode>>;
  /** The znode and all below it, one change for each znode; `synced` when the first round is complete. */
  readonly tree$: Observable<TreeChange>;
}

/** As for `client.watch`: `selector` and `keepData` are for `tree$`, `decompressed` for all streams with data. */
export type WatchedZnodeOptions = Pick<WatchStreamOptions, 'selector' | 'keepData' | 'decompressed'>;

const OPTIONS = optionNames<keyof WatchedZnodeOptions>({ selector: true, keepData: 'flag', decompressed: 'flag' });

/** A `CuratorFramework`, as far as it is needed here. */
export interface WatchingClient {
  readonly watchScope: WatchScope;
}

/**
 * Watches a path, from when one of the streams is subscribed to. The client must have been started by then.
 * @throws InvalidArgumentError if it is no path, or the selector is none
 */
export function watch(client: WatchingClient, path: string, options: WatchedZnodeOptions = {}): WatchedZnode {
  checkOptions('watch(client, path, options)', options, OPTIONS);
  const { selector, keepData, decompressed } = options;
  checkSelector(selector);
  const scope = withDecompressed(scopeOf(client), decompressed);
  const at = toWatchedPath(scope, path);
  const data$ = toObservable(scope, () => new ZnodeView(at, dataAspect));
  return {
    data$,
    values$: (read) => toValues(data$, read, (error) => scope.connection.reportError(error)),
    exists$: toObservable(scope, () => new ZnodeView(at, existenceAspect)),
    children$: toObservable(scope, () => new ZnodeView(at, childrenAspect)),
    entries$: toObservable(scope, () => new EntriesView(scope, at)),
    tree$: toObservable(scope, () => new TreeView(scope, at, { selector, keepData })),
  };
}

/**
 * The connection states of a client: the present one first, if there is any, then each as it comes. Completes when the
 * client is closed.
 */
export function states(client: WatchingClient): Observable<ConnectionState> {
  const scope = scopeOf(client);
  return new Observable((subscriber) => {
    const { connection } = scope;
    // What listeners were told last, not the state, which may be ahead of them: so none is missed, and none told twice.
    if (connection.lifecycle === 'STOPPED') return subscriber.complete();
    if (connection.lastDelivered !== undefined) subscriber.next(connection.lastDelivered);
    const unsubscribes = [
      connection.on('state', (state) => subscriber.next(state)),
      connection.on('lifecycle', (lifecycle) => {
        if (lifecycle === 'STOPPED') subscriber.complete();
      }),
    ];
    return () => {
      for (const unsubscribe of unsubscribes) unsubscribe();
    };
  });
}

function scopeOf(client: WatchingClient): WatchScope {
  const scope: unknown = client?.watchScope;
  if (typeof scope === 'object' && scope !== null) return client.watchScope;
  throw new InvalidArgumentError('client', `a CuratorFramework is needed, not ${nameOfKind(client)}`);
}

function toValues<T>(
  data$: Observable<ZnodeChange>,
  read: (node: Znode) => T,
  report: (error: unknown) => void,
): Observable<T | undefined> {
  return new Observable((subscriber) =>
    data$.subscribe({
      next: ({ node }) => {
        let value: T | undefined;
        try {
          value = node && read(node);
        } catch (error) {
          return report(error);
        }
        subscriber.next(value);
      },
      error: (error) => subscriber.error(error),
      complete: () => subscriber.complete(),
    }),
  );
}

function toObservable<Change>(scope: WatchScope, makeView: () => WatchView<Change>): Observable<Change> {
  return new Observable((subscriber) => {
    const subscription = new WatchSubscription(scope, makeView(), {
      onNews: () => {
        for (let change = subscription.take(); change !== undefined; change = subscription.take()) {
          subscriber.next(change);
        }
      },
      onFailure: (error) => (hasCode(error, 'CLIENT_CLOSED') ? subscriber.complete() : subscriber.error(error)),
    });
    return () => {
      // Never rejects; nobody can wait for it.
      void subscription.close();
    };
  });
}
