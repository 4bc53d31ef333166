/**
 * Live summaries of the znodes that a page needs. Looking a path up starts to follow it, and `sweep` drops the paths
 * that nobody has looked up since the last sweep.
 *
 * A tree's watch stream would read every item of a queue, and get an event for every write below its root. The mirror
 * uses one-shot watches and pauses before it reads again, so a busy znode costs a bounded number of requests.
 */
import { type CuratorFramework, EventType, type Watcher } from 'zookeeper-client-ts';
import { ownerOf, readSummary, type Summary } from './summary.ts';

const READS_MAX = 64;
/** The pause doubles while a znode keeps changing within it. */
const PAUSE_MS = { min: 100, max: 400 };
/** Each pausing znode lengthens the pause, so that many busy ones together are read about 500 times a second. */
const MS_PER_PAUSING = 2;
/** A long list lengthens the pause: 100,000 children are listed every two seconds at most. */
const CHILDREN_PER_MS = 50;
/** A changed ACL sends no event, so `refresh` rereads znodes of these ages. */
const AGE_MS_MAX = { readable: 60_000, unreadable: 2000 };
const REFRESHES_MAX = 50;

const CHANGES: ReadonlySet<EventType> = new Set([
  EventType.NodeCreated,
  EventType.NodeDeleted,
  EventType.NodeDataChanged,
  EventType.NodeChildrenChanged,
]);

interface Entry {
  readonly path: string;
  summary?: Summary;
  /** Outlives the znode. */
  owner?: string | undefined;
  readAt: number;
  isUsed: boolean;
  /** `overtaken`: an event arrived during the read. */
  state: 'current' | 'due' | 'reading' | 'overtaken';
  pauseMs: number;
}

/** @param ageMs how long ago `old` was read */
type Listener = (path: string, old: Summary | undefined, now: Summary, ageMs: number) => void;

export class Mirror {
  readonly #client: CuratorFramework;
  readonly #onRead: Listener;
  readonly #stopListening: () => void;
  readonly #entries = new Map<string, Entry>();
  /** Changes, and what is on the screen. These go before `#background`. */
  readonly #urgent = new Set<Entry>();
  readonly #background = new Set<Entry>();
  readonly #pausing = new Map<Entry, NodeJS.Timeout>();
  #reads = 0;

  constructor(client: CuratorFramework, onRead: Listener) {
    this.#client = client;
    this.#onRead = onRead;
    this.#stopListening = client.on('state', () => {
      if (!client.connected) return;
      for (const entry of this.#entries.values()) this.#invalidate(entry, this.#background);
      this.#readNext();
    });
  }

  get isLoading(): boolean {
    for (const { summary } of this.#entries.values()) if (summary === undefined) return true;
    return false;
  }

  readonly lookUp = (path: string): Summary | undefined => this.#use(path).summary;

  readonly lookUpUrgently = (path: string): Summary | undefined => {
    const entry = this.#use(path);
    if (this.#background.delete(entry)) this.#urgent.add(entry);
    return entry.summary;
  };

  peek(path: string): Summary | undefined {
    return this.#entries.get(path)?.summary;
  }

  lastOwnerOf(path: string): string | undefined {
    return this.#entries.get(path)?.owner;
  }

  /** Ends a round of look-ups, and starts their reads. */
  sweep(): void {
    for (const entry of this.#entries.values()) {
      if (entry.isUsed) entry.isUsed = false;
      else this.#drop(entry);
    }
    this.#readNext();
  }

  refresh(): void {
    const now = performance.now();
    const old = [...this.#entries.values()].filter(
      ({ state, readAt, summary }) =>
        state === 'current' && now - readAt > AGE_MS_MAX[summary?.problem ? 'unreadable' : 'readable'],
    );
    old.sort((a, b) => a.readAt - b.readAt);
    for (const entry of old.slice(0, REFRESHES_MAX)) this.#invalidate(entry, this.#background);
  }

  close(): void {
    this.#stopListening();
    for (const entry of this.#entries.values()) this.#drop(entry);
  }

  #use(path: string): Entry {
    let entry = this.#entries.get(path);
    if (entry === undefined) {
      entry = { path, readAt: 0, pauseMs: PAUSE_MS.min, isUsed: true, state: 'due' };
      this.#entries.set(path, entry);
      this.#background.add(entry);
    }
    entry.isUsed = true;
    return entry;
  }

  #drop(entry: Entry): void {
    clearTimeout(this.#pausing.get(entry));
    this.#pausing.delete(entry);
    this.#entries.delete(entry.path);
    this.#urgent.delete(entry);
    this.#background.delete(entry);
    if (entry.readAt > 0) void this.#unwatch(entry.path);
  }

  async #unwatch(path: string): Promise<void> {
    try {
      if (!this.#entries.has(path)) await this.#client.zookeeper.removeWatches(path, { watcher: this.#watcher });
    } catch {
      // The watch has fired, or has ended with its connection.
    }
  }

  readonly #watcher: Watcher = ({ type, path }) => {
    const entry = this.#entries.get(path);
    if (entry !== undefined && CHANGES.has(type)) this.#invalidate(entry, this.#urgent);
  };

  #invalidate(entry: Entry, queue: Set<Entry>): void {
    if (entry.state === 'reading') entry.state = 'overtaken';
    if (entry.state !== 'current') return;
    entry.state = 'due';
    const ageMs = performance.now() - entry.readAt;
    entry.pauseMs = ageMs < entry.pauseMs ? Math.min(2 * entry.pauseMs, PAUSE_MS.max) : PAUSE_MS.min;
    const loadMs = (entry.summary?.children.length ?? 0) / CHILDREN_PER_MS + this.#pausing.size * MS_PER_PAUSING;
    const waitMs = entry.pauseMs + loadMs - ageMs;
    const enqueue = (): void => {
      this.#pausing.delete(entry);
      queue.add(entry);
      this.#readNext();
    };
    if (waitMs <= 0) enqueue();
    else this.#pausing.set(entry, setTimeout(enqueue, waitMs));
  }

  #readNext(): void {
    for (const queue of [this.#urgent, this.#background]) {
      for (const entry of queue) {
        if (this.#reads >= READS_MAX || !this.#client.connected) return;
        queue.delete(entry);
        entry.state = 'reading';
        void this.#read(entry);
      }
    }
  }

  async #read(entry: Entry): Promise<void> {
    const { path, summary: old } = entry;
    this.#reads++;
    const now = await readSummary(this.#client.zookeeper, path, { watcher: this.#watcher, old }).catch(() => undefined);
    this.#reads--;
    this.#readNext();
    if (this.#entries.get(path) !== entry) return this.#unwatch(path);
    const mustRepeat = now === undefined || entry.state === 'overtaken';
    const ageMs = performance.now() - entry.readAt;
    entry.state = 'current';
    entry.readAt = performance.now();
    if (now !== undefined) {
      entry.summary = now;
      if (now.stat !== undefined) entry.owner = ownerOf(now.stat);
      this.#onRead(path, old, now, ageMs);
    }
    if (mustRepeat) this.#invalidate(entry, this.#urgent);
  }
}
