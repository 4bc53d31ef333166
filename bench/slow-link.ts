/**
 * A proxy that delays all traffic: `node slow-link.js PORT MS`. It prints the port that it listens on. Behind it,
 * timings depend on the number of round trips rather than on the machine's load.
 */
import { connect, createServer, type Socket } from 'node:net';

const [port = 0, delayMs = 0] = process.argv.slice(2).map(Number);

function pass(from: Socket, to: Socket): void {
  from.setNoDelay(true);
  from.on('data', (bytes) => setTimeout(() => to.write(bytes), delayMs));
  from.on('close', () => setTimeout(() => to.destroy(), delayMs));
  // An error closes this socket, which closes the other one.
  from.on('error', () => undefined);
}

const link = createServer((client) => {
  const server = connect(port, '127.0.0.1');
  pass(client, server);
  pass(server, client);
});
link.listen(0, '127.0.0.1', () => {
  const address = link.address();
  if (address !== null && typeof address === 'object') console.log(address.port);
});
