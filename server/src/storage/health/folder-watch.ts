import type { Disk, Millis } from '../../ports.ts';
import type { OpenLog } from '../txn-log.ts';

export interface FolderWatchOptions {
  readonly logDisk: Disk;
  readonly snapshotDisk: Disk;
  readonly openLog: () => OpenLog | undefined;
  /** The least time between two looks at the log file itself, because on Linux each slows the file's next sync. */
  readonly fileEveryMs: Millis;
}

/**
 * Notices that a server's files were deleted, moved, or hidden by a mount. The system goes on accepting writes to an open
 * file then, but the next start won't find them. Its checks return the path of what is gone.
 *
 * A check blocks the event loop for as long as a volume hangs. So none runs on a timer: a disk is asked only when the
 * server uses it anyway.
 */
export class FolderWatch {
  readonly #options: FolderWatchOptions;
  /** Final: a log that is closed afterwards can't be asked again. */
  #whatIsGone: string | undefined;
  #fileDueAt: Millis = 0;
  #isAsking = false;

  constructor(options: FolderWatchOptions) {
    this.#options = options;
  }

  /** Asks only the log's disk, which has just answered. */
  afterSync(now: Millis): string | undefined {
    const { logDisk, openLog, fileEveryMs } = this.#options;
    if (now < this.#fileDueAt && !logDisk.isGone?.(openLog()?.name)) return undefined;
    this.#fileDueAt = now + fileEveryMs;
    return this.#checkLog();
  }

  /** Asks only the log's disk now. Calls `onAnswered` when the disk of the snapshots is known not to hang. */
  beforeLog(onAnswered: () => void): string | undefined {
    const { logDisk, snapshotDisk } = this.#options;
    if (snapshotDisk === logDisk || snapshotDisk.background === undefined) return this.checkAll();
    if (!this.#isAsking) {
      this.#isAsking = true;
      snapshotDisk.background.space(() => {
        this.#isAsking = false;
        onAnswered();
      });
    }
    return this.#checkLog();
  }

  checkAll(): string | undefined {
    const { snapshotDisk } = this.#options;
    if (this.#checkLog() === undefined && snapshotDisk.isGone?.()) this.#whatIsGone = snapshotDisk.name;
    return this.#whatIsGone;
  }

  #checkLog(): string | undefined {
    const { logDisk, openLog } = this.#options;
    const log = openLog();
    if (logDisk.isGone?.()) this.#whatIsGone ??= logDisk.name;
    else if (log?.file.isGone?.()) this.#whatIsGone ??= `${logDisk.name}/${log.name}`;
    return this.#whatIsGone;
  }
}

/** Written copies of `install.sh` look for these words, so they must stay. */
export const STRANDED = 'This server confirms no more writes';

export const IN_THE_MANUAL = 'See "The data folder is gone" in the manual';

/** For the log, `/ready` and `srvr`. */
export const whyStranded = (path: string, advice?: string): string =>
  `${path} was deleted, moved, or hidden by a mount. ${STRANDED}${advice === undefined ? '' : `. ${advice}`}`;
