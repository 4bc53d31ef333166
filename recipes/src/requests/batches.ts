/** The one way to split work into requests. Each fits the client's `frameBytesMax`, and so does the reply to a write. */
import type { Acl, CuratorFramework } from 'zookeeper-client-ts';
import { FRAME_BYTES_MAX_DEFAULT, FRAME_LIMITS, type FrameLimits } from 'zookeeper-client-ts/internal';

/** An operation of a transaction or a multiRead, as far as its size depends on it. */
export interface SizedOp {
  readonly kind: keyof typeof ENVELOPE_BYTES;
  readonly path: string;
  readonly data?: Uint8Array | string | undefined;
  readonly acl?: readonly Acl[] | undefined;
}

/** What an operation takes besides path, data and ACL: in the request, or in the reply to a write if that is more. */
const ENVELOPE_BYTES = { create: 91, setData: 77, delete: 17, check: 17, getData: 14, getChildren: 14 };
/** The header of a frame, and the end of its operations. */
const HEADER_BYTES = 25;
const ACL_ENTRY_BYTES = 12;

export interface BatchLimits<Item> {
  /** The most that an item adds to the request. */
  readonly opsOf: (item: Item) => readonly SizedOp[];
  /** Default: 1, so that `weightMax` counts items. */
  readonly weightOf?: (item: Item) => number;
  readonly weightMax: number;
  /** No two items of a batch have a key in common. */
  readonly keysOf?: (item: Item) => readonly string[];
}

/** Splits items into batches, in their order. An item that exceeds a limit goes alone. */
export function* toBatches<Item>(
  client: CuratorFramework,
  items: Iterable<Item>,
  limits: BatchLimits<Item>,
): Generator<Item[], undefined> {
  const { opsOf, weightOf, weightMax, keysOf } = limits;
  const frame = frameLimitsOf(client);
  const bytesMax = Math.min(frame.requestBytesMax, frame.replyBytesMax) - HEADER_BYTES;
  const taken = new Set<string>();
  let batch: Item[] = [];
  let bytes = 0;
  let weight = 0;
  for (const item of items) {
    const itemBytes = bytesOf(frame, opsOf(item));
    const itemWeight = weightOf?.(item) ?? 1;
    const keys = keysOf?.(item) ?? [];
    const fits = bytes + itemBytes <= bytesMax && weight + itemWeight <= weightMax;
    if (batch.length > 0 && (!fits || keys.some((key) => taken.has(key)))) {
      yield batch;
      batch = [];
      bytes = 0;
      weight = 0;
      taken.clear();
    }
    batch.push(item);
    bytes += itemBytes;
    weight += itemWeight;
    for (const key of keys) taken.add(key);
  }
  if (batch.length > 0) yield batch;
}

/** A client of an earlier version, in another copy of the package, is taken to have the defaults. */
export const frameLimitsOf = (client: CuratorFramework): FrameLimits => client[FRAME_LIMITS] ?? DEFAULT_LIMITS;

const DEFAULT_LIMITS: FrameLimits = {
  requestBytesMax: FRAME_BYTES_MAX_DEFAULT,
  replyBytesMax: FRAME_BYTES_MAX_DEFAULT,
  rootBytes: 0,
  defaultDataBytes: 0,
  aclOf: () => [],
};

function bytesOf(frame: FrameLimits, ops: readonly SizedOp[]): number {
  let bytes = 0;
  for (const op of ops) {
    bytes += ENVELOPE_BYTES[op.kind] + frame.rootBytes + Buffer.byteLength(op.path) + Buffer.byteLength(op.data ?? '');
    if (op.kind === 'create') bytes += aclBytesOf(frame, op) + (op.data === undefined ? frame.defaultDataBytes : 0);
  }
  return bytes;
}

function aclBytesOf(frame: FrameLimits, { acl, path }: SizedOp): number {
  try {
    const entries = acl ?? frame.aclOf(path);
    return entries.reduce((sum, { id }) => sum + ACL_ENTRY_BYTES + Buffer.byteLength(`${id.scheme}${id.id}`), 0);
  } catch {
    // The request asks the program's ACL provider again, and rejects with its error.
    return 0;
  }
}
