/**
 * Spares a short hold the request that would watch its znode. A znode that the server has just created counts as
 * confirmed for up to {@link NEW_MS}, and gets its watch then, or at the first doubt about the connection. So a deletion by hand is noticed that much later. The end
 * of a session is not: the lease guards against that.
 */

import type { CuratorFramework, Timer } from 'zookeeper-client-ts';
import { ChurnMap, internalsOf, startOwnTimer } from 'zookeeper-client-ts/internal';
import { LeaseWatch } from './lease-watch.ts';
import type { Cover } from './owned-znode.ts';

const NEW_MS = 20;

/** The new znodes of one client. They share a timer, which exists only while there is one. */
export class NewZnodes {
  readonly client: CuratorFramework;
  readonly #all = new ChurnMap<DeferredWatch, true>();
  /** Present while there are any. */
  #ends: { readonly timer: Timer; readonly stopWatching: () => void } | undefined;

  constructor(client: CuratorFramework) {
    this.client = client;
  }

  add(deferred: DeferredWatch): void {
    this.#all.set(deferred, true);
    this.#ends ??= {
      timer: startOwnTimer(this.client.clock, NEW_MS, this.#endAll),
      // This also keeps the lease's timer, which each of many short holds would otherwise start and stop.
      stopWatching: LeaseWatch.of(this.client).add(this.#endAll),
    };
  }

  has(deferred: DeferredWatch): boolean {
    return this.#all.has(deferred);
  }

  delete(deferred: DeferredWatch): void {
    this.#all.delete(deferred);
    if (this.#all.size === 0) this.#stop();
  }

  #stop(): void {
    this.#ends?.timer.cancel();
    this.#ends?.stopWatching();
    this.#ends = undefined;
  }

  readonly #endAll = (): void => {
    const ended = [...this.#all.keys()];
    this.#all.clear();
    this.#stop();
    for (const deferred of ended) deferred.tellEnd();
  };
}

export class DeferredWatch implements Cover {
  onChange: (() => void) | undefined;
  readonly #all: NewZnodes;
  readonly #onEnd: () => void;
  readonly #stateChanges: number;

  /** @param stateChanges those of the client before the create was sent */
  constructor(all: NewZnodes, stateChanges: number, onEnd: () => void) {
    this.#all = all;
    this.#stateChanges = stateChanges;
    this.#onEnd = onEnd;
    all.add(this);
  }

  shows(): boolean {
    return this.#all.has(this) && internalsOf(this.#all.client).stateChanges === this.#stateChanges;
  }

  stop(): void {
    this.#all.delete(this);
  }

  tellEnd(): void {
    this.onChange?.();
    this.#onEnd();
  }
}
