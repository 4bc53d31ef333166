/** The one way to split work into requests. Each fits the client's `frameBytesMax`, and so does the reply to a write. */

import type { Acl, CuratorFramework } from 'zookeeper-client-ts';
import { type FrameLimits, internalsOf, REPLY_BYTES } from 'zookeeper-client-ts/internal';

/** An operation of a transaction or a multiRead, as far as its size depends on it. */
export interface SizedOp {
  readonly kind: keyof typeof ENVELOPE_BYTES;
  readonly path: string;
  readonly data?: Uint8Array | string | undefined;
  readonly acl?: readonly Acl[] | undefined;
  readonly compressed?: boolean | undefined;
}

/** What an operation takes besides path, data and ACL. The reply to a read can't be foreseen. */
const ENVELOPE_BYTES = /* @__PURE__ */ (() => ({
  // With the stat that a container gets.
  create: { request: 25, reply: REPLY_BYTES.create + REPLY_BYTES.stat },
  setData: { request: 21, reply: REPLY_BYTES.setData },
  delete: { request: 17, reply: REPLY_BYTES.delete },
  check: { request: 17, reply: REPLY_BYTES.check },
  getData: { request: 14, reply: 0 },
  getChildren: { request: 14, reply: 0 },
}))();
/** What compression adds to data that does not shrink. */
const GZIP_BYTES = 32;
/** The header of a frame, and the end of its operations. */
const HEADER_BYTES = 25;
const ACL_ENTRY_BYTES = 12;

export interface BatchLimits<Item> {
  /** The most that an item adds to the request. */
  readonly opsOf: (item: Item) => readonly SizedOp[];
  /** What each request has besides its items. */
  readonly besides?: readonly SizedOp[];
  readonly countMax?: number;
  /** The caller's own measure, for a size that works better than a full frame. */
  readonly weightOf?: (item: Item) => number;
  readonly weightMax?: number;
  /** No two items of a batch have a key in common. */
  readonly keysOf?: (item: Item) => readonly string[];
}

/** Splits items into requests, in their order. An item that exceeds a limit goes alone. */
export function toBatches<Item>(
  client: CuratorFramework,
  items: readonly Item[],
  limits: BatchLimits<Item>,
): Iterable<Item[]> {
  if (items.length <= 1) return items.map((item) => [item]);
  const { opsOf, besides = [], countMax = Infinity, weightOf, weightMax = Infinity, keysOf } = limits;
  const frame = frameLimitsOf(client);
  const sizesOf = (item: Item) => [1, weightOf?.(item) ?? 0, ...bytesOf(frame, opsOf(item))];
  return splitBy(items, sizesOf, [countMax, weightMax, ...roomBeside(frame, besides)], keysOf);
}

/** As many of the first items as one request holds. */
export function firstBatch<Item>(client: CuratorFramework, items: readonly Item[], limits: BatchLimits<Item>): Item[] {
  const [first = []] = toBatches(client, items, limits);
  return first;
}

/** For a transaction whose operations are known only once it is planned as a whole. */
export const fitsFrame = (client: CuratorFramework, ops: readonly SizedOp[]): boolean =>
  roomBeside(frameLimitsOf(client), ops).every((bytes) => bytes >= 0);

/** Splits items that get a request each into groups, which bound what is under way at once. */
export const toGroups = <Item>(
  items: readonly Item[],
  sizeMax: number,
  sizeOf: (item: Item) => number = () => 1,
): Iterable<Item[]> => splitBy(items, (item) => [sizeOf(item)], [sizeMax]);

/** @param sizesOf one size for each of the `maxima` */
function* splitBy<Item>(
  items: readonly Item[],
  sizesOf: (item: Item) => readonly number[],
  maxima: readonly number[],
  keysOf?: BatchLimits<Item>['keysOf'],
): Generator<Item[]> {
  const taken = new Set<string>();
  let part: Item[] = [];
  let room = maxima;
  for (const item of items) {
    const sizes = sizesOf(item);
    const keys = keysOf?.(item) ?? [];
    room = minus(room, sizes);
    if (part.length > 0 && (room.some((left) => left < 0) || keys.some((key) => taken.has(key)))) {
      yield part;
      part = [];
      room = minus(maxima, sizes);
      taken.clear();
    }
    part.push(item);
    for (const key of keys) taken.add(key);
  }
  if (part.length > 0) yield part;
}

const minus = (room: readonly number[], sizes: readonly number[]): number[] =>
  room.map((left, index) => left - (sizes[index] ?? 0));

export const frameLimitsOf = (client: CuratorFramework): FrameLimits => internalsOf(client).frameLimits;

const roomBeside = (frame: FrameLimits, ops: readonly SizedOp[]): number[] =>
  minus([frame.requestBytesMax - HEADER_BYTES, frame.replyBytesMax - HEADER_BYTES], bytesOf(frame, ops));

function bytesOf(frame: FrameLimits, ops: readonly SizedOp[]): [request: number, reply: number] {
  let request = 0;
  let reply = 0;
  for (const op of ops) {
    const { kind, path, data, compressed } = op;
    const pathBytes = frame.rootBytes + Buffer.byteLength(path);
    request += ENVELOPE_BYTES[kind].request + pathBytes;
    reply += ENVELOPE_BYTES[kind].reply;
    if (kind === 'create' || kind === 'setData') {
      request += data === undefined ? frame.defaultDataBytes : Buffer.byteLength(data);
      if (compressed !== false) request += GZIP_BYTES;
    }
    if (kind === 'create') {
      request += aclBytesOf(frame, op);
      reply += pathBytes;
    }
  }
  return [request, reply];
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
