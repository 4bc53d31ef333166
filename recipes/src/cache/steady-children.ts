/**
 * The children of a cache, without the gaps that follow an outage of the servers. A process that outlives its session
 * closes that session first, and creates its znode again a moment later. Watchers must not take it for dead in between.
 *
 * What must always hold: only an ephemeral child lingers, only briefly, and only after an outage that this client has seen
 * too. At all other times a deletion shows at once.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { inBackground, NO_SESSION } from 'zookeeper-client-ts/internal';
import { mayBeIgnored } from '../lifecycle/error-events.ts';
import { canWrite } from '../waiting/outage.ts';
import { type Next, RecipeLoop, SLEEP, sleepFor } from '../waiting/recipe-loop.ts';
import type { ChildData } from './curator-cache.ts';
import type { PathChildrenCache } from './path-children-cache.ts';

/** A shorter outage, such as a change of servers, costs nobody a session. */
const OUTAGE_MS_MIN = 1_000;
/** Other clients may return this long after us. */
const RECOVERY_MS = 60_000;
/** The time that a client gets between closing its session and creating its znode. */
const LINGER_MS = 2_000;

export class SteadyChildren<T> {
  readonly #client: CuratorFramework;
  readonly #cache: PathChildrenCache<T>;
  readonly #onChange: (removedPath?: string) => void;
  readonly #loop: RecipeLoop;
  /** Deleted children by path, the oldest deletion first. */
  readonly #lingering = new Map<string, { readonly child: ChildData<T>; readonly until: number }>();
  #offlineSince: number | undefined;
  #recoveringUntil = Number.NEGATIVE_INFINITY;

  /** @param onChange gets the path if the change is a deletion that shows at once */
  constructor(client: CuratorFramework, cache: PathChildrenCache<T>, onChange: (removedPath?: string) => void) {
    this.#client = client;
    this.#cache = cache;
    this.#onChange = onChange;
    this.#loop = new RecipeLoop(client, cache.path);
    cache.on('childAdded', ({ path }) => {
      this.#lingering.delete(path);
      onChange();
    });
    cache.on('childUpdated', () => onChange());
    cache.on('childRemoved', (child) => {
      const now = client.clock.now();
      if (now >= this.#recoveringUntil || child.stat.ephemeralOwner === NO_SESSION) return onChange(child.path);
      this.#lingering.set(child.path, { child, until: now + LINGER_MS });
      this.#loop.wake();
    });
  }

  /** Sorted by path. */
  get all(): ChildData<T>[] {
    const children = this.#cache.getCurrentData();
    if (this.#lingering.size === 0) return children;
    const lingering = [...this.#lingering.values()].map(({ child }) => child);
    return [...children, ...lingering].sort((a, b) => (a.path < b.path ? -1 : 1));
  }

  /** Follows the client's outages until the signal fires or the client is closed. Call it when the cache has started. */
  follow(signal: AbortSignal): void {
    mayBeIgnored(inBackground(() => this.#loop.run(() => this.#step(), { signal, needs: 'nothing' })));
  }

  /** Drops the lingering children whose time ends by `time`. */
  drop(time = Number.POSITIVE_INFINITY): void {
    const { size } = this.#lingering;
    for (const [path, { until }] of this.#lingering) if (until <= time) this.#lingering.delete(path);
    if (this.#lingering.size < size) this.#onChange();
  }

  #step(): Next<never> {
    const now = this.#client.clock.now();
    if (!canWrite(this.#client)) {
      this.#offlineSince ??= now;
      return SLEEP;
    }
    if (now - (this.#offlineSince ?? now) >= OUTAGE_MS_MIN) this.#recoveringUntil = now + RECOVERY_MS;
    this.#offlineSince = undefined;
    this.drop(now);
    const [first] = this.#lingering.values();
    return first === undefined ? SLEEP : sleepFor(first.until - now);
  }
}
