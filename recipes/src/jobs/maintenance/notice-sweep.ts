/**
 * Follows the notices that their clients have left, as by a crash. The first workers do that, also for the queues in which
 * this one has had inputs: those may have no worker any more.
 */
import { hasCode } from 'zookeeper-client-ts';
import { toGroups } from '../../requests/batches.ts';
import { Reader } from '../../requests/reader.ts';
import { OneShotWatches } from '../../waiting/one-shot-watches.ts';
import { type Next, SLEEP, sleepFor } from '../../waiting/recipe-loop.ts';
import type { Notices } from '../graph/notices.ts';
import { GraphPaths, type PostedNotice } from '../store/graph.ts';
import { deleteAll } from '../store/graph-clean-up.ts';
import { plainRequests } from '../store/graph-requests.ts';
import { JobLayout } from '../store/layout.ts';
import { headStartMsOf, isAmongFirst, type MaintenanceScope } from './scope.ts';

/** A notice that two looks have seen is overdue. */
const INTERVAL_MS = 1_000;
const INTERVAL_MS_MAX = 60_000;
const GROUP_MAX = 1_024;

export class NoticeSweep {
  readonly #scope: MaintenanceScope;
  readonly #notices: Notices;
  readonly #reader: Reader;
  readonly #watches: OneShotWatches;
  #sources: readonly string[] = [];
  /** By a queue's path: the names of its notices at the last look. */
  #seen = new Map<string, ReadonlySet<string>>();
  /** The paths of those that we have followed then. */
  #followed: ReadonlySet<string> = new Set();
  #intervalMs = INTERVAL_MS;
  /** By the monotonic clock. */
  #lookAt = Number.NEGATIVE_INFINITY;

  constructor(scope: MaintenanceScope, notices: Notices, wake: () => void) {
    this.#scope = scope;
    this.#notices = notices;
    this.#reader = new Reader(scope.client);
    this.#watches = new OneShotWatches(scope.client, wake);
  }

  async step(): Promise<Next<never>> {
    const { client, layout, view, signal } = this.#scope;
    if (!isAmongFirst(view)) return SLEEP;
    const waitMs = this.#lookAt - client.clock.now();
    if (waitMs > 0) return sleepFor(Math.ceil(waitMs));
    const { sources } = layout.graph;
    if (!this.#watches.has(sources)) this.#sources = await this.#watches.children(sources);
    const queues = [layout.path, ...this.#sources.flatMap((name) => layout.graph.queueOf(name) ?? [])];
    const seen = new Map(await Promise.all(queues.map(async (queue) => [queue, await this.#list(queue)] as const)));
    const overdue = [...seen].flatMap(([queue, names]) =>
      [...names.intersection(this.#seen.get(queue) ?? new Set())].map((name) => ({
        queue,
        path: `${new GraphPaths(queue).notices}/${name}`,
      })),
    );
    for (const group of toGroups(overdue, GROUP_MAX)) {
      signal.throwIfAborted();
      await this.#notices.follow((await Promise.all(group.map(this.#read))).flat());
    }
    // Only notices that the servers refuse again and again make the looks rarer.
    const count = seen.values().reduce((sum, { size }) => sum + size, 0);
    const isStuck = count > 0 && overdue.filter(({ path }) => this.#followed.has(path)).length === count;
    this.#intervalMs = isStuck ? Math.min(2 * this.#intervalMs, INTERVAL_MS_MAX) : INTERVAL_MS;
    [this.#seen, this.#followed] = [seen, new Set(overdue.map(({ path }) => path))];
    const pauseMs = this.#intervalMs + headStartMsOf(view);
    this.#lookAt = client.clock.now() + pauseMs;
    return count > 0 ? sleepFor(pauseMs) : SLEEP;
  }

  close(): void {
    this.#watches.removeAll();
  }

  async #list(queue: string): Promise<ReadonlySet<string>> {
    const { client, layout } = this.#scope;
    const { notices } = new GraphPaths(queue);
    if (this.#watches.has(notices)) return this.#seen.get(queue) ?? new Set();
    try {
      return new Set(await this.#watches.children(notices));
    } catch (error) {
      if (queue === layout.path || !hasCode(error, 'NO_NODE', 'NO_AUTH')) throw error;
      const isGone = hasCode(error, 'NO_NODE') && (await JobLayout.read(this.#reader, queue))?.version !== 3;
      if (isGone) await deleteAll(plainRequests(client), [`${layout.graph.sources}/${layout.graph.nameOf(queue)}`]);
      return new Set();
    }
  }

  readonly #read = async ({ queue, path }: Omit<PostedNotice, 'notice'>): Promise<PostedNotice[]> => {
    const text = (await this.#reader.data(path))?.data.toString();
    return text?.startsWith('{"') ? [{ queue, path, notice: JSON.parse(text) }] : [];
  };
}
