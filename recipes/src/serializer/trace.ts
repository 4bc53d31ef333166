/**
 * Traces through a queue: a serializer that carries the producer's trace headers.
 *
 *     payload = FF "trace" 01  headers: JSON  0A  what the inner serializer wrote
 *
 * No UTF-8 text starts with FF, and `JSON.stringify` writes no line break.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';
import { type Serializer, toSerializer } from './serializer.ts';

/** Trace headers, such as `traceparent`. */
export type TraceHeaders = Readonly<Record<string, string>>;

const MAGIC = Buffer.from('\xfftrace\x01', 'latin1');

/** A serializer whose data may hold trace headers. */
export interface TracingSerializer<T> extends Serializer<T> {
  traceOf(data: Uint8Array): TraceHeaders | undefined;
}

/**
 * Stores the producer's trace headers with each value; consumers get them as `message.trace`. It also reads values
 * that `inner` alone has written. Consumers without it can't read values with headers, so give it to them first.
 * @param headers called synchronously by `put`. If it returns none, the data is exactly that of `inner`.
 */
export function withTrace<T>(inner: Serializer<T>, headers: () => TraceHeaders): TracingSerializer<T> {
  toSerializer(inner, 'inner');
  if (typeof inner?.serialize !== 'function' || typeof inner.deserialize !== 'function')
    throw new InvalidArgumentError('inner', `a serializer is needed, not ${nameOfKind(inner)}`);
  if (typeof headers !== 'function')
    throw new InvalidArgumentError('headers', `a function is needed, not ${nameOfKind(headers)}`);
  return {
    serialize(value) {
      const payload = inner.serialize(value);
      const trace = headers();
      if (!isHeaders(trace))
        throw new InvalidArgumentError('headers', 'must return an object whose values are strings');
      if (Object.keys(trace).length === 0 && !hasMagic(payload)) return payload;
      return Buffer.concat([MAGIC, Buffer.from(`${JSON.stringify(trace)}\n`), payload]);
    },
    deserialize: (data) => inner.deserialize(unwrap(data).payload),
    traceOf: (data) => unwrap(data).trace,
  };
}

const hasMagic = (data: Uint8Array): boolean => MAGIC.equals(data.subarray(0, MAGIC.length));

const isHeaders = (value: unknown): value is TraceHeaders =>
  typeof value === 'object' && value !== null && Object.values(value).every((each) => typeof each === 'string');

function unwrap(data: Uint8Array): { readonly payload: Uint8Array; readonly trace?: TraceHeaders } {
  if (!hasMagic(data)) return { payload: data };
  const end = data.indexOf(0x0a, MAGIC.length);
  const trace: unknown = end < 0 ? undefined : JSON.parse(Buffer.from(data.subarray(MAGIC.length, end)).toString());
  if (!isHeaders(trace)) throw new RangeError('the trace headers before the value are damaged');
  return { payload: data.subarray(end + 1), trace };
}
