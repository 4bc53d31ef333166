/**
 * The names and the data of the items in Curator's and kazoo's queues. `recipes/src/queue/item` defines Curator's:
 *
 *     data  = 00 01 00 01  ( 01 length: int32 value )*  02  notes                    ; perhaps zipped
 *     notes = ( 03 failed: int32 retryAt: int64 )?  ( 04 length: int32 id )?  ( 05 crashes: int32 run: int8 )?
 *     value = ( FF "trace" 01 headers 0A )? payload
 *
 * Other clients write these znodes too, so nothing here throws for wrong data.
 */
import { UNZIPPED_BYTES_MAX, unzip } from '../znode/content.ts';

export interface Label {
  readonly id?: string;
  readonly priority?: number;
  readonly dueAt?: number;
}

const DUE = /^queue-\|([0-9A-F]{8,16})\|/;
/** An id may be hex digits too. These are times from 2004 to 2039, or none at all. */
const LIKELY_DUE = /^queue-\|(1[0-9A-F]{10}|0{8})\|/;

/** The names of a delay queue and of an id queue have the same form. */
export const areDueTimes = (names: readonly string[], { wereBefore }: { wereBefore: boolean }): boolean =>
  names.every((name) => DUE.test(name)) && (wereBefore || names.some((name) => LIKELY_DUE.test(name)));

export function labelOf(name: string, { isDelayed }: { isDelayed: boolean }): Label {
  const due = isDelayed ? DUE.exec(name)?.[1] : undefined;
  if (due !== undefined) return { dueAt: Number.parseInt(due, 16) };
  const id = /^queue-\|([^|]*)\|/.exec(name)?.[1];
  if (id !== undefined) return { id };
  const bits = /^queue-[01]([0-9A-F]{8})(\d{10}|-\d{9,10})$/.exec(name)?.[1];
  if (bits !== undefined) return { priority: Number.parseInt(bits, 16) | 0 };
  const digits = /^entry-(\d{3})-/.exec(name)?.[1];
  return digits === undefined ? {} : { priority: Number(digits) };
}

export interface ItemData {
  readonly values: readonly Buffer[];
  readonly failures?: number;
  readonly retryAt?: number;
  /** The exact id, if the name can't hold it. */
  readonly id?: string;
  readonly crashes?: number;
}

const VERSION = 0x0001_0001;
const OPCODE = { value: 1, end: 2, attempts: 3, id: 4, crashes: 5 };

/** Returns undefined if the data is not in Curator's format. */
export function decodeItem(stored: Buffer): ItemData | undefined {
  const data = unzip(stored, UNZIPPED_BYTES_MAX).unzipped ?? stored;
  if (data.length < 5 || data.readInt32BE() !== VERSION) return undefined;
  const values: Buffer[] = [];
  let offset = 4;
  while (data[offset] === OPCODE.value && offset + 5 <= data.length) {
    const start = offset + 5;
    offset = start + data.readUInt32BE(offset + 1);
    values.push(data.subarray(start, offset));
  }
  return data[offset] === OPCODE.end ? { values, ...notesIn(data.subarray(offset + 1)) } : undefined;
}

const ID_BYTES_MAX = 1024;

function notesIn(notes: Buffer): Omit<ItemData, 'values'> {
  let [rest, found]: [Buffer, Omit<ItemData, 'values'>] = [notes, {}];
  if (rest[0] === OPCODE.attempts && rest.length >= 13) {
    found = { failures: rest.readInt32BE(1), retryAt: Number(rest.readBigInt64BE(5)) };
    rest = rest.subarray(13);
  }
  if (rest[0] === OPCODE.id && rest.length >= 5) {
    const length = rest.readUInt32BE(1);
    found = { ...found, id: rest.toString('utf8', 5, 5 + Math.min(length, ID_BYTES_MAX)) };
    rest = rest.subarray(5 + length);
  }
  return rest[0] === OPCODE.crashes && rest.length >= 6 ? { ...found, crashes: rest.readInt32BE(1) } : found;
}
