import { type Epoch, epochOf, toEpoch, toHex, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import type { Millis, RunLog } from '../../ports.ts';
import { readableEpochs } from '../epoch-files.ts';
import type { Folders } from '../history-change.ts';
import { snapshotsIn } from '../snapshot-format.ts';
import { StorageError } from '../storage-error.ts';
import { zxidOfLogName } from '../txn-log-format.ts';

/** Leaves room for later elections in a signed 32-bit epoch. */
export const EPOCH_MAX = 0x7000_0000;

/** 2025-01-01, in UTC. */
const CLOCK_START_MS = 1_735_689_600_000;
/** Half of the epochs are used after eight years. */
const HALF_MS = 8 * 365 * 24 * 3600 * 1000;

/**
 * The epoch for a time of day. It rises faster than elections use epochs up: by more than four a second in 2027, and by
 * one in five seconds in 2060. It never reaches {@link EPOCH_MAX}, whatever the clock says.
 */
export function epochAt(wallTime: Millis): Epoch {
  const ms = Math.max(wallTime - CLOCK_START_MS, 0);
  return toEpoch(Math.floor(EPOCH_MAX * (ms / (ms + HALF_MS))));
}

export interface RecoveryEpochOptions extends Folders {
  readonly wallTime: Millis;
  readonly runLog: RunLog;
}

/**
 * The epoch in which a recovered history goes on. Fencing tokens are zxids, so it must be above the lost history too, of
 * which no file tells. Only the clock knows that much: also a second recovery from the same backup comes later.
 *
 * @param known zxids that were in use, besides those in the names of the files
 * @throws StorageError if no epoch is left
 */
export function recoveryEpoch(known: readonly Zxid[], options: RecoveryEpochOptions): Epoch {
  const { logDisk, snapshotDisk, wallTime, runLog } = options;
  const ofLogs = logDisk.list().map((name) => zxidOfLogName(name) ?? ZERO_ZXID);
  const zxids = [...known, ...ofLogs, ...snapshotsIn(snapshotDisk.list()).map(({ zxid }) => zxid)];
  const last = [...zxids.map(epochOf), ...readableEpochs(snapshotDisk)].reduce<number>((a, b) => Math.max(a, b), 0);
  if (last > EPOCH_MAX) {
    const what = `epoch ${toHex(BigInt(last))} leaves no room for new ones`;
    throw new StorageError('EPOCH_INCONSISTENT', what, { file: snapshotDisk.name });
  }
  if (epochAt(wallTime) > last) return epochAt(wallTime);
  runLog.warn(
    `the clock is behind epoch ${last}, so new fencing tokens are only above those that are known here. ` +
      'If a lost server has issued higher ones, run "zkserver recover --token-floor" with the highest',
  );
  return toEpoch(last + 1);
}
