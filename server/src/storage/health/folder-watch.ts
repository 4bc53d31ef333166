import type { Clock, Disk, Millis } from '../../ports.ts';

export interface FolderWatchOptions {
  readonly disks: readonly Disk[];
  /** The path of the open log, if that file is no longer there. */
  readonly lostLog: () => string | undefined;
  readonly clock: Pick<Clock, 'now'>;
  readonly everyMs: Millis;
}

/**
 * Notices that a server's files were deleted, moved, or hidden by a mount. The system goes on accepting writes to an open
 * file then, but the next start won't find them.
 */
export class FolderWatch {
  readonly #options: FolderWatchOptions;
  /** Final: a log that is closed afterwards can't be asked again. */
  #whatIsGone: string | undefined;
  #checkAt: Millis = 0;

  constructor(options: FolderWatchOptions) {
    this.#options = options;
  }

  /** When {@link checkAll} is due, so that an idle server notices it too. */
  nextDeadline(): Millis {
    return this.#checkAt;
  }

  /** Cheap enough for each sync. @returns the path of what is gone */
  checkLog(): string | undefined {
    this.#whatIsGone ??= this.#options.lostLog();
    return this.#whatIsGone;
  }

  /** @returns the path of what is gone */
  checkAll(): string | undefined {
    const { disks, clock, everyMs } = this.#options;
    this.#checkAt = clock.now() + everyMs;
    this.#whatIsGone ??= disks.find((disk) => disk.isGone?.())?.name;
    return this.checkLog();
  }
}

/** Written copies of `install.sh` look for these words, so they must stay. */
export const STRANDED = 'This server confirms no more writes';

/** For the log, `/ready` and `srvr`. */
export const whyStranded = (path: string): string =>
  `${path} was deleted, moved, or hidden by a mount. ${STRANDED}. Its memory may have the only copy of the data: ` +
  'before you stop it, save that with "zkserver backup". See "The data folder is gone" in the manual';
