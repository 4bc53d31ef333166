import type { Zxid } from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { Database } from '../../database.ts';
import type { Answered, Clock, Disk, Done, Millis, RunLog, Space } from '../../ports.ts';
import { askSpace, attempt, type Listings, listFolders } from '../background.ts';
import type { Folders } from '../history-change.ts';
import type { LogNote } from '../log-note.ts';
import { logsInOrder } from '../log-replay.ts';
import { removeObsolete } from '../retention.ts';
import { snapshotsIn } from '../snapshot-format.ts';
import type { Snapshots } from '../snapshots.ts';
import { planned, type Step } from '../steps.ts';
import type { LogRoom } from '../txn-log.ts';
import { type Budget, budgetOf } from './budget.ts';
import { gainOf } from './gain.ts';

export interface RoomOptions extends Folders {
  readonly database: Database;
  readonly snapshots: Snapshots;
  readonly clock: Pick<Clock, 'now'>;
  readonly runLog: RunLog;
  readonly serverId: number;
}

/** The volumes are measured again after this time, or after a sixteenth of the room, up to these bytes. */
const MEASURE_EVERY_MS: Millis = 1000;
const MEASURE_EVERY_BYTES = 1024 * 1024;
/** For the mark, the epochs, and blocks that are partly used. */
const SMALL_FILES_BYTES = 16 * 1024;
/** After a purge has failed. */
const PURGE_PAUSE_MS: Millis = 10_000;

/**
 * Keeps the history of a server that purges within its volumes. As they fill, it does more:
 *
 * 1. It takes a snapshot whenever the log has used up a part of the room, so that a purge has something to remove.
 * 2. On a half-full volume, it purges after each snapshot.
 * 3. When room is short, it purges more than `snapRetainCount` allows, one snapshot at a time, down to the newest. It
 *    doesn't if its files are next to nothing: another program has then filled the volume.
 * 4. When a write would take the room of the next snapshot, the write waits for that work. Logs go even if a learner is
 *    being sent them. The learner starts again. Only now do the files go that the first start has found, and dropped trees.
 *
 * While the server runs, the volumes are asked in the background. A write that fits waits only for the log's answer.
 *
 * Invariants: a good snapshot stays, and all logs from it on (SNAP-3). A write waits only for work of the disk, never
 * for another server. If nothing frees room, the write is tried.
 */
export class Room implements LogRoom {
  readonly #options: RoomOptions;
  /** The last answer of each disk. Undefined if it doesn't know its space. */
  readonly #spaces = new Map<Disk, Space | undefined>();
  /** What follows from them. */
  #budget: Budget | undefined;
  #measureAt: Millis = 0;
  #unmeasuredBytes = 0;
  /** Written since this class last began a snapshot. */
  #loggedBytes = 0;
  /** The members of an ensemble have like volumes, and should not all write their snapshots at once. */
  readonly #loggedShare: number;
  /** The newest snapshot at the last purge of step 2. */
  #purgedFor: Zxid | undefined;
  #purgesFrom: Millis = Number.NEGATIVE_INFINITY;
  /** The write that lacks room. The log has one at a time. */
  #waiting: { readonly bytes: number; readonly write: () => void } | undefined;
  /** `outdated`: another review must follow the running one. */
  #reviewing: 'no' | 'yes' | 'outdated' = 'no';
  /** Each warning is logged once. */
  readonly #warned = new Set<string>();

  constructor(options: RoomOptions) {
    this.#options = options;
    this.#loggedShare = 1 / (4 + (Math.abs(options.serverId) % 5) / 2);
    this.#measureNow();
    this.#measureAt = options.clock.now() + MEASURE_EVERY_MS;
  }

  get fileBytes(): number {
    return this.#budget?.fileBytes ?? Number.POSITIVE_INFINITY;
  }

  admit(bytes: number, write: () => void): void {
    const { clock, logDisk } = this.#options;
    const admitted = (): void => {
      this.#loggedBytes += bytes;
      write();
    };
    this.#unmeasuredBytes += bytes;
    const allowed = Math.min((this.#budget?.logBytes ?? Number.POSITIVE_INFINITY) / 16, MEASURE_EVERY_BYTES);
    if (this.#unmeasuredBytes < allowed && clock.now() < this.#measureAt) return admitted();
    this.#unmeasuredBytes = 0;
    this.#measureAt = clock.now() + MEASURE_EVERY_MS;
    this.#measure([logDisk], (budget) => {
      const waits = budget !== undefined && !fits(bytes, budget);
      if (waits) this.#waiting = { bytes, write: admitted };
      // With one folder, a review has nothing new to ask.
      if (waits || this.#disks.length > 1 || (budget !== undefined && this.#isPurgeDue(budget))) this.#review();
      else if (budget !== undefined) this.#snapshotIfDue(budget, true);
      if (!waits) admitted();
    });
  }

  /** Makes room for a leader's snapshot, whose size is unknown. It will replace all files, so the older ones go now. */
  clearForTransfer(cleared: () => void): void {
    const { snapshots } = this.#options;
    const purge: Answered<Listings> = (listed) =>
      snapshots.whenIdle(() => {
        if ('result' in listed) snapshots.purgeIn(listed.result, { retained: 1, despiteFound: true });
        snapshots.whenIdle(cleared);
      });
    this.#measure(this.#disks, (budget) =>
      budget?.isHalfFull ? snapshots.whenIdle(() => listFolders(this.#options, purge)) : cleared(),
    );
  }

  /**
   * Makes room at the start, before the log is written. If purges are not enough, one snapshot replaces all files. It
   * may hold uncommitted transactions: a leader that lacks them then sends its own snapshot.
   * @param done called with an error only if files could not be removed
   */
  reclaim(note: LogNote | undefined, done: Done): void {
    const { database, snapshots } = this.#options;
    const budget = this.#measureNow();
    if (budget === undefined || !this.#mayReclaim(budget)) return done(null);
    if (this.#purge(budget, this.#options, { despiteFound: true }) || snapshots.isBusy)
      return snapshots.whenIdle(() => this.reclaim(note, done));
    if (!this.#isWorthFreeing(budget, this.#options)) return done(null);
    const finish = (): void => planned(() => this.#removeCovered(note), done);
    if (snapshots.newest === database.lastZxid) finish();
    else if (budget.fitsSnapshot) snapshots.take(database, (error) => (error === null ? finish() : done(null)));
    else done(null);
  }

  /** Found files stay, unless the first writes lack room. Those may come before a snapshot can replace the last log. */
  #mayReclaim(budget: Budget): boolean {
    if (!budget.isTight || !budget.fitsSnapshot || !fits(budget.gainBytesMin, budget)) return budget.isTight;
    return !this.#keepsFoundFiles(this.#options);
  }

  /** The newest snapshot has every transaction, so any part of the other files may survive a crash. */
  #removeCovered(note: LogNote | undefined): Step[] {
    const { logDisk, snapshotDisk, database, runLog } = this.#options;
    const older = snapshotsIn(snapshotDisk.list()).filter(({ zxid }) => zxid < database.lastZxid);
    const covered = { snapshots: older.map(({ name }) => name), logs: logsInOrder(logDisk.list()) };
    if (covered.snapshots.length + covered.logs.length === 0) return [];
    runLog.warn(`the volume is full: the newest snapshot replaces ${covered.logs.length} logs and all older snapshots`);
    return [
      (next) => (note === undefined ? next(null) : note.drop(next)),
      (next) => removeObsolete(this.#options, covered, next),
      (next) => {
        this.#measureNow();
        next(null);
      },
    ];
  }

  /** Measures both volumes, begins the work that they need, and lets a waiting write go on. One review runs at a time. */
  #review(): void {
    if (this.#reviewing !== 'no') {
      this.#reviewing = 'outdated';
      return;
    }
    this.#reviewing = 'yes';
    const { snapshots } = this.#options;
    const [waiting, { newest, isBusy }] = [this.#waiting, snapshots];
    this.#measure(this.#disks, (budget) => {
      const hasRoom = budget === undefined || waiting === undefined || fits(waiting.bytes, budget);
      const decide = (folders?: Listings): void => {
        // Nothing is given up for room that was freed meanwhile.
        const isStale = newest !== snapshots.newest || (isBusy && !snapshots.isBusy);
        if (budget !== undefined && !isStale) {
          const despiteFound = !hasRoom || !budget.fitsSnapshot;
          const urgency = { despiteLearners: !hasRoom, despiteFound, onPurged: () => this.#review() };
          if (folders === undefined || !this.#purge(budget, folders, urgency)) this.#snapshotIfDue(budget, hasRoom);
        }
        const goesOn = waiting !== undefined && (hasRoom || !(isStale || snapshots.isBusy));
        if (goesOn) this.#waiting = undefined;
        else if (waiting !== undefined && !isStale) snapshots.whenIdle(() => this.#review());
        const repeats = isStale || this.#reviewing === 'outdated';
        this.#reviewing = 'no';
        if (goesOn) waiting.write();
        if (repeats) this.#review();
      };
      if (budget === undefined || (hasRoom && !this.#isPurgeDue(budget))) return decide();
      listFolders(this.#options, (listed) => {
        if ('error' in listed) this.#warnOnce(`room is short, and no file can be purged: ${listed.error.message}`);
        decide('result' in listed ? listed.result : undefined);
      });
    });
  }

  #isPurgeDue({ isShort, isHalfFull }: Budget): boolean {
    return isShort || (isHalfFull && this.#purgedFor !== this.#options.snapshots.newest);
  }

  /** Steps 2 and 3. @returns whether it has begun a purge */
  #purge(
    budget: Budget,
    folders: Listings,
    { despiteLearners = false, despiteFound = false, onPurged = (): void => undefined },
  ): boolean {
    const { snapshots, clock, snapshotDisk } = this.#options;
    if (snapshots.isPurging || clock.now() < this.#purgesFrom) return false;
    this.#purgedFor = snapshots.newest;
    const done: Done = (error) => {
      if (error === null) onPurged();
      else this.#purgesFrom = clock.now() + PURGE_PAUSE_MS;
    };
    if (snapshots.purgeIn(folders, { done })) return true;
    if (!budget.isShort && !despiteLearners) return false;
    if (despiteFound && snapshots.purgeIn(folders, { done, isForDropped: true })) {
      this.#warnOnce(`${snapshotDisk.name}: room is short, so the tree goes that was kept as dropped-*`);
      return true;
    }
    const hasFound = this.#keepsFoundFiles(folders);
    if ((hasFound && !despiteFound) || !this.#isWorthFreeing(budget, folders)) return false;
    const urgent = { done, isUrgent: true, despiteFound };
    if (snapshots.purgeIn(folders, urgent)) {
      const what = hasFound
        ? 'the oldest files go, although they were there before the first purge'
        : 'fewer snapshots are kept than snapRetainCount asks for';
      this.#warnOnce(`${snapshotDisk.name}: room is short, so ${what}`);
      return true;
    }
    return despiteLearners && snapshots.purgeIn(folders, { ...urgent, despiteLearners });
  }

  /** A folder that can't be read may have some. */
  #keepsFoundFiles(folders: Listings): boolean {
    const outcome = attempt(() => this.#options.snapshots.keepsFoundFiles(folders));
    return 'error' in outcome || outcome.result;
  }

  /** For the start. Whether room is tight, and a snapshot would be worth writing if it had room elsewhere. */
  get isReclaimable(): boolean {
    const budget = this.#measureNow();
    if (budget === undefined || !this.#mayReclaim(budget)) return false;
    return this.#isWorthFreeing({ ...budget, lackingBytes: 0 }, this.#options);
  }

  /** A gain must matter, unless the volume can hold only one snapshot anyway. */
  #isWorthFreeing({ gainBytesMin, fitsSnapshot, lackingBytes }: Budget, folders: Listings): boolean {
    const { snapshots, database, snapshotDisk } = this.#options;
    try {
      const gain = gainOf(folders);
      if (gain.snapshots === 0 && !fitsSnapshot) return true;
      const canReplace = snapshots.newest === database.lastZxid || gain.purgedBytes >= lackingBytes;
      if ((canReplace ? gain.replacedBytes : gain.purgedBytes) >= gainBytesMin) return true;
      this.#warnOnce(
        `${snapshotDisk.name}: room is short, and purges would free next to nothing: see what else fills the volume`,
      );
    } catch (error) {
      this.#warnOnce(`the size of the files is unknown, so no snapshot is given up: ${toError(error).message}`);
    }
    return false;
  }

  /** Step 1. */
  #snapshotIfDue(budget: Budget, hasRoom: boolean): void {
    const { snapshots, database, snapshotDisk } = this.#options;
    if (snapshots.isBusy || snapshots.newest === database.lastZxid) return;
    if (!budget.fitsSnapshot)
      return this.#warnOnce(`${snapshotDisk.name}: there is no room for another snapshot: enlarge the volume`);
    const dueBytes = hasRoom ? budget.logBytes * this.#loggedShare : 0;
    // A snapshot that frees next to nothing is not worth its time.
    if (this.#loggedBytes <= Math.max(dueBytes, snapshots.expectedBytes(database) / 64)) return;
    this.#loggedBytes = 0;
    snapshots.take(database, () => this.#review());
  }

  get #disks(): Disk[] {
    return [...new Set([this.#options.logDisk, this.#options.snapshotDisk])];
  }

  /** Asks these disks. For the other one, its last answer counts. */
  #measure(disks: readonly Disk[], done: (budget: Budget | undefined) => void): void {
    // What a snapshot writes meanwhile may be missing in the answers.
    const { writtenBytes } = this.#options.snapshots;
    const ask = ([disk, ...rest]: readonly Disk[]): void => {
      if (disk === undefined) return done(this.#updateBudget(writtenBytes));
      askSpace(disk, (outcome) => {
        this.#note(disk, outcome);
        ask(rest);
      });
    };
    ask(disks);
  }

  /** Waits for the volumes, so it is only for recovery. */
  #measureNow(): Budget | undefined {
    for (const disk of this.#disks)
      this.#note(
        disk,
        attempt(() => disk.space?.()),
      );
    return this.#updateBudget(this.#options.snapshots.writtenBytes);
  }

  #note(disk: Disk, outcome: Parameters<Answered<Space | undefined>>[0]): void {
    this.#spaces.set(disk, 'result' in outcome ? outcome.result : undefined);
    if ('error' in outcome)
      this.#warnOnce(`the free space is unknown, so purges follow only their interval: ${outcome.error.message}`);
  }

  #updateBudget(writtenBytes: number): Budget | undefined {
    const { logDisk, snapshotDisk, snapshots, database } = this.#options;
    const [ofLog, ofSnapshots] = [this.#spaces.get(logDisk), this.#spaces.get(snapshotDisk)];
    const snapshotBytes = snapshots.expectedBytes(database);
    this.#budget = ofLog && ofSnapshots && budgetOf({ ofLog, ofSnapshots, snapshotBytes, writtenBytes });
    return this.#budget;
  }

  #warnOnce(line: string): void {
    if (!this.#warned.has(line)) this.#options.runLog.warn(line);
    this.#warned.add(line);
  }
}

/** The bytes may enlarge the next snapshot too, and the file is padded. */
const fits = (bytes: number, { logBytes, fileBytes }: Budget): boolean =>
  logBytes >= 2 * bytes + fileBytes / 2 + SMALL_FILES_BYTES;
