/**
 * The names and the data of the items in Curator's and kazoo's queues. `recipes/src/queue/item` defines Curator's:
 *
 *     data  = 00 01 00 01  ( 01 length: int32 value )*  02  ( 03 failed: int32 retryAt: int64 )?     ; perhaps zipped
 *     value = ( FF "trace" 01 headers 0A )? payload
 *
 * Other clients write these znodes too, so nothing here throws for wrong data.
 */
import { bytes, type TraceHeaders, withTrace } from 'zookeeper-recipes-ts';
import { UNZIPPED_BYTES_MAX, unzip } from '../znode/content.ts';

export interface Label {
  readonly id?: string;
  readonly priority?: number;
  readonly dueAt?: number;
}

const DUE = /^queue-\|([0-9A-F]{8,14})\|/;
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
}

const VERSION = 0x0001_0001;
const OPCODE = { value: 1, end: 2, attempts: 3 };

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
  return data[offset] === OPCODE.end ? { values, ...attemptsIn(data.subarray(offset + 1)) } : undefined;
}

function attemptsIn(trailer: Buffer): Omit<ItemData, 'values'> {
  if (trailer[0] !== OPCODE.attempts || trailer.length < 13) return {};
  return { failures: trailer.readInt32BE(1), retryAt: Number(trailer.readBigInt64BE(5)) };
}

/** Takes off the envelope of `withTrace`. A damaged one stays on. */
export function unwrapTrace(value: Uint8Array): { payload: Uint8Array; trace?: TraceHeaders | undefined } {
  const traced = withTrace(bytes, () => ({}));
  try {
    return { payload: traced.deserialize(value), trace: traced.traceOf(value) };
  } catch {
    return { payload: value };
  }
}
