/** The lifecycle of recipes that show the content of a cache in another form. */

import { type EventArgumentsOf, Listenable } from 'zookeeper-client-ts/internal';
import type { CallLimit } from '../call/limited-call.ts';
import { startWith } from '../call/limited-call.ts';
import type { RecipeState } from '../lifecycle/recipe-state.ts';

/** @inline */
export interface CacheCallOptions extends CallLimit {}

/** What a view needs from the cache behind it. */
export interface ViewedCache {
  readonly state: RecipeState;
  start(options: CacheCallOptions): Promise<unknown>;
  rebuild(options: CacheCallOptions): Promise<void>;
  close(options?: CacheCallOptions): Promise<void>;
}

export abstract class CacheView<Events extends EventArgumentsOf<Events>>
  extends Listenable<Events>
  implements AsyncDisposable
{
  readonly #cache: ViewedCache;

  protected constructor(cache: ViewedCache) {
    super();
    this.#cache = cache;
  }

  get state(): RecipeState {
    return this.#cache.state;
  }

  /** Resolves when everything has been read, also if the path does not exist. Rejects as `CuratorCache.start`. */
  start(options: CacheCallOptions = {}): Promise<this> {
    return startWith(options, (limit) => this.#cache.start(limit).then(() => this));
  }

  /** Resolves when this shows every write that was finished before the call. See `CuratorCache.rebuild`. */
  rebuild(options: CacheCallOptions = {}): Promise<void> {
    return this.#cache.rebuild(options);
  }

  /** Removes the watches. The last data can still be read. May be called again. */
  close(options?: CacheCallOptions): Promise<void> {
    return this.#cache.close(options);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
