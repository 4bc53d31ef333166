import { toHex } from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { Database } from '../database.ts';
import type { RunLog } from '../ports.ts';
import { type Recovered, type RecoveryOptions, recover } from './recovery.ts';
import type { Gzip, SnapshotCompression, SnapshotCompressor } from './snapshot-format.ts';
import { Snapshots, type SnapshotsOptions } from './snapshots.ts';

/** The options of recovery and snapshots, except those that opening derives. */
export type OpeningOptions = RecoveryOptions &
  Omit<SnapshotsOptions, 'recoveredFrom' | 'compressor'> & {
    /** The compression of new snapshots. Existing ones may differ. */
    readonly compression: SnapshotCompression;
  };

/** A folder that is ready to be served from. */
export interface Opened {
  readonly database: Database;
  readonly snapshots: Snapshots;
  readonly recovered: Recovered;
}

/**
 * Opens a data folder, recovers its contents and logs what was found. An empty folder gets a first snapshot, because
 * logs alone may not be the whole history.
 *
 * @param opened called once
 */
export function openStorage(
  options: OpeningOptions,
  opened: (outcome: Opened | { readonly error: Error }) => void,
): void {
  recover(options, (outcome) => {
    if ('error' in outcome) return opened(outcome);
    const { database, recovered } = outcome;
    const old = oldTtlZnode(database);
    if (old !== undefined) {
      const reason = `${old} has a time to live as 3.5.3 wrote it (emulate353TTLNodes), which can't be read: delete such znodes first`;
      return opened({ error: new Error(reason) });
    }
    finishRecovery(recovered, database, options.runLog);
    const { compression, gzip, ...rest } = options;
    const snapshots = new Snapshots({
      ...rest,
      compressor: compressorOf(compression, gzip),
      recoveredFrom: recovered.snapshot?.zxid,
    });
    const { snapshot } = recovered;
    // Only a file shows how well the tree compresses.
    if (compression !== 'none' && snapshot?.compression === compression) {
      try {
        const file = options.snapshotDisk.open(snapshot.name, 'read');
        snapshots.noteSize(database, file.size);
        file.close();
      } catch (error) {
        return opened({ error: toError(error) });
      }
    }
    const ready = { database, snapshots, recovered };
    if (recovered.snapshot !== undefined || recovered.transactions > 0) return opened(ready);
    snapshots.take(database, (error) => opened(error === null ? ready : { error }));
  });
}

/**
 * Finds a TTL znode in the format of ZooKeeper 3.5.3. It looks like an ephemeral of an expired session, and would be
 * deleted like one. Apache ZooKeeper deletes such znodes too, unless it runs with `emulate353TTLNodes`.
 * @returns its path
 */
export function oldTtlZnode({ tree, sessions }: Pick<Database, 'tree' | 'sessions'>): string | undefined {
  for (const sessionId of tree.sessionsWithEphemerals()) {
    // The owner is the top bit plus a TTL in ms of under 34 years. Real session ids hold the server's start time in
    // between.
    if (BigInt.asUintN(64, sessionId) >> 40n === 0x800000n && !sessions.has(sessionId)) {
      return tree.ephemeralsOf(sessionId)[0];
    }
  }
  return undefined;
}

/** Logs what recovery found and repaired, and deletes orphaned ephemerals. */
function finishRecovery(recovered: Recovered, database: Database, runLog: RunLog): void {
  const { snapshot, unusableSnapshots, unfinishedSnapshots, transactions, files, tornTails, emptyFiles, lastZxid } =
    recovered;
  for (const { file, problem } of unusableSnapshots) runLog.warn(`${file} can't be used: ${problem}`);
  for (const line of recovered.warnings) runLog.warn(line);
  if (recovered.formerName !== undefined)
    runLog.info(`${recovered.formerName} is renamed to ${snapshot?.name}, the name that fits its contents`);
  for (const file of unfinishedSnapshots) runLog.info(`${file} was never finished: removed`);
  for (const { file, offset, problem } of tornTails) {
    runLog.warn(`${file} ends in the remains of an unfinished write: cut at byte ${offset} (${problem})`);
  }
  for (const file of emptyFiles) runLog.warn(`${file} holds no transaction: removed`);
  if (database.digestMismatches > 0) {
    runLog.warn(`${database.digestMismatches} transactions have the digest of another tree than this one`);
  }
  for (const sessionId of database.deleteOrphans()) {
    runLog.warn(`session ${toHex(sessionId)} no longer exists: its ephemerals are deleted`);
  }
  if (snapshot === undefined && files.length === 0) return;
  const from = snapshot === undefined ? '' : `${snapshot.name} and `;
  runLog.info(`recovered ${from}${transactions} transactions from ${files.length} logs, up to zxid ${toHex(lastZxid)}`);
}

/** Falls back to no compression if gzip is unavailable. A large snapshot is better than none. */
export const compressorOf = (compression: SnapshotCompression, gzip: Gzip | undefined): SnapshotCompressor => {
  if (compression !== 'gz') return { kind: compression };
  return gzip === undefined ? { kind: 'none' } : { kind: compression, gzip };
};
