/**
 * A service that others find by its name: gateway.ts does. Start as many as there is work for, in any order, and stop
 * them as you like.
 *
 *     npx tsx node_modules/curator-ts/examples/price-service.ts
 *
 * CONNECT names servers in place of the folder ./data; NAME is what this instance calls itself; HOST and PORT are where
 * others reach it (127.0.0.1, any free port).
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { connect, makeServiceInstance, ServiceDiscovery, UriSpec } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

const stopped = new Promise((resolve) => {
  for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, resolve);
});

const address = process.env.HOST ?? '127.0.0.1';
const http = createServer((_request, response) => response.end('100')).listen(Number(process.env.PORT ?? 0), address);
await once(http, 'listening');

await using client = await connect(process.env.CONNECT ?? embedded('./data'));
await using discovery = new ServiceDiscovery(client, '/shop/services').start();
const instance = makeServiceInstance({
  name: 'prices',
  id: process.env.NAME ?? randomUUID(),
  address,
  port: (http.address() as AddressInfo).port,
  uriSpec: new UriSpec('http://{address}:{port}'),
});
await discovery.registerService(instance);
console.log(`is found at ${address}:${instance.port}`);

await stopped;
// Unregister first, then finish the open requests.
await discovery.unregisterService(instance);
http.close();
await once(http, 'close');
