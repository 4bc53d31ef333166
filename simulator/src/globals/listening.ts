/**
 * A server that seems to listen, for the option `mayListen`. No socket is opened, and no connection comes. Each process
 * has a machine of its own, so all may use the same port.
 */
import { type AddressInfo, isIP, type Server } from 'node:net';
import type { Guest } from '../guest/guest.ts';
import type { Call } from './wrap.ts';

const FIRST_FREE_PORT = 49_152;
const LOOPBACK = '127.0.0.1';

/** How many servers of a guest have asked for any port. */
const freePortCounts = new WeakMap<Guest, number>();

export function seemToListen(guest: Guest, { self, args }: Call): Server {
  const server = self as Server; // the receiver of `Server.prototype.listen`
  const [first, second] = args;
  const options: { port?: unknown; host?: unknown } =
    typeof first === 'object' && first !== null ? first : { port: first, host: second };
  const port = Number(options.port) || freePortOf(guest);
  const address = typeof options.host === 'string' && isIP(options.host) !== 0 ? options.host : LOOPBACK;
  // `address`, `close`, `listening` and `unref` of Node's servers work on this.
  const handle = {
    getsockname: (info: Partial<AddressInfo>) =>
      void Object.assign(info, { address, family: `IPv${isIP(address)}`, port }),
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

function freePortOf(guest: Guest): number {
  const count = freePortCounts.get(guest) ?? 0;
  freePortCounts.set(guest, count + 1);
  return FIRST_FREE_PORT + count;
}

/** Whether a process that may listen looks up its own machine, as Fastify does to listen on each address of it. */
export const isOwnLookUp = (guest: Guest, { args: [name] }: Call): boolean =>
  guest.parent?.mayListen === true && (name === 'localhost' || name === guest.name);

/** Does what `dns.lookup` does with a callback, and what `dns.promises.lookup` does without one. */
export function lookUpLoopback(guest: Guest, { args }: Call): unknown {
  const [, options] = args;
  const family: unknown = typeof options === 'number' ? options : Object(options).family;
  const found = family === 6 || family === 'IPv6' ? { address: '::1', family: 6 } : { address: LOOPBACK, family: 4 };
  const wantsAll = Boolean(Object(options).all);
  const callback = args.at(-1);
  if (typeof callback !== 'function') {
    return new Promise((resolve) => guest.after(0, () => resolve(wantsAll ? [found] : found)));
  }
  guest.after(0, () => (wantsAll ? callback(null, [found]) : callback(null, found.address, found.family)));
  return {};
}
