import type { Disk, Done, RunLog } from '../ports.ts';
import { logsInOrder } from './log-replay.ts';
import { inOrder, onFile, planned, type Step } from './steps.ts';
import { StorageError } from './storage-error.ts';
import { SYNCED_MARK_NAME } from './synced-mark.ts';

export interface LogNoteOptions {
  /** Where the note is: not the disk of the log. */
  readonly disk: Disk;
  readonly logDisk: Disk;
  /** The log has a folder of its own, and so maybe a disk of its own. Otherwise no note is written. */
  readonly isLogApart: boolean;
  readonly runLog: RunLog;
}

/** The whole contents: the folder of the log. */
export const LOG_NOTE_NAME = 'txnlog-location';

/** For an operator who has changed `dataLogDir`. */
export const howToMoveLogs = (from: string, to: string): string =>
  `Move log.* and ${SYNCED_MARK_NAME} from ${from} to ${to}. Delete none: they have confirmed writes`;

/**
 * Records where the transaction log is, to detect a log disk that is not mounted. Without the note an empty folder
 * would pass for the log of a server that has never written one, and everything since the last snapshot would be lost.
 *
 * Invariant: the note is durable before the first record of the log, and gone before the last log file is removed.
 */
export class LogNote {
  readonly #options: LogNoteOptions;
  #isKept = false;

  constructor(options: LogNoteOptions) {
    this.#options = options;
  }

  /** Whether there should be a log, and there is none. */
  get isLogMissing(): boolean {
    if (!this.#exists()) return false;
    const names = this.#options.logDisk.list();
    return logsInOrder(names).length === 0 && !names.includes(SYNCED_MARK_NAME);
  }

  /**
   * @param options `hasPeers`: other servers have the log's writes, so giving them up is no advice
   * @throws StorageError LOG_MISSING
   */
  requireLog({ hasPeers = false } = {}): void {
    const { disk, logDisk } = this.#options;
    if (!this.isLogMissing) return;
    const former = this.#read();
    const moved = former === logDisk.name ? '' : ` Or has dataLogDir changed? ${howToMoveLogs(former, logDisk.name)}.`;
    const what = `the transaction log is missing, which was in ${former}: is its disk mounted?${moved}`;
    const way = `To start without it, and without all writes since the last snapshot, run "zkserver recover --accept-loss". Fencing tokens go back if you only remove ${disk.name}/${LOG_NOTE_NAME}`;
    throw new StorageError('LOG_MISSING', hasPeers ? what : `${what} ${way}`, { file: logDisk.name });
  }

  /** Writes the note for an existing or imminent log. If that fails, it warns and continues. */
  keep(done: Done): void {
    const { disk, logDisk, isLogApart, runLog } = this.#options;
    if (this.#isKept || !isLogApart) return done(null);
    this.#isKept = true;
    const bytes = Buffer.from(logDisk.name);
    const write = onFile(disk, LOG_NOTE_NAME, (file, next) =>
      inOrder(
        [(then) => file.truncate(0, then), (then) => file.write(0, bytes, then), (then) => file.sync(then)],
        next,
      ),
    );
    inOrder([write, (next) => disk.syncDirectory(next)], (error) => {
      if (error !== null) runLog.warn(`a missing log will not be noticed: ${LOG_NOTE_NAME}: ${error.message}`);
      done(null);
    });
  }

  /** Removes the note before the log is discarded. */
  drop(done: Done): void {
    const { disk } = this.#options;
    this.#isKept = false;
    const steps: Step[] = [(next) => disk.remove(LOG_NOTE_NAME, next), (next) => disk.syncDirectory(next)];
    planned(() => (this.#exists() ? steps : []), done);
  }

  #exists(): boolean {
    return this.#options.disk.list().includes(LOG_NOTE_NAME);
  }

  #read(): string {
    const file = this.#options.disk.open(LOG_NOTE_NAME);
    try {
      return Buffer.from(file.readAt(0, file.size)).toString().trim();
    } finally {
      file.close();
    }
  }
}
