import { counterOf, toHex, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import type { Disk, RunLog } from '../ports.ts';
import { attempt, type Listings } from './background.ts';
import type { Folders } from './history-change.ts';
import { logsInOrder } from './log-replay.ts';
import type { Obsolete } from './retention.ts';
import { snapshotsIn } from './snapshot-format.ts';
import { onFile, readText } from './steps.ts';
import { zxidOfLogName } from './txn-log-format.ts';

/** Lies beside the snapshots. Its one line is a zxid in hex: the files with lower ones in their names were found. */
export const PURGE_NOTE_NAME = 'purge-from';

export interface FoundFilesOptions extends Folders {
  /** Whether the server purges although no setting asks for it. */
  readonly isKept: boolean;
  readonly runLog: RunLog;
}

/**
 * The snapshots and logs that were there before a server first purged without a setting. They may be somebody's history,
 * so they stay while later ones go. That leaves a gap in the logs.
 *
 * Invariant: the log after the gap doesn't begin an epoch. Any reader of the logs therefore sees that some are missing.
 */
export class FoundFiles {
  readonly #options: FoundFilesOptions;
  /** Files of this zxid and above are not found ones. */
  #end: bigint = ZERO_ZXID;
  #isNoteDue = false;

  constructor(options: FoundFilesOptions) {
    this.#options = options;
  }

  /** Reads the note after recovery, or writes it at the first start. An empty folder gets none yet: old files may be moved in. */
  open(lastZxid: Zxid, done: () => void): void {
    const { snapshotDisk: disk, isKept, runLog } = this.#options;
    const read = attempt(() => (disk.list().includes(PURGE_NOTE_NAME) ? readText(disk, PURGE_NOTE_NAME, 19) : ''));
    if ('error' in read) return this.#onFailed(read.error, done);
    const noted = /^0x[\da-f]{16}\n$/.test(read.result) ? BigInt(read.result) : undefined;
    const end = lastZxid === ZERO_ZXID ? lastZxid : lastZxid + 1n;
    this.#end = noted ?? ZERO_ZXID;
    // A note beyond the history was written for other files.
    if (!isKept || (noted !== undefined && noted <= end)) return done();
    this.#end = end;
    this.#isNoteDue = true;
    if (end === ZERO_ZXID && noted === undefined) return done();
    if (end > ZERO_ZXID) {
      const kept = `the files up to zxid ${toHex(lastZxid)} stay until a write needs their room`;
      runLog.info(`old snapshots and logs are purged, but ${kept}. Set autopurge.purgeInterval to purge all, or none`);
    }
    this.note(done);
  }

  /** Writes the note, if that is still to do. Call it before a log is created. */
  note(done: () => void): void {
    if (!this.#isNoteDue) return done();
    this.#isNoteDue = false;
    // It needs no sync: if a power loss takes it, the next start only keeps more.
    const line = Buffer.from(`0x${this.#end.toString(16).padStart(16, '0')}\n`);
    const write = onFile(this.#options.snapshotDisk, PURGE_NOTE_NAME, (file, next) => file.write(0, line, next));
    write((error) => (error === null ? done() : this.#onFailed(error, done)));
  }

  #onFailed({ message }: Error, done: () => void): void {
    this.#end = 1n << 64n;
    this.#options.runLog.warn(
      `${PURGE_NOTE_NAME} can't be used, so all files count as found at the first start: ${message}`,
    );
    done();
  }

  /** Whether found files are there, and are to be kept. */
  areKeptIn({ logDisk, snapshotDisk }: Listings): boolean {
    const names = [...snapshotDisk.list(), ...logDisk.list()];
    return this.#options.isKept && names.some((name) => this.#isFound(name));
  }

  /** What may go of the obsolete files while the found ones stay. */
  spare(obsolete: Obsolete, folders: Listings): Obsolete {
    if (!this.areKeptIn(folders)) return obsolete;
    const all = logsInOrder(folders.logDisk.list());
    const logs = obsolete.logs.filter((name) => !this.#isFound(name));
    while (logs.length > 0 && beginsEpoch(all[all.indexOf(logs.at(-1) ?? '') + 1])) logs.pop();
    return { snapshots: obsolete.snapshots.filter((name) => !this.#isFound(name)), logs };
  }

  /** The folders without the files before the gap, for readers that take a transaction that no log has for one that never was. */
  afterGap({ logDisk, snapshotDisk }: Folders): Folders {
    const hasGap = (): boolean => {
      const next = logsInOrder(logDisk.list()).find((name) => !this.#isFound(name));
      return next !== undefined && zxidOfLogName(next) !== this.#end && !beginsEpoch(next);
    };
    const without = (disk: Disk): Disk => ({
      ...disk,
      list: () => {
        const names = disk.list();
        const own = names.filter((name) => !this.#isFound(name));
        return own.length < names.length && hasGap() ? own : names;
      },
    });
    return { logDisk: without(logDisk), snapshotDisk: without(snapshotDisk) };
  }

  #isFound(name: string): boolean {
    const zxid = zxidOfLogName(name) ?? snapshotsIn([name])[0]?.zxid;
    return zxid !== undefined && zxid < this.#end;
  }
}

const beginsEpoch = (log = ''): boolean => counterOf(zxidOfLogName(log) ?? ZERO_ZXID) <= 1;
