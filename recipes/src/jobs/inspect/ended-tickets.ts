/**
 * Finds the tickets that come to `done` and `failed`, by lists with one-shot watches. A folder's stat counts all the
 * children that it has ever got, so it also tells how many have come and gone between two lists.
 *
 * What must always hold: each job that ends after the first look is among the found tickets once, or is part of a gap.
 */
import { type CuratorFramework, hasCode, type Stat } from 'zookeeper-client-ts';
import { compareCounters, counterAfter, internalsOf } from 'zookeeper-client-ts/internal';
import { type Children, listExisting, NO_CHILDREN } from '../../requests/listing.ts';
import { Reader } from '../../requests/reader.ts';
import { OneShotWatches } from '../../waiting/one-shot-watches.ts';
import { AGAIN, type Next, SLEEP, sleepFor } from '../../waiting/recipe-loop.ts';
import { ENDED } from '../store/keep.ts';
import { JobLayout, PARTITIONS_MAX } from '../store/layout.ts';
import { type Listed, NAMES_PER_MS } from '../store/listing.ts';

/** What has happened since the last {@link EndedTickets.take}. */
export interface Findings {
  /** The oldest first. */
  readonly tickets: Listed[];
  /** How many more jobs have ended. Undefined if nobody knows. */
  readonly missed: number | undefined;
}

/** A folder as it was last listed. */
interface Seen {
  /** Undefined if there was no such folder. */
  readonly stat: Stat | undefined;
  /** Its newest names. */
  readonly names: ReadonlySet<string>;
  /** The names up to this one were too many to remember. A new ticket among them is missed. */
  readonly floor: string;
}

/** The folders of one state. They are listed together, and then not again until `dueAt`, by the monotonic clock. */
interface Group {
  readonly folders: readonly string[];
  dueAt: number;
}

/** For each folder. It bounds the memory, however many jobs the queue keeps. */
const NAMES_MAX = 10_000;

export class EndedTickets {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #signal: AbortSignal;
  readonly #groups: readonly Group[];
  /** Every queue has this folder, so it tells whether there is one. */
  readonly #firstFolder: string;
  readonly #seen = new Map<string, Seen>();
  readonly #childWatches: OneShotWatches;
  /** On the missing folders, and on the intake. */
  readonly #existsWatches: OneShotWatches;
  /** Undefined until the layout is read. It has no path while there is no queue. */
  #intake: { readonly path: string | undefined } | undefined;
  /** The zxid of the last write to the intake. Undefined before the first look. */
  #shutAt: bigint | undefined;
  /** The client's count at the last look. */
  #stateChanges: number;
  /** Whether the last look has found a queue. */
  #hadQueue = false;
  #tickets: Listed[] = [];
  #missed: number | undefined = 0;

  constructor(client: CuratorFramework, path: string, signal: AbortSignal, wake: () => void) {
    this.#client = client;
    this.#path = path;
    this.#signal = signal;
    // It follows all folders that a queue can have. So the first lists wait for no reply, and precede the program's next calls.
    const widest = new JobLayout(path, PARTITIONS_MAX);
    this.#groups = ENDED.map((state) => ({ folders: widest.foldersOf(state), dueAt: Number.NEGATIVE_INFINITY }));
    this.#firstFolder = `${widest.parentOf('done')}/0`;
    this.#childWatches = new OneShotWatches(client, wake);
    this.#existsWatches = new OneShotWatches(client, wake);
    this.#stateChanges = internalsOf(client).stateChanges;
  }

  /** Lists the folders that have changed, and says when to look again. What it has found stays, also if it rejects. */
  async look(): Promise<Next<never>> {
    const now = this.#client.clock.now();
    const changed = this.#groups.filter(({ folders }) => folders.some(this.#hasChanged));
    const due = changed.filter(({ dueAt }) => dueAt <= now);
    const isIdle = due.length === 0 && !this.#hasIntakeChanged;
    await allOver(due.map((group) => this.#listChanged(group, now)));
    this.#noteOutage();
    if (this.#hasIntakeChanged) await this.#readIntake();
    if (!isIdle) return AGAIN;
    const nextAt = changed.reduce((first, { dueAt }) => Math.min(first, dueAt), Number.POSITIVE_INFINITY);
    return changed.length === 0 ? SLEEP : sleepFor(Math.ceil(nextAt - now));
  }

  take(): Findings {
    const findings = { tickets: this.#tickets.sort((a, b) => (a.name < b.name ? -1 : 1)), missed: this.#missed };
    [this.#tickets, this.#missed] = [[], 0];
    return findings;
  }

  close(): void {
    this.#childWatches.removeAll();
    this.#existsWatches.removeAll();
  }

  readonly #hasChanged = (folder: string): boolean =>
    !(this.#seen.get(folder)?.stat === undefined ? this.#existsWatches : this.#childWatches).has(folder);

  /** Only a folder that was listed before counts what an outage has hidden. */
  #noteOutage(): void {
    const { stateChanges } = internalsOf(this.#client);
    if (stateChanges !== this.#stateChanges && !this.#hadQueue) this.#missed = undefined;
    this.#stateChanges = stateChanges;
    this.#hadQueue = this.#seen.get(this.#firstFolder)?.stat !== undefined;
  }

  async #listChanged(group: Group, now: number): Promise<void> {
    let names = 0;
    const list = async (folder: string) => {
      const listed = await this.#list(folder);
      names += listed.children.length;
      this.#compare(folder, listed);
    };
    await allOver(group.folders.filter(this.#hasChanged).map(list));
    group.dueAt = now + Math.floor(names / NAMES_PER_MS);
  }

  /** Leaves a watch, also if the folder is missing. */
  async #list(folder: string): Promise<Children> {
    const [client, signal] = [this.#client, this.#signal];
    for (;;) {
      try {
        return await this.#childWatches.read(folder, (watcher) => listExisting(client, folder, { watcher, signal }));
      } catch (error) {
        if (!hasCode(error, 'NO_NODE')) throw error;
      }
      if ((await this.#watchExistence(folder)) === undefined) return NO_CHILDREN;
      // The folder has just come. If its list fails, it must not count as watched.
      this.#existsWatches.doubt(folder);
    }
  }

  #watchExistence(path: string): Promise<Stat | undefined> {
    const signal = this.#signal;
    return this.#existsWatches.read(path, (watcher) => this.#client.checkExists(path, { watcher, signal }));
  }

  #compare(folder: string, { children, stat }: Children): void {
    const before = this.#seen.get(folder);
    const sorted = children.length > NAMES_MAX ? children.toSorted() : children;
    const newest = sorted.slice(-NAMES_MAX);
    this.#seen.set(folder, { stat, names: new Set(newest), floor: sorted.at(-NAMES_MAX - 1) ?? '' });
    if (before === undefined) return;
    const isSame = before.stat?.czxid === stat?.czxid;
    // A missing queue is looked at again only if it may have come meanwhile.
    const wasDeleted = before.stat === undefined ? isSame && folder === this.#firstFolder : !isSame;
    if (wasDeleted) this.#missed = undefined;
    if (!isSame) this.#intake = undefined;
    const fresh = isSame ? newest.filter((name) => name > before.floor && !before.names.has(name)) : newest;
    for (const name of fresh) this.#tickets.push({ folder, name });
    const created = compareCounters(twiceCreatedIn(stat), twiceCreatedIn(isSame ? before.stat : undefined)) / 2;
    if (this.#missed !== undefined) this.#missed += Math.max(created - fresh.length, 0);
  }

  get #hasIntakeChanged(): boolean {
    const intake = this.#intake;
    return intake === undefined || (intake.path !== undefined && !this.#existsWatches.has(intake.path));
  }

  /**
   * Under a full quota, a job can be done without leaving a ticket. Its worker first writes to the intake: see
   * `quota/worker-quota.ts`.
   * @throws RecipeStateError if the path holds something else
   */
  async #readIntake(): Promise<void> {
    const reader = new Reader(this.#client, this.#signal);
    const intake = this.#intake ?? { path: (await JobLayout.read(reader, this.#path))?.intakePath };
    const stat = intake.path === undefined ? undefined : await this.#watchExistence(intake.path);
    const shutAt = stat === undefined || stat.mzxid === stat.czxid ? 0n : stat.mzxid;
    if (shutAt > (this.#shutAt ?? shutAt)) this.#missed = undefined;
    [this.#intake, this.#shutAt] = [intake, shutAt];
  }
}

/** A `cversion` counts each creation and each deletion, and wraps. */
const twiceCreatedIn = (stat: Stat | undefined): number => (stat ? counterAfter(stat.cversion, stat.numChildren) : 0);

/** Like `Promise.all`, but nothing is still under way when it rejects. */
async function allOver(work: readonly Promise<void>[]): Promise<void> {
  for (const end of await Promise.allSettled(work)) if (end.status === 'rejected') throw end.reason;
}
