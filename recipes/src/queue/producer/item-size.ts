/** The limit of one item. A consumer must be able to store it again, with its notes, in the transaction that unlocks it. */
import { type CuratorFramework, FrameTooLargeError } from 'zookeeper-client-ts';
import { fitsFrame, frameLimitsOf, type SizedOp } from '../../requests/batches.ts';
import type { StoredItem } from './stored-items.ts';

/** What a consumer's notes add to an item, besides its id. */
const NOTES_BYTES = 64;
/** A consumer may have an `errorPath` that the producer does not know. It may be so much longer than the queue's path. */
const ERROR_PATH_BYTES = 256;
const SEQUENCE = '-0000000000';

export interface ItemPaths {
  readonly path: string;
  readonly lockPath: string;
  readonly errorPath: string | undefined;
}

/**
 * Undefined for a small item.
 * @throws FrameTooLargeError
 */
export function checkItemSize(client: CuratorFramework, paths: ItemPaths, item: StoredItem): Promise<void> | undefined {
  // The paths of any transaction leave room for so much.
  if (item.data.length < frameLimitsOf(client).requestBytesMax / 4) return undefined;
  return checkLargeItem(client, paths, item);
}

async function checkLargeItem(client: CuratorFramework, paths: ItemPaths, { name, data }: StoredItem): Promise<void> {
  const { path, lockPath, errorPath = path } = paths;
  const frame = frameLimitsOf(client);
  const [item, lock] = [`${path}/${name}${SEQUENCE}`, `${lockPath}/${name}${SEQUENCE}`];
  // Values that were put together may be split into a requeued and a rejected item. Each has the id, and the notes.
  const padding = ' '.repeat(2 * NOTES_BYTES + Buffer.byteLength(name) + ERROR_PATH_BYTES);
  const ops: SizedOp[] = [
    // `reschedule` also creates the lock, and writes to a mark.
    { kind: 'create', path: lock, data: '' },
    { kind: 'delete', path: lock },
    { kind: 'delete', path: item },
    { kind: 'create', path: item, data: await frame.toStored(`${path}/${name}`, data) },
    { kind: 'create', path: `${errorPath}/${name}${SEQUENCE}`, data: padding },
  ];
  if (fitsFrame(client, ops)) return;
  const problem = `an item of ${data.length} bytes is too large for the queue ${path}`;
  const reason = `its requeue must fit into frameBytesMax, which is ${frame.requestBytesMax}`;
  throw new FrameTooLargeError(`${problem}, because ${reason}: store the data elsewhere, and put a reference`, {
    path,
  });
}
