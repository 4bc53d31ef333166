/**
 * Traces through a queue: a serializer that carries the producer's trace headers, and a span for each message.
 *
 *     payload = FF "trace" 01  headers: JSON  0A  what the inner serializer wrote
 *
 * No UTF-8 text starts with FF, and `JSON.stringify` writes no line break.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind, onAbort } from 'zookeeper-client-ts/internal';
import type { QueueItemMessage, Span } from '../../diagnostics.ts';
import { type Serializer, toSerializer } from '../../serializer.ts';
import type { QueueMessage, TraceHeaders } from './message.ts';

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

/** Starts the span of a message, if anybody subscribes. */
export type StartSpan = (message: QueueMessage<unknown>) => Span<QueueItemMessage> | undefined;

type Messages<T> = Required<Pick<AsyncIterator<QueueMessage<T>, undefined>, 'next' | 'return'>>;

/**
 * Gives each message of a loop a span, until it is settled or its lock ends. A message without a lock need not be
 * settled: its span ends with the loop's next step at the latest.
 */
export function withSpans<T>(messages: Messages<T>, startSpan: StartSpan): Messages<T> {
  const unlocked: Span<QueueItemMessage>[] = [];
  const endUnlocked = () => {
    for (const span of unlocked.splice(0)) span.end();
  };
  return {
    async next() {
      endUnlocked();
      const result = await messages.next();
      const span = result.done ? undefined : startSpan(result.value);
      if (result.done || span === undefined) return result;
      const { held, ack, requeue, reject } = result.value;
      if (held === undefined) unlocked.push(span);
      else if (held.signal.aborted) span.end();
      else onAbort(held.signal, () => span.end());
      const ending = (settle: () => Promise<void>, failure?: string) => () => {
        span.end(failure === undefined ? {} : { error: new Error(`the message was ${failure}`) });
        return settle();
      };
      const settlers = { ack: ending(ack), requeue: ending(requeue, 'requeued'), reject: ending(reject, 'rejected') };
      return { done: false, value: { ...result.value, ...settlers } };
    },
    return() {
      endUnlocked();
      return messages.return();
    },
  };
}
