/** A server that seems to listen, for the option `mayListen`. No socket is opened, and no connection comes. */
import type { AddressInfo, Server } from 'node:net';
import type { Guest } from '../guest/guest.ts';
import type { Call } from './wrap.ts';

const ANY_PORT = 49_152;

export function seemToListen(guest: Guest, { self, args }: Call): Server {
  const server = self as Server; // the receiver of `Server.prototype.listen`
  const [first] = args;
  const port = Number(typeof first === 'object' && first !== null ? Reflect.get(first, 'port') : first) || ANY_PORT;
  // `address`, `close`, `listening` and `unref` of Node's servers work on this.
  const handle = {
    getsockname: (address: Partial<AddressInfo>) =>
      void Object.assign(address, { address: '127.0.0.1', family: 'IPv4', port }),
    ref: () => guest.handles.add(handle),
    unref: () => guest.handles.delete(handle),
    close: () => guest.handles.delete(handle),
  };
  Reflect.set(server, '_handle', handle);
  handle.ref();
  // An HTTP server would start a real timer, to look after its connections.
  for (const listener of server.listeners('listening')) {
    if (listener.name === 'setupConnectionsTracking') server.off('listening', listener as () => void);
  }
  const callback = args.at(-1);
  if (typeof callback === 'function') server.once('listening', () => callback.call(server));
  guest.after(0, () => server.emit('listening'));
  return server;
}
