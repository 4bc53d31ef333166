/**
 * The data format of a queue's znodes (Curator's `ItemSerializer`, compatible with it to the byte):
 *
 *     00 01 00 01                              int32: version
 *     ( 01  length: int32  payload )*          one for each item; the length may be 0
 *     02                                       the end; what follows doesn't count
 *     ( 03  failed: int32  retryAt: int64 )?   ours: `Attempts`
 *     ( 04  length: int32  id: UTF-8 )?        ours: see `stored-ids.ts`
 *     ( 05  count: int32  run: int8 )?         ours: `Crashes`; the run is 0 for none, 1 shared, 2 alone.
 *                                              Without a run, 2 + 8 × `peeks` stands there. A remainder counts as more peeks.
 *     ( 06  peeks: int8 )?                     ours, if it is the only note
 *     ( 07  putAt: int64 )?                    ours, if the messages come from an earlier znode
 *
 * One item `hey` is `00 01 00 01 01 00 00 00 03 68 65 79 02`. All numbers are big-endian.
 */
import { type ItemNotes, NO_ATTEMPTS, NO_CRASHES, NO_NOTES } from './item-notes.ts';

const VERSION = 0x0001_0001;
const ITEM = 1;
const END = 2;
const ATTEMPTS = 3;
const ID = 4;
const CRASHES = 5;
const PEEKS = 6;
const PUT_AT = 7;
const ITEM_HEADER_BYTES = 5;
const ATTEMPTS_BYTES = 13;
const CRASHES_BYTES = 6;
const PEEKS_BYTES = 2;
const PUT_AT_BYTES = 9;
const RUNS = ['none', 'shared', 'alone'] as const;
const LAST_RUN = RUNS.length - 1;
const PEEK_UNIT = 8;
/** No more fit into a byte, and the pause has stopped growing. */
const PEEKS_MAX = 31;

/** The data of a znode that holds these items. */
export function encodeItems(payloads: readonly Uint8Array[], notes: Partial<ItemNotes> = NO_NOTES): Uint8Array {
  const { attempts = NO_ATTEMPTS, crashes = NO_CRASHES, putAt } = notes;
  const peeks = Math.min(notes.peeks ?? 0, PEEKS_MAX);
  const hasOthers = attempts.failed + crashes.count > 0 || crashes.run !== 'none' || (notes.id ?? putAt) !== undefined;
  if (peeks > 0 && !hasOthers) return Buffer.concat([encodeItems(payloads), Uint8Array.of(PEEKS, peeks)]);
  const id = notes.id === undefined ? undefined : Buffer.from(notes.id);
  const run = crashes.run === 'none' && peeks > 0 ? LAST_RUN + PEEK_UNIT * peeks : RUNS.indexOf(crashes.run);
  const hasCrashes = crashes.count > 0 || run > 0;
  const attemptsAt = payloads.reduce((sum, { length }) => sum + ITEM_HEADER_BYTES + length, 5);
  const idAt = attemptsAt + (attempts.failed > 0 ? ATTEMPTS_BYTES : 0);
  const crashesAt = idAt + (id === undefined ? 0 : ITEM_HEADER_BYTES + id.length);
  const putAtAt = crashesAt + (hasCrashes ? CRASHES_BYTES : 0);
  const data = new Uint8Array(putAtAt + (putAt === undefined ? 0 : PUT_AT_BYTES));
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
    view.setUint8(attemptsAt, ATTEMPTS);
    view.setInt32(attemptsAt + 1, attempts.failed);
    view.setBigInt64(attemptsAt + 5, BigInt(attempts.retryAt));
  }
  if (id !== undefined) {
    view.setUint8(idAt, ID);
    view.setInt32(idAt + 1, id.length);
    data.set(id, idAt + ITEM_HEADER_BYTES);
  }
  if (hasCrashes) {
    view.setUint8(crashesAt, CRASHES);
    view.setInt32(crashesAt + 1, crashes.count);
    view.setUint8(crashesAt + 5, run);
  }
  if (putAt !== undefined) {
    view.setUint8(putAtAt, PUT_AT);
    view.setBigInt64(putAtAt + 1, BigInt(putAt));
  }
  return data;
}

/**
 * Returns the items in a znode's data, as views without a copy.
 * @throws RangeError that names the offset, if the data is malformed
 */
export const decodeItems = (data: Uint8Array): Uint8Array[] => decode(data).payloads;

/**
 * Reads our notes after the items. Any other trailing bytes mean no notes.
 * @throws RangeError as {@link decodeItems}
 */
export function decodeNotes(data: Uint8Array): ItemNotes {
  let at = decode(data).end;
  if (at === data.length) return NO_NOTES;
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  const isNext = (tag: number, size: number) => bytes[at] === tag && at + size <= bytes.length;
  if (bytes[at] === PEEKS && at + PEEKS_BYTES === bytes.length) return { ...NO_NOTES, peeks: bytes[at + 1] };
  let { attempts, id, crashes, peeks, putAt } = NO_NOTES;
  if (isNext(ATTEMPTS, ATTEMPTS_BYTES) && bytes.readInt32BE(at + 1) > 0) {
    attempts = { failed: bytes.readInt32BE(at + 1), retryAt: Number(bytes.readBigInt64BE(at + 5)) };
    at += ATTEMPTS_BYTES;
  }
  if (isNext(ID, ITEM_HEADER_BYTES)) {
    const end = at + ITEM_HEADER_BYTES + bytes.readUInt32BE(at + 1);
    id = bytes.toString('utf8', at + ITEM_HEADER_BYTES, end);
    at = end;
  }
  if (isNext(CRASHES, CRASHES_BYTES) && bytes.readInt32BE(at + 1) >= 0) {
    const run = bytes.readUInt8(at + 5);
    crashes = { count: bytes.readInt32BE(at + 1), run: RUNS[run] ?? 'none' };
    const exits = Math.max(run - LAST_RUN, 0);
    peeks = Math.floor(exits / PEEK_UNIT) + (exits % PEEK_UNIT) || undefined;
    at += CRASHES_BYTES;
  }
  if (isNext(PUT_AT, PUT_AT_BYTES)) {
    putAt = Number(bytes.readBigInt64BE(at + 1));
    at += PUT_AT_BYTES;
  }
  return at === bytes.length ? { attempts, id, crashes, peeks, putAt } : NO_NOTES;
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
