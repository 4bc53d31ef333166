import type { ServerMetrics } from '../admin/metrics.ts';
import type { ServerView } from '../admin/server-view.ts';
import type { ServerConfig } from '../config/config.ts';
import type { Database } from '../database.ts';
import type { Clock, Millis, Random } from '../ports.ts';
import { SnapshotSchedule } from '../storage/snapshot-schedule.ts';
import type { SnapshotOutcome, Snapshots } from '../storage/snapshots.ts';
import type { Sweeper } from './sweeper.ts';

export interface MaintenanceOptions {
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly metrics: ServerMetrics;
  readonly database: Database;
  readonly rollLog: () => void;
  readonly snapshots: Snapshots;
  /** Undefined on a learner, because only the leader deletes expired znodes. */
  readonly sweeper: Sweeper | undefined;
}

/** Without the setting. */
const PURGE_INTERVAL_MS: Millis = 3_600_000;

/**
 * The server's periodic tasks: taking snapshots, purging old snapshots and logs, and deleting expired containers and
 * TTL znodes. Apache ZooKeeper does these in `SyncRequestProcessor`, `DatadirCleanupManager` and `ContainerManager`.
 */
export class Maintenance {
  readonly #options: MaintenanceOptions;
  readonly #schedule: SnapshotSchedule;
  /** When the last snapshot since the start was finished, on the wall clock. */
  #snapshotTakenAt: Millis | undefined;
  /** When old snapshots and logs are removed next; Infinity: never. */
  #nextPurge: Millis;

  constructor(options: MaintenanceOptions) {
    this.#options = options;
    const { snapCount, snapshotLogBytes, purgeIntervalMs } = options.config;
    this.#schedule = new SnapshotSchedule({
      transactions: snapCount,
      bytes: snapshotLogBytes,
      random: options.random,
    });
    const { clock, snapshots } = options;
    this.#nextPurge = purgeIntervalMs === 0 ? Number.POSITIVE_INFINITY : clock.now();
    snapshots.timeWriting = () => {
      const start = clock.now();
      return () => this.onSnapshotTaken(clock.now() - start);
    };
  }

  get sweeper(): Sweeper | undefined {
    return this.#options.sweeper;
  }

  /** The newest complete snapshot. Its time is -1 if it existed at the start. */
  get lastSnapshot(): ServerView['lastSnapshot'] {
    const zxid = this.#options.snapshots.newest;
    if (zxid === undefined) return undefined;
    const takenAt = this.#snapshotTakenAt;
    return { zxid, takenAtSeconds: takenAt === undefined ? -1 : Math.floor(takenAt / 1000) };
  }

  /** Counts appended transactions, and starts a snapshot if one is due. */
  onAppended(bytes: number, transactions = 1): void {
    if (!this.#schedule.isDueAfter(bytes, transactions)) return;
    this.#options.rollLog();
    this.takeSnapshot();
  }

  /** Starts a snapshot, unless one is being written. */
  takeSnapshot(): void {
    if (!this.#options.snapshots.isWriting) this.requestSnapshot(() => undefined);
  }

  /** Writes a snapshot that has all transactions delivered so far. */
  requestSnapshot(done: (outcome: SnapshotOutcome) => void): void {
    this.#options.snapshots.request(this.#options.database, done);
  }

  /**
   * Records a completed snapshot.
   * @param ms how long it took
   */
  onSnapshotTaken(ms: Millis): void {
    this.#options.metrics.summaries.snapshottime.record(ms);
    this.#snapshotTakenAt = this.#options.clock.wallTime();
  }

  /** When {@link wake} should be called next. */
  nextDeadline(): Millis {
    return Math.min(this.#options.sweeper?.nextDeadline() ?? Number.POSITIVE_INFINITY, this.#nextPurge);
  }

  /** Runs the tasks that are due. */
  wake(now: Millis): void {
    this.#options.sweeper?.wake(now);
    if (now < this.#nextPurge) return;
    this.#nextPurge = now + (this.#options.config.purgeIntervalMs ?? PURGE_INTERVAL_MS);
    this.#options.snapshots.purge();
  }
}
