import { type Epoch, epochOf, toEpoch, type Zxid } from 'zookeeper-protocol-ts';
import type { Disk, Done } from '../ports.ts';
import { readText, replaceFile } from './steps.ts';
import { StorageError } from './storage-error.ts';

/**
 * The files `acceptedEpoch` and `currentEpoch` beside the snapshots (`QuorumPeer`, `AtomicFileOutputStream`): a decimal
 * number, written to a file `….tmp`, synced, renamed over the old one.
 */
export type EpochFile = 'acceptedEpoch' | 'currentEpoch';

export interface SavedEpochs {
  readonly accepted: Epoch;
  readonly current: Epoch;
}

/** The epochs of a server that has never taken part in an ensemble. */
export const epochsOf = (lastZxid: Zxid): SavedEpochs => ({ accepted: epochOf(lastZxid), current: epochOf(lastZxid) });

/**
 * Reads the saved epochs. A server that has never joined an ensemble uses the epoch of its last transaction.
 *
 * The history may have a later epoch than `currentEpoch`. Synchronization makes the history durable first, and the
 * server may crash before it saves the epoch. It has not acknowledged NEWLEADER then, so it continues with the lower
 * epoch and is synchronized again. (Apache ZooKeeper saves the epoch first. In this state it uses `currentEpoch.tmp` if
 * that exists, or refuses to start. This server does not need that file.)
 *
 * @throws StorageError if a file holds no epoch, or the files contradict each other or the history
 */
export function readEpochs(disk: Disk, lastZxid: Zxid): SavedEpochs {
  const names = disk.list();
  const ofHistory = epochOf(lastZxid);
  const savedAccepted = readEpoch(disk, names, 'acceptedEpoch');
  const accepted = savedAccepted ?? ofHistory;
  // A server that has accepted an epoch but never entered one claims epoch 0 for its history.
  const current = readEpoch(disk, names, 'currentEpoch') ?? (savedAccepted === undefined ? ofHistory : toEpoch(0));
  const problem =
    ofHistory > accepted
      ? `only epoch ${accepted} was accepted, and the history has ${ofHistory}`
      : accepted < current
        ? `the current epoch is ${current}, and only ${accepted} was accepted`
        : undefined;
  if (problem !== undefined) {
    throw new StorageError('EPOCH_INCONSISTENT', problem, { file: `${disk.name}/acceptedEpoch` });
  }
  return { accepted, current };
}

/** The epochs in the files, however they fit the history. A damaged file has none. */
export const readableEpochs = (disk: Disk): Epoch[] =>
  ['acceptedEpoch', 'currentEpoch']
    .filter((name) => disk.list().includes(name))
    .flatMap((name) => epochIn(textOf(disk, name)) ?? []);

/** Whether the member has followed a leader, or was initialized. */
export const hasCurrentEpoch = (disk: Disk): boolean => disk.list().includes('currentEpoch');

/** @param done called when the epoch is durable, under its name */
export function saveEpoch(disk: Disk, name: EpochFile, epoch: Epoch, done: Done): void {
  replaceFile(disk, name, Buffer.from(String(epoch)), done);
}

const EPOCH_TEXT_BYTES_MAX = 32;

function readEpoch(disk: Disk, names: readonly string[], name: string): Epoch | undefined {
  if (!names.includes(name)) return undefined;
  const text = textOf(disk, name);
  const epoch = epochIn(text);
  if (epoch !== undefined) return epoch;
  throw new StorageError('EPOCH_UNREADABLE', `"${text}" is no epoch`, { file: `${disk.name}/${name}` });
}

const epochIn = (text: string): Epoch | undefined => (/^\d{1,15}$/.test(text) ? toEpoch(Number(text)) : undefined);

const textOf = (disk: Disk, name: string): string => readText(disk, name, EPOCH_TEXT_BYTES_MAX).trim();
