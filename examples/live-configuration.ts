/**
 * A service whose configuration can be changed while it runs. It follows a znode, and applies each new version at once.
 * It reports unreadable data. It keeps the last good configuration then, during an outage, and when the znode is
 * deleted.
 *
 *     CONNECT=localhost:2181 node examples/dist/live-configuration.js
 *     npx zkcli -server localhost:2181 create /greeter
 *     npx zkcli -server localhost:2181 create /greeter/config '{"greeting":"good morning"}'
 *
 * CONNECT is a ZooKeeper connect string; PORT is where the service listens (any free port).
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { connect, type Znode } from 'curator-ts';
import { watch } from 'curator-ts/rx';
import { filter } from 'rxjs';

interface Configuration {
  readonly greeting: string;
}

/** Throws if the configuration is invalid. The last good one then stays. */
function readConfiguration(node: Znode): Configuration {
  const value = node.json();
  if (typeof value === 'object' && value !== null && 'greeting' in value && typeof value.greeting === 'string')
    return { greeting: value.greeting };
  throw new TypeError(`${node.path}, version ${node.stat.version}, has no greeting`);
}

await using client = await connect(process.env.CONNECT ?? 'localhost:2181', { sessionTimeoutMs: 4_000 });
const stopped = new Promise((resolve) => {
  for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, resolve);
});

let configuration: Configuration = { greeting: 'hello' };
client.on('error', (error) => console.error(String(error)));
const subscription = watch(client, '/greeter/config')
  .values$(readConfiguration)
  .pipe(filter((value) => value !== undefined))
  .subscribe((value) => {
    configuration = value;
    console.log(`applies ${JSON.stringify(value)}`);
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
