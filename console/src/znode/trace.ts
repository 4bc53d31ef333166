import { bytes, type TraceHeaders, withTrace } from 'zookeeper-recipes-ts';

/** Takes off the envelope of `withTrace`. A damaged one stays on. */
export function unwrapTrace(value: Uint8Array): { payload: Uint8Array; trace?: TraceHeaders | undefined } {
  const traced = withTrace(bytes, () => ({}));
  try {
    return { payload: traced.deserialize(value), trace: traced.traceOf(value) };
  } catch {
    return { payload: value };
  }
}
