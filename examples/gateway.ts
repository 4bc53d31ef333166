/**
 * A shop's gateway: each request is an order. Start it in as many processes as you like, beside some of
 * price-service.ts. Together they
 *
 * - find the services, and avoid those that don't answer
 * - apply new settings and feature flags at once
 * - make no more calls at the same time than the services can take
 * - give each order a number of its own
 * - write a report each midnight (UTC), once.
 *
 *     PORT=8080 npx tsx node_modules/curator-ts/examples/gateway.ts
 *     curl localhost:8080                                                → {"number":"0","price":100,"currency":"EUR"}
 *     npx zkcli -server file:./data create /shop/flags/discount       and it is 90
 *
 * CONNECT names servers in place of the folder ./data; HOST and PORT are where it listens (127.0.0.1, any free port);
 * PERIOD_MS is the time between two reports (a day).
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  buildUri,
  CachedAtomicLong,
  connect,
  DistributedAtomicLong,
  hasCode,
  InterProcessSemaphoreV2,
  json,
  type Ownership,
  oncePerPeriod,
  PathChildrenCache,
  ServiceDiscovery,
  SharedCount,
  SharedValue,
} from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

const stopped = new Promise((resolve) => {
  for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, resolve);
});

/** How long an order may wait. After that, the gateway asks its client to retry. */
const timeoutMs = 5_000;
await using client = await connect(process.env.CONNECT ?? embedded('./data'), {
  operationTimeoutMs: timeoutMs,
});
client.on('state', (state) => console.log(state));

// Local copies of services, flags and settings. They keep their last values during an outage.
await using discovery = new ServiceDiscovery(client, '/shop/services').start();
await using prices = await discovery.serviceProvider('prices').start();
await using flags = await new PathChildrenCache(client, '/shop/flags').start();
const seed = { currency: 'EUR' };
await using settings = await new SharedValue(client, '/shop/settings', seed, { serializer: json() }).start();

// State that all gateways share.
await using callsMax = await new SharedCount(client, '/shop/calls-max', 4).start();
const calls = new InterProcessSemaphoreV2(client, '/shop/calls', callsMax);
const numbers = new DistributedAtomicLong(client, '/shop/numbers');
// One write reserves a hundred numbers. Numbers that are unused when the process ends stay unused.
const ownNumbers = new CachedAtomicLong(numbers, 100);

async function askPrice({ signal }: Ownership): Promise<number> {
  for (;;) {
    const service = await prices.waitForInstance({ signal, timeoutMs });
    signal.throwIfAborted();
    // The call ends with the lease, or after two seconds.
    const call = AbortSignal.any([signal, AbortSignal.timeout(2_000)]);
    try {
      const response = await fetch(buildUri(service), { signal: call });
      if (response.ok) return Number(await response.text());
    } catch {
      // If the lease is lost, stop before another gateway starts a call in its place.
      signal.throwIfAborted();
    }
    // After two errors the provider avoids the instance for a while.
    prices.noteError(service);
  }
}

async function takeOrder() {
  const price = await calls.using(askPrice, { timeoutMs });
  const hasDiscount = flags.getCurrentData('/shop/flags/discount') !== undefined;
  const { preValue } = await ownNumbers.next();
  return { number: String(preValue), price: hasDiscount ? price * 0.9 : price, currency: settings.getValue().currency };
}

await client.createContainers('/shop/reports');
const periodMs = Number(process.env.PERIOD_MS ?? 86_400_000);
const stopReports = oncePerPeriod(client, '/shop/reporters', periodMs, async (leadership, midnight) => {
  const { postValue } = await numbers.get();
  const report = leadership.op.create(`/shop/reports/${midnight.toISOString()}`, {
    data: `orders of the days before have numbers below ${postValue}`,
  });
  try {
    await leadership.transaction([report]);
  } catch (error) {
    // Another process wrote the report, and crashed before it recorded the period as done.
    if (!hasCode(error, 'NODE_EXISTS')) throw error;
  }
});

const http = createServer((_request, response) => {
  takeOrder().then(
    (order) => response.end(JSON.stringify(order)),
    (error) => response.writeHead(503, { 'retry-after': '1' }).end(String(error)),
  );
});
http.listen(Number(process.env.PORT ?? 0), process.env.HOST ?? '127.0.0.1');
await once(http, 'listening');
console.log(`listens on port ${(http.address() as AddressInfo).port}`);

await stopped;
// Answer open requests and finish a running report before the client closes.
http.close();
await Promise.all([once(http, 'close'), stopReports()]);
