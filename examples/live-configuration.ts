/**
 * A service whose configuration can be changed while it runs. It follows a znode, and applies each new version at once.
 * It reports bad data, and keeps the last good configuration then and during an outage. Without a good one, or when the
 * znode is deleted, it uses its default.
 *
 *     npm install zod
 *     npx tsx node_modules/curator-ts/examples/live-configuration.ts
 *     npx zkcli -server file:./data create /greeter
 *     npx zkcli -server file:./data create /greeter/config '{"greeting":"good morning"}'
 *
 * CONNECT names servers in place of the folder ./data; PORT is where the service listens (any free port).
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { connect, model } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';
import { values$ } from 'curator-ts/rx';
import { firstValueFrom, share, tap } from 'rxjs';
import { z } from 'zod';

await using client = await connect(process.env.CONNECT ?? embedded('./data'));

const Configuration = model('/greeter/config', z.object({ greeting: z.string() }));
let configuration = { greeting: 'hello' };
client.on('error', (error) => console.error(String(error)));
const applied$ = values$(Configuration.at(client), { default: configuration }).pipe(
  tap((value) => console.log(`applies ${JSON.stringify(value)}`)),
  share(),
);
const subscription = applied$.subscribe((value) => {
  configuration = value;
});
// No request is answered before the stored configuration is known.
await firstValueFrom(applied$);
// That wait lasts as long as an outage. Until here, a signal therefore ends the process at once.
const stopped = new Promise((resolve) => {
  for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, resolve);
});

const service = createServer((_request, response) => response.end(configuration.greeting));
service.listen(Number(process.env.PORT ?? 0), '127.0.0.1');
await once(service, 'listening');
console.log(`listens on port ${(service.address() as AddressInfo).port}`);

await stopped;
// Requests that are under way are answered.
service.close();
await once(service, 'close');
subscription.unsubscribe();
