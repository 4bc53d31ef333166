/**
 * A service with logs (pino), metrics (prom-client) and traces (OpenTelemetry). It takes part in an election, puts each
 * order into a queue, and books the orders under a lock. One trace follows an order from its HTTP request to the lock.
 *
 *     npm install pino prom-client @opentelemetry/api @opentelemetry/context-async-hooks @opentelemetry/core @opentelemetry/sdk-trace
 *     PORT=8080 npx tsx node_modules/curator-ts/examples/monitored-service.ts
 *     curl -X POST localhost:8080/orders/17
 *     curl localhost:8080/metrics
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { hostname } from 'node:os';
import { context, propagation, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { CompositePropagator, W3CBaggagePropagator, W3CTraceContextPropagator } from '@opentelemetry/core';
import { SimpleSpanProcessor, type SpanExporter, TracerProvider } from '@opentelemetry/sdk-trace';
import { connect, DistributedQueue, InterProcessMutex, LeaderLatch, pinoLogger, string } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';
import { collectSpans, tracedSerializer } from 'curator-ts/opentelemetry';
import { collectMetrics } from 'curator-ts/prom-client';
import { pino } from 'pino';
import { register } from 'prom-client';

const log = pino();

/** Writes spans to the log, so that the example needs no collector. In production, use an OTLP exporter. */
const exporter: SpanExporter = {
  export(spans, done) {
    for (const span of spans) {
      const { traceId, spanId } = span.spanContext();
      log.info(
        { span: span.name, traceId, spanId, parentId: span.parentSpanContext?.spanId, ...span.attributes },
        'span',
      );
    }
    done({ code: 0 });
  },
  shutdown: async () => undefined,
};
const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
trace.setGlobalTracerProvider(provider);
context.setGlobalContextManager(new AsyncLocalStorageContextManager());
const propagators = [new W3CTraceContextPropagator(), new W3CBaggagePropagator()];
propagation.setGlobalPropagator(new CompositePropagator({ propagators }));
await using _tracing = { [Symbol.asyncDispose]: () => provider.shutdown() };

collectSpans({ requireParentSpan: true });
collectMetrics({ registry: register });
await using client = await connect(process.env.CONNECT ?? embedded('./data'), {
  logger: pinoLogger(log),
  operationTimeoutMs: 10_000,
});
const stopped = Promise.race([once(process, 'SIGTERM'), once(process, 'SIGINT')]);

await using _latch = new LeaderLatch(client, '/shop/master', { id: `${hostname()}:${process.pid}` }).start();
await using orders = new DistributedQueue(client, '/shop/orders', {
  serializer: tracedSerializer(string),
});
const ledger = new InterProcessMutex(client, '/shop/ledger');
orders.onMessage((order) => ledger.using(() => log.info({ order }, 'booked'), { timeoutMs: 30_000 }));

async function answer({ method, url = '' }: IncomingMessage): Promise<[status: number, body: string]> {
  if (url === '/metrics') return [200, await register.metrics()];
  const order = /^\/orders\/(\w+)$/.exec(url)?.[1];
  if (method !== 'POST' || order === undefined) return [404, 'POST /orders/ID, or GET /metrics\n'];
  await provider
    .getTracer('shop')
    .startActiveSpan('POST /orders', (span) => orders.put(order).finally(() => span.end()));
  return [202, 'accepted\n'];
}

const server = createServer(async (request, response) => {
  const [status, body] = await answer(request).catch((error: unknown) => [503, `${error}\n`] as const);
  response.writeHead(status, { 'content-type': register.contentType }).end(body);
});
await once(server.listen(Number(process.env.PORT ?? 8080), process.env.LISTEN ?? '127.0.0.1'), 'listening');
log.info({ address: server.address() }, 'listening');
await stopped;
await once(server.close(), 'close');
