/**
 * The first round trip of a reading call: the queue's root, and the stats of its folders. The root comes with each
 * call, because somebody may have made the queue anew, with other partitions.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { Reader } from '../../requests/reader.ts';
import { canWrite } from '../../waiting/outage.ts';
import type { ServerTime } from '../../work/server-time.ts';
import type { JobStore } from '../store/job-store.ts';
import { type Ended, LINGER_MS, readKeep, type StoredKeep } from '../store/keep.ts';
import { JobLayout, type TicketState } from '../store/layout.ts';
import { type Folder, filledFolders } from '../store/listing.ts';

/** With multiRead, it is of one moment. */
export interface Survey {
  readonly client: CuratorFramework;
  /** For the further reads of the call. */
  readonly reader: Reader;
  readonly layout: JobLayout;
  readonly records: number;
  readonly running: number;
  readonly hasWorkers: boolean;
  /** None for a state that was not asked for. */
  readonly folders: Readonly<Record<TicketState, readonly Folder[]>>;
  readonly keep: Readonly<Record<Ended, StoredKeep>>;
  /** The servers' time, as well as it is known without a write. */
  readonly now: number;
}

interface ReadScope {
  readonly client: CuratorFramework;
  readonly path: string;
  readonly reader: Reader;
  readonly signal: AbortSignal | undefined;
}

/**
 * Runs `read` after a sync, and reads the layout beside it: undefined if there is no queue. A server keeps the order of
 * a connection, so the reads don't wait for the sync's reply. They are repeated if the connection has changed.
 */
export async function readSynced<Value>(
  { client, path, reader, signal }: ReadScope,
  read: () => Promise<Value>,
): Promise<[JobLayout | undefined, Value]> {
  const readBoth = () => Promise.all([JobLayout.read(reader, path), read()]);
  const { stateChanges } = internalsOf(client);
  if (canWrite(client)) {
    const [, both] = await Promise.all([client.sync(path, { signal }), readBoth()]);
    if (internalsOf(client).stateChanges === stateChanges) return both;
  }
  if (canWrite(client) || !client.connected) await client.sync(path, { signal });
  return await readBoth();
}

type Store = Pick<JobStore<unknown>, 'client' | 'path' | 'layout'>;

/** What the `JobQueue` object knows beside its reads. */
export interface OwnView {
  /** The servers' clock, as its writes show it. */
  readonly time: ServerTime;
  /** Its workers count even before they have joined. */
  readonly hasWorkers: () => boolean;
}

const USUAL_PARTITIONS = 256;

export class Surveyor {
  readonly #store: Store;
  readonly #own: OwnView;
  #found: JobLayout | undefined;

  constructor(store: Store, own: OwnView) {
    this.#store = store;
    this.#own = own;
  }

  /** What the layout probably is. */
  get layout(): JobLayout {
    const { path, layout } = this.#store;
    return this.#found ?? layout ?? new JobLayout(path, USUAL_PARTITIONS);
  }

  /** Undefined if there is no queue. With `mayLag`, it sends no sync. */
  async read(
    states: readonly TicketState[],
    signal?: AbortSignal,
    { mayLag = false } = {},
  ): Promise<Survey | undefined> {
    const { client, path } = this.#store;
    const reader = new Reader(client, signal);
    for (;;) {
      const guess = this.layout;
      const read = () => this.#read(reader, guess, states);
      const [layout, survey] = await (mayLag
        ? Promise.all([JobLayout.read(reader, path), read()])
        : readSynced({ client, path, reader, signal }, read));
      if (layout === undefined) return undefined;
      this.#found = layout;
      const hasRead = (state: TicketState) => guess.foldersOf(state).length >= layout.foldersOf(state).length;
      const isSame = layout.partitions === guess.partitions && layout.version === guess.version;
      if (isSame || states.every(hasRead)) return { ...survey, layout };
    }
  }

  async #read(reader: Reader, layout: JobLayout, states: readonly TicketState[]): Promise<Survey> {
    const { client } = this.#store;
    const { time } = this.#own;
    const foldersOf = (state: TicketState) =>
      filledFolders(reader, states.includes(state) ? layout.foldersOf(state) : []);
    const [jobs, [running = 0, workers], keepDone, keepFailed, waiting, delayed, blocked, done, failed, dependent] =
      await Promise.all([
        reader.data(layout.jobs),
        reader.sizes([layout.running, layout.workers]),
        readKeep(reader, layout, 'done'),
        readKeep(reader, layout, 'failed'),
        foldersOf('waiting'),
        foldersOf('delayed'),
        foldersOf('blocked'),
        foldersOf('done'),
        foldersOf('failed'),
        foldersOf('dependent'),
      ]);
    const hasWorkers = workers !== 0 || this.#own.hasWorkers();
    // Our own clock may be wrong, so it judges no age that a worker is there to judge.
    const trusted = (keep: StoredKeep): StoredKeep =>
      hasWorkers && !time.isKnown && keep.ageMs >= LINGER_MS ? { ...keep, ageMs: Number.POSITIVE_INFINITY } : keep;
    return {
      client,
      reader,
      layout,
      records: jobs?.stat.numChildren ?? 0,
      running,
      hasWorkers,
      folders: { waiting, delayed, blocked, done, failed, dependent },
      keep: { done: trusted(keepDone), failed: trusted(keepFailed) },
      now: Math.max(time.isKnown ? time.earliest : client.clock.wallTime(), jobs?.stat.mtime ?? 0),
    };
  }
}
