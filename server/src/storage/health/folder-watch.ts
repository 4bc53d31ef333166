import type { Disk, Millis } from '../../ports.ts';
import type { OpenLog } from '../txn-log.ts';

export interface FolderWatchOptions {
  readonly logDisk: Disk;
  readonly snapshotDisk: Disk;
  readonly openLog: () => OpenLog | undefined;
  readonly everyMs: Millis;
}

/**
 * Notices that a server's files were deleted, moved, or hidden by a mount. The system goes on accepting writes to an open
 * file then, but the next start won't find them. Its checks return the path of what is gone.
 */
export class FolderWatch {
  readonly #options: FolderWatchOptions;
  /** Final: a log that is closed afterwards can't be asked again. */
  #whatIsGone: string | undefined;
  #checkAt: Millis = 0;
  #isCheckDue = false;

  constructor(options: FolderWatchOptions) {
    this.#options = options;
  }

  nextDeadline(): Millis {
    return this.#checkAt;
  }

  /** @param isDiskBusy the check then waits for the next sync, because a network file system that hangs would block it */
  wake(now: Millis, isDiskBusy: boolean): string | undefined {
    if (now < this.#checkAt) return undefined;
    this.#checkAt = now + this.#options.everyMs;
    this.#isCheckDue = true;
    return isDiskBusy ? undefined : this.checkAll();
  }

  /** Leaves a log that is replaced under its own name to {@link checkAll}: on Linux, a look at a file slows its next sync. */
  afterSync(): string | undefined {
    const { logDisk, openLog } = this.#options;
    return this.#isCheckDue || logDisk.isGone?.(openLog()?.name) ? this.checkAll() : undefined;
  }

  checkAll(): string | undefined {
    const { logDisk, snapshotDisk, openLog } = this.#options;
    const log = openLog();
    this.#isCheckDue = false;
    this.#whatIsGone ??= [logDisk, snapshotDisk].find((disk) => disk.isGone?.())?.name;
    if (log?.file.isGone?.()) this.#whatIsGone ??= `${logDisk.name}/${log.name}`;
    return this.#whatIsGone;
  }
}

/** Written copies of `install.sh` look for these words, so they must stay. */
export const STRANDED = 'This server confirms no more writes';

/** For the log, `/ready` and `srvr`. */
export const whyStranded = (path: string): string =>
  `${path} was deleted, moved, or hidden by a mount. ${STRANDED}. Its memory may have the only copy of the data: ` +
  'before you stop it, save that with "zkserver backup". See "The data folder is gone" in the manual';
