/** All observers that we ship, with the real libraries. */
import { context, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { MeterProvider } from '@opentelemetry/sdk-metrics';
import { TracerProvider } from '@opentelemetry/sdk-trace';
import { Registry } from 'prom-client';
import { collectMetrics, collectSpans } from 'zookeeper-recipes-ts/opentelemetry';
import { collectMetrics as collectForPrometheus } from 'zookeeper-recipes-ts/prom-client';

/** They observe the whole process until the result is disposed. */
export function observeAll() {
  const nothing = async () => undefined;
  const counter = { onStart: nothing, onEnd: () => void observers.spans++, forceFlush: nothing, shutdown: nothing };
  const tracerProvider = new TracerProvider({ spanProcessors: [counter] });
  trace.setGlobalTracerProvider(tracerProvider);
  // Without a context manager, no span is lent.
  context.setGlobalContextManager(new AsyncLocalStorageContextManager());
  const meterProvider = new MeterProvider();
  const stops = [collectSpans(), collectMetrics({ meterProvider }), collectForPrometheus({ registry: new Registry() })];
  const observers = {
    /** How many have ended. */
    spans: 0,
    async [Symbol.asyncDispose]() {
      for (const stop of stops) stop();
      context.disable();
      trace.disable();
      await Promise.all([tracerProvider.shutdown(), meterProvider.shutdown()]);
    },
  };
  return observers;
}
