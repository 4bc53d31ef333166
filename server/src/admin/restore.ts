import { type Epoch, epochOf, makeZxid, toHex, toZxid, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import type { ServerConfig } from '../config/config.ts';
import { Database } from '../database.ts';
import type { Ensemble } from '../ensemble.ts';
import { type EnsembleId, successorName } from '../identity.ts';
import type { Disk, Done, Random, RunLog } from '../ports.ts';
import { type EpochFile, readableEpochs, saveEpoch } from '../storage/epoch-files.ts';
import { type Folders, remove, removeHistory, setAside } from '../storage/history-change.ts';
import { IdentityFile } from '../storage/identity/identity-file.ts';
import { EPOCH_MAX } from '../storage/identity/recovery-epoch.ts';
import { LogNote } from '../storage/log-note.ts';
import { compressorOf, oldTtlZnode } from '../storage/opening.ts';
import { compressionOf, type Gzip, snapshotsIn, unfinishedSnapshotName } from '../storage/snapshot-format.ts';
import { readSnapshot } from '../storage/snapshot-reader.ts';
import { SnapshotWriter } from '../storage/snapshot-writer.ts';
import { inOrder, type Step } from '../storage/steps.ts';
import { StorageError } from '../storage/storage-error.ts';
import type { ReadableFile } from '../storage/txn-log-reader.ts';
import type { DataTree } from '../tree/data-tree.ts';
import { CommandRefusal } from './backup-access.ts';
import type { ServerView } from './server-view.ts';

/**
 * Replaces a server's history with a backup. The backup becomes a snapshot in a new epoch, and its ensemble gets a new id.
 *
 * Invariants: a crash leaves the old data or the new. No session survives, because its locks and watches refer to the discarded history.
 */

export interface Backup {
  readonly tree: DataTree;
  /** The last transaction that it shows. */
  readonly lastZxid: Zxid;
}

/** The file of a backup that is being received. After a crash, recovery removes it like any unfinished snapshot. */
export const UPLOAD_NAME = unfinishedSnapshotName(toZxid(-1n));

/** Reads a snapshot of any version and compression. @throws StorageError */
export function readBackup(file: ReadableFile, gzip: Gzip, name = 'the uploaded file'): Backup {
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
export function requireRestorable({ ensemble: view, config, stranded }: ServerView): void {
  if (stranded !== undefined) throw new CommandRefusal(409, stranded.reason);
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
  /** From `recoveryEpoch`. */
  readonly epoch: Epoch;
  /** The list for `/zookeeper/config`; undefined on a standalone server. */
  readonly members: Ensemble | undefined;
  /**
   * What becomes of the former history. `replace` deletes it, and its other members may join the new one with their
   * folders as they are. `setAside` keeps its files, and those members are strangers.
   */
  readonly former: 'replace' | 'setAside';
  readonly gzip?: Gzip;
  readonly random: Pick<Random, 'bytes'>;
  readonly runLog: RunLog;
}

/** A member that has missed more restores than these is a stranger. */
const REPLACED_IDS_MAX = 16;

/**
 * No server may use the folders meanwhile.
 * @param done called when the backup is durable and the old files are out of the history
 * @throws Error if the folders can't be read
 */
export function installBackup({ tree }: Backup, options: RestoreOptions, done: Done): void {
  const { config, epoch, members, former, logDisk, snapshotDisk, noteDisk, gzip, random, runLog } = options;
  // A standalone server's log then starts at counter 2, so recovery can't attach it to older files.
  const zxid = makeZxid(epoch, 1);
  const database = new Database({ tree, lastZxid: zxid });
  database.deleteOrphans();
  // Clear the znode first: another ensemble's list can have the same version, and would then stay.
  tree.setConfig(Buffer.alloc(0), 0);
  tree.setConfig(Buffer.from(members?.text ?? ''), 0, toZxid(members?.version ?? 0n));
  const writer = new SnapshotWriter({
    ...{ database, disk: snapshotDisk, compressor: compressorOf(config.snapshotCompression, gzip) },
    ...{ withDigest: config.digestEnabled, withLastZxid: config.serializeLastZxid },
  });
  const identity = new IdentityFile(snapshotDisk, runLog);
  const old = former === 'replace' ? identity.newest.id : undefined;
  const replaces = old === undefined ? [] : [old.value, ...old.replaces].slice(0, REPLACED_IDS_MAX);
  const id: EnsembleId = { value: successorName(identity.newest.id, random), state: 'recovered', epoch, replaces };
  // A standalone server that was a member may become one again.
  const [accepted] = readableEpochs(snapshotDisk);
  const isMember = members !== undefined || accepted !== undefined || identity.newest.isShared;
  const ofMember = (...steps: Step[]): Step[] => (isMember ? steps : []);
  const fresh = { id, rivals: new Map(), differs: false, isShared: false, successor: undefined };
  const save = (file: EpochFile, value: Epoch): Step[] =>
    ofMember((next) => saveEpoch(snapshotDisk, file, value, next));
  // With the old data and the new epoch, this member could follow none of its leaders.
  const write: Step = (next) =>
    writer.write((error) => {
      const isOld = error !== null && !snapshotsIn(snapshotDisk.list()).some((snapshot) => snapshot.zxid === zxid);
      inOrder(isOld && accepted !== undefined ? save('acceptedEpoch', accepted) : [], (undone) =>
        next(error ?? undone),
      );
    });
  const note = noteDisk && new LogNote({ disk: noteDisk, logDisk, runLog, isLogApart: logDisk !== snapshotDisk });
  inOrder(
    [
      ...save('acceptedEpoch', epoch),
      write,
      ...ofMember((next) => identity.change(fresh, next)),
      ...save('currentEpoch', epoch),
      (next) => (note === undefined ? next(null) : note.drop(next)),
      ...removeHistory(options, former === 'replace' ? remove : setAside(zxid)),
    ],
    done,
  );
}

const later = (a: Zxid, b: Zxid): Zxid => (a > b ? a : b);
