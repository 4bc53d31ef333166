/**
 * Exposes the changes of a znode or its tree as an `AsyncIterable`.
 *
 * Invariants: calls of `next()` settle in order, even when the stream ends. However the stream ends, it removes its
 * watch and its abort listener.
 */
import type { WatchScope } from '../connection/watch-scope.ts';
import { onAbort } from '../events/on-abort.ts';
import { checkSignal } from '../zookeeper/arguments.ts';
import { type Entries, EntriesView } from './entries-view.ts';
import { checkSelector, type TreeSelector, TreeView } from './tree-view.ts';
import { toWatchedPath, WatchSubscription, withDecompressed } from './watch-stream.ts';
import type { WatchView } from './watch-view.ts';
import type { Znode } from './znode.ts';
import type { TreeChange } from './znode-change.ts';
import { dataAspect, ZnodeView } from './znode-view.ts';

/** How to watch. */
export interface WatchStreamOptions {
  /** The znode and all below it. */
  readonly recursive?: boolean | undefined;
  /** With `recursive`: selects a part of the tree. The rest is neither read nor reported. The whole tree by default. */
  readonly selector?: TreeSelector | undefined;
  /**
   * With `recursive`: keeps all data in memory for the `oldNode` of later changes. True by default. If false, only
   * `node` has data.
   */
  readonly keepData?: boolean | undefined;
  /**
   * With `recursive`: your promise that the tree's values have at most a few KB each. Apache's servers are then asked for 32
   * znodes at a time, as ours always are, so the tree loads several times faster. False by default, because Apache's
   * server needs memory for each whole reply: many clients that read large values this way can exhaust its heap.
   */
  readonly smallValues?: boolean | undefined;
  /** Decompresses the data. Defaults to the client's compression setting. */
  readonly decompressed?: boolean | undefined;
  /** Aborting ends the loop with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** @throws InvalidArgumentError, SchemaViolationError */
export function watchChanges(
  scope: WatchScope,
  path: string,
  { recursive = false, selector, keepData, smallValues, decompressed, signal }: WatchStreamOptions,
): AsyncIterable<TreeChange> {
  checkSignal(signal);
  checkSelector(selector);
  const at = toWatchedPath(scope, path);
  const read = withDecompressed(scope, decompressed);
  return recursive
    ? new ChangeStream(read, () => new TreeView(read, at, { selector, keepData, smallValues }), { signal })
    : new ChangeStream<TreeChange>(read, () => new ZnodeView(at, dataAspect), { signal });
}

/** The children of a znode with their data, as `entries$` emits them. @throws as {@link watchChanges} */
export function watchEntries(
  scope: WatchScope,
  path: string,
  signal: AbortSignal | undefined,
): AsyncIterable<Entries<Znode>> {
  checkSignal(signal);
  const at = toWatchedPath(scope, path);
  return new ChangeStream(scope, () => new EntriesView(scope, at), { signal });
}

/**
 * Yields one change of a view per call of `next()`. Pending changes of the same path are merged, so a slow consumer
 * sees the latest state. Only the difference is buffered. Each iterator starts its own subscription on the first
 * `next()`.
 */
class ChangeStream<Change> implements AsyncIterable<Change> {
  readonly #open: () => ChangeIterator<Change>;

  constructor(scope: WatchScope, makeView: () => WatchView<Change>, { signal }: { signal?: AbortSignal | undefined }) {
    this.#open = () => new ChangeIterator(scope, makeView, signal);
  }

  [Symbol.asyncIterator](): AsyncIterator<Change, undefined> {
    return this.#open();
  }
}

interface WaitingCall<Change> {
  readonly resolve: (result: IteratorResult<Change, undefined>) => void;
  readonly reject: (reason: unknown) => void;
}

class ChangeIterator<Change> implements AsyncIterator<Change, undefined> {
  readonly #scope: WatchScope;
  readonly #makeView: () => WatchView<Change>;
  readonly #signal: AbortSignal | undefined;
  #subscription: WatchSubscription<Change> | undefined;
  #forgetSignal: (() => void) | undefined;
  /** Pending calls of `next()`, oldest first. */
  readonly #calls: WaitingCall<Change>[] = [];
  #isDone = false;
  /** The error with which the next call rejects. */
  #failure: { readonly reason: unknown } | undefined;

  constructor(scope: WatchScope, makeView: () => WatchView<Change>, signal: AbortSignal | undefined) {
    this.#scope = scope;
    this.#makeView = makeView;
    this.#signal = signal;
  }

  next(): Promise<IteratorResult<Change, undefined>> {
    return new Promise((resolve, reject) => {
      this.#calls.push({ resolve, reject });
      this.#start();
      this.#answer();
    });
  }

  /** Ends the stream. Resolves when the watch has been removed. */
  async return(): Promise<IteratorResult<Change, undefined>> {
    this.#isDone = true;
    this.#failure = undefined;
    await this.#stop();
    return { done: true, value: undefined };
  }

  #start(): void {
    if (this.#isDone || this.#subscription !== undefined) return;
    const signal = this.#signal;
    if (signal?.aborted) return this.#fail(signal.reason);
    if (signal !== undefined) this.#forgetSignal = onAbort(signal, () => this.#fail(signal.reason));
    this.#subscription = new WatchSubscription(this.#scope, this.#makeView(), {
      onUpdate: () => this.#answer(),
      onEnd: () => void this.return(),
      onFailure: (error) => this.#fail(error),
    });
  }

  #fail(reason: unknown): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#failure = { reason };
    // Never rejects. The caller gets the error without waiting for the watch to be removed.
    void this.#stop();
  }

  #stop(): Promise<void> {
    this.#forgetSignal?.();
    this.#answer();
    return this.#subscription?.close() ?? Promise.resolve();
  }

  #answer(): void {
    for (let call = this.#calls[0]; call !== undefined; call = this.#calls[0]) {
      if (this.#failure !== undefined) {
        call.reject(this.#failure.reason);
        this.#failure = undefined;
      } else if (this.#isDone) {
        call.resolve({ done: true, value: undefined });
      } else {
        const change = this.#subscription?.take();
        if (change === undefined) return;
        call.resolve({ done: false, value: change });
      }
      this.#calls.shift();
    }
  }
}
