/** `node relay-process.js TRIP_MS SYNC_MS PORT…` relays each port, and prints those that it listens on. See `relay.ts`. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { FrameReader, requestKindOf } from 'zookeeper-protocol-ts';

const [tripMs = 0, syncMs = 0, ...ports] = process.argv.slice(2).map(Number);

function delayWrites(client: Socket, server: Socket): (bytes: Buffer) => void {
  // A four-letter word looks like the start of a huge frame.
  const frames = new FrameReader({ frameBytesMax: Number.POSITIVE_INFINITY });
  let sent: Promise<unknown> = Promise.resolve();
  return (bytes) => {
    frames.push(bytes);
    let hasWrite = false;
    for (let frame = frames.next(); frame !== undefined; frame = frames.next())
      hasWrite ||= requestKindOf(Buffer.from(frame).readInt32BE(4)) === 'write';
    sent = Promise.all([sent, hasWrite && pause(syncMs)]).then(() => client.destroyed || server.write(bytes));
  };
}

function relay(client: Socket, port: number): void {
  const server = connect({ port, host: '127.0.0.1', noDelay: true });
  client.on('data', syncMs > 0 ? delayWrites(client, server) : (bytes) => server.write(bytes));
  server.on('data', (bytes) => setTimeout(() => client.write(bytes), tripMs));
  // An error closes its socket, which closes the other one.
  client.on('error', () => undefined).on('close', () => server.end());
  server.on('error', () => undefined).on('close', () => setTimeout(() => client.end(), tripMs));
}

async function listenFor(port: number): Promise<number> {
  const listener = createServer({ noDelay: true }, (client) => relay(client, port)).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  return (listener.address() as AddressInfo).port;
}

console.log(JSON.stringify(await Promise.all(ports.map(listenFor))));
