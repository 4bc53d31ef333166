/**
 * The data format of a queue's znodes (Curator's `ItemSerializer`, compatible with it to the byte):
 *
 *     00 01 00 01                              int32: version
 *     ( 01  length: int32  payload )*          one for each item; the length may be 0
 *     02                                       the end; what follows doesn't count
 *     ( 03  failed: int32  retryAt: int64 )?     ours: `Attempts`
 *
 * One item `hey` is `00 01 00 01 01 00 00 00 03 68 65 79 02`. All numbers are big-endian.
 */
import { type Attempts, NO_ATTEMPTS } from './attempts.ts';

const VERSION = 0x0001_0001;
const ITEM = 1;
const END = 2;
const ATTEMPTS = 3;
const ITEM_HEADER_BYTES = 5;
const ATTEMPTS_BYTES = 13;

/** The data of a znode that holds these items. */
export function encodeItems(payloads: readonly Uint8Array[], attempts: Attempts = NO_ATTEMPTS): Uint8Array {
  const end = payloads.reduce((sum, { length }) => sum + ITEM_HEADER_BYTES + length, 5);
  const size = attempts.failed > 0 ? end + ATTEMPTS_BYTES : end;
  const data = new Uint8Array(size);
  const view = new DataView(data.buffer);
  view.setInt32(0, VERSION);
  let offset = 4;
  for (const payload of payloads) {
    view.setUint8(offset, ITEM);
    view.setInt32(offset + 1, payload.length);
    data.set(payload, offset + ITEM_HEADER_BYTES);
    offset += ITEM_HEADER_BYTES + payload.length;
  }
  view.setUint8(offset, END);
  if (attempts.failed > 0) {
    view.setUint8(end, ATTEMPTS);
    view.setInt32(end + 1, attempts.failed);
    view.setBigInt64(end + 5, BigInt(attempts.retryAt));
  }
  return data;
}

/**
 * Returns the items in a znode's data, as views without a copy.
 * @throws RangeError that names the offset, if the data is malformed
 */
export const decodeItems = (data: Uint8Array): Uint8Array[] => decode(data).payloads;

/**
 * Reads the attempt record after the items. Any other trailing bytes, or none, mean no attempts.
 * @throws RangeError as {@link decodeItems}
 */
export function decodeAttempts(data: Uint8Array): Attempts {
  const { end } = decode(data);
  if (data.length !== end + ATTEMPTS_BYTES || data[end] !== ATTEMPTS) return NO_ATTEMPTS;
  const view = new DataView(data.buffer, data.byteOffset + end, ATTEMPTS_BYTES);
  const failed = view.getInt32(1);
  return failed > 0 ? { failed, retryAt: Number(view.getBigInt64(5)) } : NO_ATTEMPTS;
}

function decode(data: Uint8Array): { readonly payloads: Uint8Array[]; readonly end: number } {
  const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
  if (data.length < 5) throw new RangeError(`${data.length} bytes are too short for a queue's items`);
  const version = view.getInt32(0);
  if (version !== VERSION) throw new RangeError(`version ${version} of the item format is unknown`);
  const payloads: Uint8Array[] = [];
  let offset = 4;
  for (;;) {
    const opcode = offset < data.length ? view.getUint8(offset) : undefined;
    if (opcode === END) return { payloads, end: offset + 1 };
    if (opcode !== ITEM)
      throw new RangeError(`at byte ${offset} is ${opcode ?? 'the end'}, not an item or the last byte`);
    const start = offset + ITEM_HEADER_BYTES;
    const length = start <= data.length ? view.getInt32(offset + 1) : -1;
    if (length < 0 || start + length > data.length) {
      throw new RangeError(`the item at byte ${offset} doesn't end within the ${data.length} bytes`);
    }
    payloads.push(data.subarray(start, start + length));
    offset = start + length;
  }
}
