import { epochOf, makeZxid, toEpoch, toHex, toZxid, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import type { ServerConfig } from '../config/config.ts';
import { Database } from '../database.ts';
import type { Disk, Done, Random, RunLog } from '../ports.ts';
import { type EpochFile, readEpochs, saveEpoch } from '../storage/epoch-files.ts';
import { type Folders, removeHistory } from '../storage/history-change.ts';
import { LogNote } from '../storage/log-note.ts';
import { compressorOf, oldTtlZnode } from '../storage/opening.ts';
import { compressionOf, type Gzip, snapshotsIn } from '../storage/snapshot-format.ts';
import { readSnapshot } from '../storage/snapshot-reader.ts';
import { SnapshotWriter } from '../storage/snapshot-writer.ts';
import { inOrder, type Step } from '../storage/steps.ts';
import { StorageError } from '../storage/storage-error.ts';
import type { ReadableFile } from '../storage/txn-log-reader.ts';
import type { DataTree } from '../tree/data-tree.ts';
import { CommandRefusal } from './backup-access.ts';
import type { ServerView } from './server-view.ts';

/**
 * Replaces a server's history with a backup. The backup becomes a snapshot under a new zxid.
 *
 * Invariants: a crash leaves the old data or the new. The new zxid is above all that the server and the backup know, so
 * fencing tokens keep rising. No session survives, because its locks and watches refer to the discarded history.
 */

export interface Backup {
  readonly tree: DataTree;
  /** The last transaction that it shows. */
  readonly lastZxid: Zxid;
}

/** Leaves room for later elections in a signed 32-bit epoch. */
const EPOCH_MAX = 0x7000_0000;

/** Reads a snapshot of any version and compression. @throws StorageError */
export function readBackup(file: ReadableFile, gzip: Gzip): Backup {
  const name = 'the uploaded file';
  const snapshot = readSnapshot(file, { name, zxid: ZERO_ZXID, compression: compressionOf(file) }, gzip);
  const { tree } = snapshot;
  let lastZxid = snapshot.lastZxid ?? snapshot.digest?.zxid ?? ZERO_ZXID;
  for (const node of tree.znodes()) lastZxid = later(lastZxid, later(tree.mzxid(node), tree.pzxid(node)));
  const unusable = (what: string) => new StorageError('SNAPSHOT_UNREADABLE', what, { file: name });
  if (epochOf(lastZxid) > EPOCH_MAX) throw unusable(`its zxid ${toHex(lastZxid)} leaves no room for new ones`);
  const old = oldTtlZnode(snapshot);
  if (old !== undefined) throw unusable(`${old} has a time to live in the format of ZooKeeper 3.5.3`);
  return { tree, lastZxid };
}

/**
 * The restored member must win the next election. Members that have a quorum without it would keep their data.
 * @throws CommandRefusal
 */
export function requireRestorable({ ensemble: view, config }: ServerView): void {
  if (view === undefined) return;
  const { ensemble, self, leader, reign } = view;
  if (!ensemble.isVoter(self) || ensemble.weightOf(self) === 0)
    throw new CommandRefusal(409, 'This server can not lead: restore a voting member');
  // A running learner would keep its local sessions, whose watches would miss the restore.
  const leavesSessions = config.localSessionsEnabled && [...(reign?.learners ?? [])].length > 0;
  if (leader === undefined || (ensemble.hasQuorum((voter) => voter === self) && !leavesSessions)) return;
  const remedy = 'Stop the other members, restore this one, and start the others one at a time';
  throw new CommandRefusal(409, `The ensemble has a leader. ${remedy}`);
}

export interface RestoreOptions extends Folders {
  readonly noteDisk?: Disk | undefined;
  readonly config: ServerConfig;
  /** What the server had when it stopped. */
  readonly former: Pick<ServerView, 'database' | 'ensemble'>;
  readonly gzip?: Gzip;
  readonly random: Pick<Random, 'next'>;
  readonly runLog: RunLog;
}

/**
 * No server may use the folders meanwhile.
 * @param done called when the backup is durable and the old files are gone
 * @throws StorageError if the epoch files can't be read
 */
export function installBackup({ tree, lastZxid }: Backup, options: RestoreOptions, done: Done): void {
  const { config, former, logDisk, snapshotDisk, noteDisk, gzip, runLog } = options;
  const stored = snapshotsIn(snapshotDisk.list()).map(({ zxid }) => zxid);
  const zxid = zxidAbove([lastZxid, former.database.lastZxid, ...stored].reduce(later), options);
  const database = new Database({ tree, lastZxid: zxid });
  database.deleteOrphans();
  // The backup may come from another ensemble. The latest list of this one may be only in the log, which is discarded.
  const members = former.ensemble?.proposed ?? former.ensemble?.ensemble;
  // Clear the znode first: another ensemble's list can have the same version, and would then stay.
  tree.setConfig(Buffer.alloc(0), 0);
  tree.setConfig(Buffer.from(members?.text ?? ''), 0, toZxid(members?.version ?? 0n));
  const writer = new SnapshotWriter({
    ...{ database, disk: snapshotDisk, compressor: compressorOf(config.snapshotCompression, gzip) },
    ...{ withDigest: config.digestEnabled, withLastZxid: config.serializeLastZxid },
  });
  const save = (file: EpochFile): Step[] =>
    config.ensemble === undefined ? [] : [(next) => saveEpoch(snapshotDisk, file, epochOf(zxid), next)];
  const note = noteDisk && new LogNote({ disk: noteDisk, logDisk, runLog, isLogApart: logDisk !== snapshotDisk });
  inOrder(
    [
      ...save('acceptedEpoch'),
      (next) => writer.write(next),
      ...save('currentEpoch'),
      (next) => (note === undefined ? next(null) : note.drop(next)),
      ...removeHistory(options),
    ],
    done,
  );
}

/** Real transactions hardly ever reach this counter. */
const RESTORED_COUNTER_MIN = 0xf000_0000;

/**
 * A standalone server begins a new epoch. Its log then starts at counter 2, so recovery can't attach it to older files.
 *
 * A member can't invent an epoch: a leader may choose the same one. It takes a zxid at the far end of the last epoch,
 * which wins the election. No other member has that zxid, even after a restore of its own, so each gets a snapshot.
 */
function zxidAbove(known: Zxid, { config, snapshotDisk, former, random }: RestoreOptions): Zxid {
  if (config.ensemble === undefined) return makeZxid(toEpoch(epochOf(known) + 1), 1);
  const epoch = toEpoch(Math.max(epochOf(known), readEpochs(snapshotDisk, former.database.lastZxid).accepted));
  return toZxid(later(known, makeZxid(epoch, RESTORED_COUNTER_MIN)) + BigInt(1 + Math.floor(random.next() * 2 ** 20)));
}

const later = (a: Zxid, b: Zxid): Zxid => (a > b ? a : b);
