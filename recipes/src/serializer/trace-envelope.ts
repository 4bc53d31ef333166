/**
 * The envelope in which a value travels with its producer's trace headers.
 *
 *     data = FF "trace" 01  headers: JSON  0A  payload
 *
 * `JSON.stringify` writes no line break. No UTF-8 text starts with FF, so a reader of text can open an envelope without
 * being told. Other formats can start with any bytes, so their readers need `withTrace`.
 */

/** Trace headers, such as `traceparent`. */
export type TraceHeaders = Readonly<Record<string, string>>;

const MAGIC = Buffer.from('\xfftrace\x01', 'latin1');

export const isHeaders = (value: unknown): value is TraceHeaders =>
  typeof value === 'object' && value !== null && Object.values(value).every((each) => typeof each === 'string');

/** Every read of text asks, so the first byte decides where it can. A program in JavaScript may pass no data. */
export const isEnvelope = (data: Uint8Array): boolean =>
  data?.[0] === MAGIC[0] && MAGIC.equals(data.subarray(0, MAGIC.length));

/** Without headers, a payload gets an envelope only if it looks like one. */
export function wrap(payload: Uint8Array, trace: TraceHeaders): Uint8Array {
  if (Object.keys(trace).length === 0 && !isEnvelope(payload)) return payload;
  return Buffer.concat([MAGIC, Buffer.from(`${JSON.stringify(trace)}\n`), payload]);
}

/** Data without an envelope is its own payload. Throws if the headers are damaged. */
export function unwrap(data: Uint8Array): { readonly payload: Uint8Array; readonly trace?: TraceHeaders } {
  if (!isEnvelope(data)) return { payload: data };
  const end = data.indexOf(0x0a, MAGIC.length);
  const trace: unknown = end < 0 ? undefined : JSON.parse(Buffer.from(data.subarray(MAGIC.length, end)).toString());
  if (!isHeaders(trace)) throw new RangeError('the trace headers before the value are damaged');
  return { payload: data.subarray(end + 1), trace };
}

export const traceOf = (data: Uint8Array): TraceHeaders | undefined => unwrap(data).trace;
