/**
 * Knows whose work runs in one instance, and reports it as events, log lines and diagnostics messages. Thousands of keys
 * may start or stop for one reason, so they share their lines and events.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { ChurnMap, internalsOf, publishWork, type WorkMessage } from 'zookeeper-client-ts/internal';
import { type RecipeEvents, toEntry } from '../lifecycle/error-events.ts';
import { explanations, type OwnershipLostReason } from '../ownership/ownership.ts';
import { isDeliberate } from '../ownership/ownership-log.ts';
import { publishShards, type ShardsMessage } from '../telemetry/diagnostics.ts';
import { SLOW_MS, SlowCalls } from '../waiting/slow-calls.ts';
import type { Planned } from './assignment.ts';
import { wantsEven } from './layout.ts';

/**
 * Event name → the arguments of its listeners.
 * @inline
 */
export interface ShardsEvents {
  readonly error: readonly [error: unknown, key?: string];
  readonly ownedKeysChanged: readonly [ownedKeys: ReadonlySet<string>];
  readonly closed: readonly [];
}

export type KeyRunEnd =
  { readonly outcome: 'returned' | 'stopped' | 'lost' } | { readonly outcome: 'failed'; readonly error: unknown };

/** A line names so many keys, and counts the others. */
const NAMED_KEYS_MAX = 3;
const EVENTS: Record<KeyRunEnd['outcome'], WorkMessage['event']> = {
  returned: 'finishes',
  stopped: 'gives back',
  lost: 'loses',
  failed: 'fails',
};

export class RunLog {
  readonly #client: CuratorFramework;
  readonly #events: RecipeEvents<ShardsEvents>;
  readonly #id: string;
  readonly #instance = Symbol('shards');
  readonly #slowCalls: SlowCalls;
  /** The keys whose work has not settled → whether its signal has yet to fire. */
  readonly #running = new ChurnMap<string, boolean>();
  #assigned = 0;
  #owned = 0;
  /** Whether the last plan was not even, although this instance asks for that. */
  #isUneven = false;
  /** Kept until the next change, because programs may read it for each request. */
  #snapshot: ReadonlySet<string> | undefined;
  /** What has happened in this turn of the event loop: the keys of each warning. */
  #news: Map<string, string[]> | undefined;

  constructor(client: CuratorFramework, events: RecipeEvents<ShardsEvents>, id: string) {
    this.#client = client;
    this.#events = events;
    this.#id = id;
    this.#slowCalls = new SlowCalls(client, SLOW_MS.ending);
  }

  /** The keys whose work runs, and whose signal has not fired. */
  get ownedKeys(): ReadonlySet<string> {
    this.#snapshot ??= new Set([...this.#running.keys()].filter((key) => this.#running.get(key)));
    return this.#snapshot;
  }

  describeRunning(): string {
    const { path } = this.#events.name;
    return this.#running.size === 0 ? `the shards at ${path}` : `${toPhrase([...this.#running.keys()])} of ${path}`;
  }

  onPlan({ plan, members }: Planned, uuid: string): void {
    const { name } = this.#events;
    internalsOf(this.#client).log('info', () => {
      const share = [...plan.values()].filter((member) => member.uuid === uuid).length;
      const what = `${this.#id} is to own ${share} of ${plan.size} keys, among ${members.length} instances`;
      return toEntry(name, { what, id: this.#id });
    });
    const uneven = wantsEven({ uuid }) ? members.find((member) => !wantsEven(member)) : undefined;
    if (uneven !== undefined && !this.#isUneven) {
      const what = `the shares are not even until all instances have even: true, and ${JSON.stringify(uneven.id)} has not`;
      internalsOf(this.#client).log('warn', () => toEntry(name, { what }));
    }
    this.#isUneven = uneven !== undefined;
  }

  onAssigned(count: number): void {
    this.#assigned = count;
    this.#publish('changed');
  }

  onStart(key: string): void {
    this.#publishWork(key, 'begins');
    this.#running.set(key, true);
    this.#owned++;
    this.#noteChange();
    this.#publish('changed');
  }

  onSignal(key: string, reason: OwnershipLostReason, running: Promise<unknown>): void {
    this.#disown(key);
    this.#publish('changed');
    if (!isDeliberate(reason)) this.#warn(`was lost: ${explanations[reason]}`, key);
    void this.#slowCalls.follow(running, (duration) => {
      const what = `${this.#describe(key)} must return: it has outlasted its signal by ${duration}`;
      return toEntry(this.#events.name, { what, item: key });
    });
  }

  onEnd(key: string, end: KeyRunEnd, attempt: number): void {
    const wasOwned = this.#disown(key);
    this.#running.delete(key);
    this.#publish(end.outcome, key);
    this.#publishWork(key, EVENTS[end.outcome], end);
    if (end.outcome === 'failed')
      this.#events.report(end.error, { what: `${this.#describe(key)} threw`, item: key, attempt }, key);
    else if (wasOwned) this.#warn('returned before its signal, and starts again after a pause', key);
  }

  close(): void {
    this.#slowCalls.close();
    this.#flush();
    this.#publish('closed');
    this.#events.emit('closed');
  }

  /** Returns whether the key was owned. */
  #disown(key: string): boolean {
    if (this.#running.get(key) !== true) return false;
    this.#running.set(key, false);
    this.#owned--;
    this.#noteChange();
    return true;
  }

  #describe(key: string): string {
    return `the work for ${toPhrase([key])} of ${this.#events.name.path}`;
  }

  #warn(what: string, key: string): void {
    const news = this.#noteChange();
    const keys = news.get(what) ?? [];
    keys.push(key);
    news.set(what, keys);
  }

  #noteChange(): Map<string, string[]> {
    this.#snapshot = undefined;
    if (this.#news === undefined) this.#client.clock.soon(this.#flush);
    this.#news ??= new Map();
    return this.#news;
  }

  readonly #flush = (): void => {
    const news = this.#news;
    if (news === undefined) return;
    this.#news = undefined;
    for (const [what, keys] of news)
      internalsOf(this.#client).log('warn', () =>
        toEntry(this.#events.name, { what: `the work for ${toPhrase(keys)} ${what}` }),
      );
    if (this.#events.has('ownedKeysChanged')) this.#events.emit('ownedKeysChanged', this.ownedKeys);
  };

  #publishWork(key: string, event: WorkMessage['event'], end?: KeyRunEnd): void {
    publishWork(() => ({ what: this.#describe(key), event, error: end?.outcome === 'failed' ? end.error : undefined }));
  }

  #publish(event: ShardsMessage['event'], key?: string): void {
    const { name } = this.#events;
    publishShards(() => ({
      ...name,
      instance: this.#instance,
      event,
      key,
      assigned: this.#assigned,
      owned: this.#owned,
    }));
  }
}

/** `the key "a"`, or `the keys "a", "b", "c" and 17 more`. */
function toPhrase(keys: readonly string[]): string {
  const named = keys.slice(0, NAMED_KEYS_MAX).map((key) => JSON.stringify(key));
  const others = keys.length > named.length ? ` and ${keys.length - named.length} more` : '';
  return `the ${keys.length === 1 ? 'key' : 'keys'} ${named.join(', ')}${others}`;
}
