/** Traces through a queue: a serializer that carries the producer's trace headers. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';
import { type Serializer, toSerializer } from './serializer.ts';
import { isHeaders, type TraceHeaders, traceOf, unwrap, wrap } from './trace-envelope.ts';

export type { TraceHeaders };

/** A serializer whose data may hold trace headers. */
export interface TracingSerializer<T> extends Serializer<T> {
  traceOf(data: Uint8Array): TraceHeaders | undefined;
}

/**
 * Stores the producer's trace headers with each value; consumers get them as `message.trace` or `job.trace`. It also reads
 * values that `inner` alone has written.
 *
 * `json` and `string` read its values too. Give it first to consumers with another serializer.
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
      return wrap(payload, trace);
    },
    deserialize: (data) => inner.deserialize(unwrap(data).payload),
    traceOf,
  };
}
