import type { Zxid } from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { Database } from '../../database.ts';
import type { Clock, Done, Millis, RunLog } from '../../ports.ts';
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
 *    being sent them. The learner starts again.
 *
 * Invariants: a good snapshot stays, and all logs from it on (SNAP-3). A write waits only for work of the disk, never
 * for another server. If nothing frees room, the write is tried.
 */
export class Room implements LogRoom {
  readonly #options: RoomOptions;
  /** The last measurement. Undefined if a disk doesn't know its space. */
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
  /** Each warning is logged once. */
  readonly #warned = new Set<string>();

  constructor(options: RoomOptions) {
    this.#options = options;
    this.#loggedShare = 1 / (4 + (Math.abs(options.serverId) % 5) / 2);
    this.#measure();
  }

  get fileBytes(): number {
    return this.#budget?.fileBytes ?? Number.POSITIVE_INFINITY;
  }

  admit(bytes: number, write: () => void): void {
    const { clock, snapshots } = this.#options;
    const admitted = (): void => {
      this.#loggedBytes += bytes;
      write();
    };
    this.#unmeasuredBytes += bytes;
    const allowed = Math.min((this.#budget?.logBytes ?? Number.POSITIVE_INFINITY) / 16, MEASURE_EVERY_BYTES);
    if (this.#unmeasuredBytes < allowed && clock.now() < this.#measureAt) return admitted();
    const attempt = (): void => {
      const budget = this.#measure();
      if (budget === undefined) return admitted();
      // The bytes may enlarge the next snapshot too, and the file is padded.
      const fits = budget.logBytes >= 2 * bytes + budget.fileBytes / 2 + SMALL_FILES_BYTES;
      if (!this.#purge(budget, { despiteLearners: !fits })) this.#snapshotIfDue(budget, fits);
      if (fits || !snapshots.isBusy) admitted();
      else snapshots.whenIdle(attempt);
    };
    attempt();
  }

  /** Makes room for a leader's snapshot, whose size is unknown. It will replace all files, so the older ones go now. */
  clearForTransfer(cleared: () => void): void {
    const { snapshots } = this.#options;
    if (this.#measure()?.isHalfFull !== true) return cleared();
    snapshots.whenIdle(() => {
      snapshots.purge({ retained: 1 });
      snapshots.whenIdle(cleared);
    });
  }

  /**
   * Makes room at the start, before the log is written. If purges are not enough, one snapshot replaces all files. It
   * may hold uncommitted transactions: a leader that lacks them then sends its own snapshot.
   * @param done called with an error only if files could not be removed
   */
  reclaim(note: LogNote | undefined, done: Done): void {
    const { database, snapshots } = this.#options;
    const budget = this.#measure();
    if (budget === undefined || !budget.isTight) return done(null);
    if (this.#purge(budget) || snapshots.isBusy) return snapshots.whenIdle(() => this.reclaim(note, done));
    if (!this.#isWorthFreeing(budget)) return done(null);
    const finish = (): void => planned(() => this.#removeCovered(note), done);
    if (snapshots.newest === database.lastZxid) finish();
    else if (budget.fitsSnapshot) snapshots.take(database, (error) => (error === null ? finish() : done(null)));
    else done(null);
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
        this.#measure();
        next(null);
      },
    ];
  }

  #purgeOn(): void {
    const budget = this.#measure();
    if (budget !== undefined) this.#purge(budget);
  }

  /** Steps 2 and 3. @returns whether it has begun a purge */
  #purge(budget: Budget, { despiteLearners = false } = {}): boolean {
    const { isHalfFull, isShort } = budget;
    const { snapshots, clock, snapshotDisk } = this.#options;
    if (snapshots.isPurging || clock.now() < this.#purgesFrom) return false;
    if (!isShort && !despiteLearners && (!isHalfFull || this.#purgedFor === snapshots.newest)) return false;
    this.#purgedFor = snapshots.newest;
    const done: Done = (error) => {
      if (error === null) this.#purgeOn();
      else this.#purgesFrom = clock.now() + PURGE_PAUSE_MS;
    };
    if (snapshots.purge({ done })) return true;
    if ((!isShort && !despiteLearners) || !this.#isWorthFreeing(budget)) return false;
    if (snapshots.purge({ done, isUrgent: true })) {
      this.#warnOnce(`${snapshotDisk.name}: room is short, so fewer snapshots are kept than snapRetainCount asks for`);
      return true;
    }
    return despiteLearners && snapshots.purge({ done, isUrgent: true, despiteLearners });
  }

  /** Whether room is tight, and a snapshot would be worth writing if it had room elsewhere. */
  get isReclaimable(): boolean {
    const budget = this.#measure();
    return budget?.isTight === true && this.#isWorthFreeing({ ...budget, lackingBytes: 0 });
  }

  /** A gain must matter, unless the volume can hold only one snapshot anyway. */
  #isWorthFreeing({ gainBytesMin, fitsSnapshot, lackingBytes }: Budget): boolean {
    const { snapshots, database, snapshotDisk } = this.#options;
    try {
      const gain = gainOf(this.#options);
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
  #snapshotIfDue(budget: Budget, fits: boolean): void {
    const { snapshots, database, snapshotDisk } = this.#options;
    if (snapshots.isBusy || snapshots.newest === database.lastZxid) return;
    if (!budget.fitsSnapshot)
      return this.#warnOnce(`${snapshotDisk.name}: there is no room for another snapshot: enlarge the volume`);
    const dueBytes = fits ? budget.logBytes * this.#loggedShare : 0;
    // A snapshot that frees next to nothing is not worth its time.
    if (this.#loggedBytes <= Math.max(dueBytes, snapshots.expectedBytes(database) / 64)) return;
    this.#loggedBytes = 0;
    snapshots.take(database, () => this.#purgeOn());
  }

  #measure(): Budget | undefined {
    const { logDisk, snapshotDisk, snapshots, database, clock } = this.#options;
    this.#unmeasuredBytes = 0;
    this.#measureAt = clock.now() + MEASURE_EVERY_MS;
    try {
      const ofLog = logDisk.space?.();
      const ofSnapshots = logDisk === snapshotDisk ? ofLog : snapshotDisk.space?.();
      const sizes = { snapshotBytes: snapshots.expectedBytes(database), writtenBytes: snapshots.writtenBytes };
      this.#budget = ofLog && ofSnapshots && budgetOf({ ofLog, ofSnapshots, ...sizes });
    } catch (error) {
      this.#budget = undefined;
      this.#warnOnce(`the free space is unknown, so purges follow only their interval: ${toError(error).message}`);
    }
    return this.#budget;
  }

  #warnOnce(line: string): void {
    if (!this.#warned.has(line)) this.#options.runLog.warn(line);
    this.#warned.add(line);
  }
}
