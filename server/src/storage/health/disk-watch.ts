import { type Disk, type DiskFile, type Done, log, type Millis, type RunLog } from '../../ports.ts';

export interface DiskWatchOptions {
  readonly config: { readonly tickTimeMs: Millis; readonly syncLimit: number; readonly syncWarningMs: Millis };
  readonly runLog: RunLog;
  readonly now: () => Millis;
  /** {@link DiskWatch.nextDeadline} may have come nearer. */
  readonly onDeadline: () => void;
  /** A slow operation has ended. */
  readonly onProgress: () => void;
}

interface Operation {
  readonly folder: string;
  readonly kind: 'sync' | 'write';
  readonly since: Millis;
}

/** No chain of quicker operations comes near a time limit. */
const SLOW_TICKS = 0.1;
/** A single slow sync on an idle server counts only for so long. */
const OUTLIER_TICKS = 15;

/**
 * Times the operations that writes and elections wait for, while they last. So it tells a slow disk from one that hangs.
 * Snapshots don't count: a large one takes long on any disk.
 */
export class DiskWatch {
  readonly #options: DiskWatchOptions;
  /** Oldest first. There are only a few. */
  readonly #running: Operation[] = [];
  /** The last sync, and how long the one before it took. */
  #lastSync = { ms: 0, endedAt: 0, formerMs: 0 };
  #wokenAt: Millis = 0;
  #warnedAt = Number.NEGATIVE_INFINITY;
  #checkAt = Number.POSITIVE_INFINITY;

  constructor(options: DiskWatchOptions) {
    this.#options = options;
  }

  /** How long the next sync is likely to take. */
  get syncMs(): Millis {
    const { ms, endedAt, formerMs } = this.#lastSync;
    const isOld = this.#wokenAt > endedAt + OUTLIER_TICKS * this.#options.config.tickTimeMs;
    return isOld ? Math.min(ms, formerMs) : ms;
  }

  /** Names the operation that has lasted for `syncLimit` ticks, if there is one. */
  get whyHung(): string | undefined {
    const [oldest] = this.#running;
    return oldest && this.#options.now() - oldest.since >= this.#hungMs ? this.#describe(oldest) : undefined;
  }

  get #hungMs(): Millis {
    return this.#options.config.syncLimit * this.#options.config.tickTimeMs;
  }

  nextDeadline(): Millis {
    return this.#checkAt;
  }

  wake(now: Millis): void {
    this.#wokenAt = now;
    const [oldest] = this.#running;
    if (oldest !== undefined && now >= this.#warnAt(oldest)) {
      this.#warnedAt = now;
      const durationMs = Math.round(now - oldest.since);
      log(this.#options.runLog, 'warn', `the disk is slow, or hangs: ${this.#describe(oldest)}`, { durationMs });
    }
    this.#checkAt = oldest === undefined ? Number.POSITIVE_INFINITY : this.#warnAt(oldest);
  }

  /** Views of the disks whose operations are timed. One folder stays one disk. */
  watch({ logDisk, snapshotDisk = logDisk }: { logDisk: Disk; snapshotDisk?: Disk }): {
    logDisk: Disk;
    snapshotDisk: Disk;
  } {
    const { background } = logDisk;
    const timed: Disk = {
      ...this.#toTimedDisk(logDisk),
      background: background && {
        // Writes wait for this answer.
        space: (done) => {
          const ended = this.#begin(logDisk.name, 'write', () => undefined);
          background.space((outcome) => {
            ended(null);
            done(outcome);
          });
        },
        list: (done) => background.list(done),
        create: (name, done) => background.create(name, done),
      },
    };
    return { logDisk: timed, snapshotDisk: snapshotDisk === logDisk ? timed : this.#toTimedDisk(snapshotDisk) };
  }

  #toTimedDisk(disk: Disk): Disk {
    const timed = (kind: Operation['kind'], done: Done): Done => this.#begin(disk.name, kind, done);
    const toTimedFile = (file: DiskFile): DiskFile => ({
      get size() {
        return file.size;
      },
      readAt: (offset, length) => file.readAt(offset, length),
      write: (offset, bytes, done) => file.write(offset, bytes, timed('write', done)),
      sync: (done) => file.sync(timed('sync', done)),
      truncate: (size, done) => file.truncate(size, timed('write', done)),
      close: () => file.close(),
      isGone: () => file.isGone?.() ?? false,
    });
    return {
      name: disk.name,
      list: () => disk.list(),
      open: (name, use) => (name.includes('snapshot.') ? disk.open(name, use) : toTimedFile(disk.open(name, use))),
      rename: (from, to, done) => disk.rename(from, to, timed('write', done)),
      remove: (name, done) => disk.remove(name, timed('write', done)),
      syncDirectory: (done) => disk.syncDirectory(timed('sync', done)),
      space: () => disk.space?.(),
      usedBy: (name) => disk.usedBy?.(name),
      background: disk.background,
    };
  }

  #begin(folder: string, kind: Operation['kind'], done: Done): Done {
    const { config, now, onDeadline, onProgress } = this.#options;
    const operation = { folder, kind, since: now() };
    this.#running.push(operation);
    if (this.#checkAt === Number.POSITIVE_INFINITY) {
      this.#checkAt = this.#warnAt(operation);
      onDeadline();
    }
    return (error) => {
      const ms = now() - operation.since;
      this.#running.splice(this.#running.indexOf(operation), 1);
      if (kind === 'sync') this.#lastSync = { ms, endedAt: operation.since + ms, formerMs: this.#lastSync.ms };
      if (error === null && ms >= SLOW_TICKS * config.tickTimeMs) onProgress();
      done(error);
    };
  }

  /** After a tick, and then once in `syncLimit` ticks. */
  #warnAt({ since }: Operation): Millis {
    const { tickTimeMs, syncWarningMs } = this.#options.config;
    return Math.max(since + Math.max(tickTimeMs, syncWarningMs), this.#warnedAt + this.#hungMs);
  }

  #describe({ folder, kind, since }: Operation): string {
    return `a ${kind} in ${folder} has lasted ${Math.round(this.#options.now() - since)} ms so far`;
  }
}
