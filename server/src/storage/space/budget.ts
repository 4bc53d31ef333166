import type { Space } from '../../ports.ts';

/**
 * What the free space of the volumes allows. Other programs may share a volume, so all follows from what is free now,
 * and nothing from the sizes of our own files.
 */
export interface Budget {
  /** How much more log fits, so that the next snapshot still fits too. May be negative. */
  readonly logBytes: number;
  /** The size at which a log file ends. A purge removes only whole files. */
  readonly fileBytes: number;
  readonly fitsSnapshot: boolean;
  /** How much more room the next snapshot needs; 0 if it fits. */
  readonly lackingBytes: number;
  /** A purge should not wait for its interval. */
  readonly isHalfFull: boolean;
  /** Old snapshots and logs take room that new ones need. */
  readonly isShort: boolean;
  /** A server can't be sure to get as far as its next snapshot. */
  readonly isTight: boolean;
  /** Freeing less changes next to nothing, and is no reason to keep fewer snapshots than the operator has asked for. */
  readonly gainBytesMin: number;
}

export interface Needs {
  readonly ofLog: Space;
  readonly ofSnapshots: Space;
  /** The expected size of the next snapshot. */
  readonly snapshotBytes: number;
  /** How much of it is on the volume already. */
  readonly writtenBytes: number;
}

const MARGIN_BYTES_MAX = 64 * 1024 * 1024;
const FILE_BYTES_MIN = 4096;
const USEFUL_BYTES = 1024 * 1024;

/** A quarter of what is free, and at least a mebibyte, or a 64th of a tiny volume. */
const gainBytesMinOf = ({ totalBytes, freeBytes }: Space): number =>
  Math.max(freeBytes / 4, Math.min(totalBytes / 64, USEFUL_BYTES));

/** Whether little is left of a volume: less than a sixteenth, and less than 64 MiB. */
export const isFull = ({ totalBytes, freeBytes }: Space): boolean =>
  freeBytes < Math.min(totalBytes / 16, MARGIN_BYTES_MAX);

export function budgetOf({ ofLog, ofSnapshots, snapshotBytes, writtenBytes }: Needs): Budget {
  const left = less(ofSnapshots, Math.max(snapshotBytes - writtenBytes, 0));
  // Device numbers would miss subvolumes that share their space. Two volumes that count as one only cost more snapshots.
  const isOneVolume = ofLog.totalBytes === ofSnapshots.totalBytes;
  const isTight = isFull(ofLog) || isFull(left);
  return {
    logBytes: Math.min(ofLog.freeBytes, isOneVolume ? left.freeBytes : Number.POSITIVE_INFINITY),
    fileBytes: Math.max(Math.floor(ofLog.freeBytes / 32), FILE_BYTES_MIN),
    fitsSnapshot: left.freeBytes >= 0,
    lackingBytes: Math.max(-left.freeBytes, 0),
    isHalfFull: [ofLog, left].some(({ totalBytes, freeBytes }) => freeBytes < totalBytes / 2),
    // With less room for the log than half a snapshot, the disk would write hardly anything but snapshots.
    isShort: isTight || (isOneVolume && isFull(less(left, snapshotBytes / 2))),
    isTight,
    gainBytesMin: Math.min(gainBytesMinOf(ofLog), gainBytesMinOf(left)),
  };
}

const less = ({ totalBytes, freeBytes }: Space, bytes: number): Space => ({ totalBytes, freeBytes: freeBytes - bytes });
