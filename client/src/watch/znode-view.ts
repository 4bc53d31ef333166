/**
 * One aspect of one znode: its data, its existence, or the list of its children, whether the znode is there or not.
 *
 * Invariants: the old value of a change is the new value of the previous one. A change without `gap` shows everything
 * that happened in between. Either the stats prove that, or an uninterrupted persistent watch delivered exactly one
 * create or delete event.
 */

import { EventType, JuteReader, operations, type Stat } from 'zookeeper-protocol-ts';
import type { Decode } from '../connection/watch-scope.ts';
import { LONGEST_REPLY_BYTES } from '../session/request/reply-reader.ts';
import type { WatchedEvent } from '../session/watch-registry.ts';
import { eventValues } from '../session/watcher-calls.ts';
import { stepsBetween } from '../zookeeper/counters.ts';
import { type ReadPass, readUnlessMissing, type WatchView } from './watch-view.ts';
import { toContent } from './write-mark.ts';
import { Znode } from './znode.ts';
import {
  type ChildrenChange,
  type ExistenceChange,
  isNextData,
  isOtherData,
  isSameZnode,
  toZnodeChange,
  type ZnodeChange,
} from './znode-change.ts';

/** A path as the server and as the user knows it. */
export interface WatchedPath {
  readonly server: string;
  readonly user: string;
}

interface Step<Value> {
  readonly path: string;
  readonly old: Value | undefined;
  readonly now: Value | undefined;
  readonly isFirst: boolean;
  readonly gap: boolean;
}

/** The watched property of a znode. */
interface Aspect<Value, Change> {
  /** The events that change the property. */
  readonly events: readonly EventType[];
  /** @param sent the znode, if the last event has brought it */
  read(pass: ReadPass, path: WatchedPath, sent: Buffer | undefined): Promise<Value | undefined>;
  decode?(value: Value, decode: Decode): Promise<Value>;
  differs(old: Value, now: Value): boolean;
  /** Whether the two show all that happened between them. */
  follows(old: Value, now: Value): boolean;
  toChange(step: Step<Value>): Change;
}

export class ZnodeView<Value, Change> implements WatchView<Change> {
  readonly path: string;
  readonly recursive = false;
  readonly #watched: WatchedPath;
  readonly #aspect: Aspect<Value, Change>;
  #isStale = true;
  /** The number of events since the last read. */
  #events = 0;
  #contactLost = false;
  /** The value of the last event, unless a read has ended since. */
  #sent: Buffer | undefined;
  /** The last read has left a one-shot watch. */
  #isOneShot = false;
  /** The last reported value. Undefined before the first change. */
  #reported: { readonly value: Value | undefined } | undefined;
  /** The last value that was read. */
  #latest: { readonly value: Value | undefined } | undefined;
  /** The events read since the last reported change, and whether every change had an event. */
  #eventsRead = 0;
  #isContinuous = true;

  constructor(path: WatchedPath, aspect: Aspect<Value, Change>) {
    this.path = path.server;
    this.#watched = path;
    this.#aspect = aspect;
  }

  get isStale(): boolean {
    return this.#isStale;
  }

  onEvent(event: WatchedEvent): void {
    if (event.path !== this.path) return;
    this.#sent = eventValues.get(event);
    const isChange = this.#aspect.events.includes(event.type);
    if (isChange) this.#events++;
    // A one-shot watch is used up by every event, also by one of no interest.
    if (isChange || this.#isOneShot) this.#isStale = true;
  }

  onContactLost(): void {
    this.#contactLost = true;
    this.#sent = undefined;
    this.#isStale = true;
  }

  async read(pass: ReadPass): Promise<void> {
    this.#isStale = false;
    this.#isOneShot = pass.watcher !== undefined;
    const value = await this.#aspect.read(pass, this.#watched, this.#sent);
    this.#sent = undefined;
    this.#eventsRead += this.#events;
    this.#isContinuous = this.#isContinuous && !this.#contactLost && !this.#isOneShot;
    this.#events = 0;
    this.#contactLost = false;
    const { decode } = this.#aspect;
    const isStored = value !== undefined && pass.decode !== undefined && decode !== undefined;
    this.#latest = { value: isStored ? await decode(value, pass.decode) : value };
  }

  take(): Change | undefined {
    if (this.#latest === undefined) return undefined;
    const isFirst = this.#reported === undefined;
    const old = this.#reported?.value;
    const now = this.#latest.value;
    const step = { path: this.#watched.user, old, now, isFirst, gap: !isFirst && !this.#isProven(old, now) };
    const changed = isFirst || this.#mayDiffer(old, now);
    // If nothing changed, keep the reported value as the old value of the next change.
    if (changed) this.#reported = this.#latest;
    this.#latest = undefined;
    this.#eventsRead = 0;
    this.#isContinuous = true;
    return changed ? this.#aspect.toChange(step) : undefined;
  }

  oneShotPaths(): Iterable<string> {
    return [this.path];
  }

  #mayDiffer(old: Value | undefined, now: Value | undefined): boolean {
    if (old !== undefined && now !== undefined) return this.#aspect.differs(old, now);
    // Missing both times: it may have come and gone.
    return old !== now || this.#eventsRead > 0 || !this.#isContinuous;
  }

  #isProven(old: Value | undefined, now: Value | undefined): boolean {
    if (old !== undefined && now !== undefined) return this.#aspect.follows(old, now);
    return old !== now && this.#isContinuous && this.#eventsRead === 1;
  }
}

const { NodeCreated, NodeDeleted, NodeDataChanged, NodeChildrenChanged } = EventType;

/** The znode with its data. */
export const dataAspect: Aspect<Znode, ZnodeChange> = {
  events: [NodeCreated, NodeDeleted, NodeDataChanged],
  async read(pass, { server, user }, sent) {
    if (sent !== undefined) {
      const { data, stat } = operations.getData.response.read(new JuteReader(sent));
      return new Znode(user, { data: Buffer.from(data ?? []), stat });
    }
    const read = (options: Parameters<typeof pass.zk.getData>[1]) => pass.zk.getData(server, options);
    const found = await readUnlessMissing(pass, server, { read, awaitsCreation: true });
    return found && new Znode(user, found);
  },
  decode: async ({ path, data, stat }, decode) => new Znode(path, { stat, data: await decode(path, data) }),
  differs: (old, now) => isOtherData(old.stat, now.stat),
  follows: (old, now) => isNextData(old.stat, now.stat),
  toChange: toZnodeChange,
};

/** Whether the znode exists. */
export const existenceAspect: Aspect<Stat, ExistenceChange> = {
  events: [NodeCreated, NodeDeleted],
  read: ({ zk, watcher }, { server }) => zk.exists(server, { watcher }),
  differs: (old, now) => !isSameZnode(old, now),
  follows: () => false,
  toChange: ({ path, old, now, gap }) => ({ path, exists: now !== undefined, stat: now, oldStat: old, gap }),
};

interface Children {
  /** Sorted. */
  readonly names: readonly string[];
  readonly stat: Stat;
}

/** The names of its children. */
export const childrenAspect: Aspect<Children, ChildrenChange> = {
  events: [NodeCreated, NodeDeleted, NodeChildrenChanged],
  async read(pass, { server }) {
    const read = (options: Parameters<typeof pass.zk.getChildren>[1]) =>
      pass.zk.getChildren(server, { ...options, replyBytesMax: LONGEST_REPLY_BYTES });
    const found = await readUnlessMissing(pass, server, { read, awaitsCreation: true });
    return found && { names: toContent(found.children), stat: found.stat };
  },
  // On ClickHouse Keeper a delete leaves pzxid as it is, and a write to a child raises cversion.
  differs: ({ stat: old }, { stat: now }) =>
    !isSameZnode(old, now) || old.pzxid !== now.pzxid || old.numChildren !== now.numChildren,
  // A znode's cversion counts each child that comes or goes, and wraps.
  follows(old, now) {
    const { added, removed } = compare(old, now);
    const changes = stepsBetween(old.stat.cversion, now.stat.cversion);
    return isSameZnode(old.stat, now.stat) && changes === added.length + removed.length;
  },
  toChange: ({ path, old, now, gap }) => ({
    path,
    children: now?.names ?? [],
    oldChildren: old?.names ?? [],
    ...compare(old, now),
    stat: now?.stat,
    oldStat: old?.stat,
    gap,
  }),
};

function compare(old: Children | undefined, now: Children | undefined): { added: string[]; removed: string[] } {
  // The children of another incarnation are other znodes, whatever their names.
  const isSame = old !== undefined && now !== undefined && isSameZnode(old.stat, now.stat);
  const oldNames = new Set(old?.names);
  const newNames = new Set(now?.names);
  return {
    added: [...newNames].filter((name) => !isSame || !oldNames.has(name)),
    removed: [...oldNames].filter((name) => !isSame || !newNames.has(name)),
  };
}
