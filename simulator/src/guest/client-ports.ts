/** The ports that `connect` gets inside a guest. They report each request, so that a fault can be aimed at it. */
import type { Connection, ConnectionHandler, HostAddress, Ports } from 'zookeeper-client-ts';
import { isFolder } from 'zookeeper-client-ts/internal';
import { isOpCode, opCodeName } from 'zookeeper-protocol-ts';
import type { Guest } from './guest.ts';

export interface ClientObserver {
  onSessionTimeout(guest: Guest, ms: number): void;
  /** A request of the program: no ping, and no part of a handshake. */
  onRequest(guest: Guest, operation: string, frame: Buffer): void;
}

/** Offsets in a frame, behind its length. */
const XID_AT = 4;
const TYPE_AT = 8;
const SESSION_TIMEOUT_AT = 16;

/** The world's first server stands in for the host of every folder. */
const FOLDER_HOST: HostAddress = { host: 'zk1', port: 2181 };

export function clientPortsOf(guest: Guest, observer: ClientObserver): Ports {
  const { clock, random } = guest.process;
  return {
    clock: {
      now: () => clock.now(),
      wallTime: () => clock.wallTime(),
      after: (ms, run) => guest.after(ms, run),
      soon: (run) => {
        guest.checkTurn();
        const handle = {};
        guest.handles.add(handle);
        clock.soon(() => {
          guest.handles.delete(handle);
          run();
        });
      },
    },
    transport: { connect: (address, handler) => connect(guest, observer, address, handler) },
    random: () => random.next(),
    processName: `${guest.name}:${guest.properties.pid}`,
  };
}

function connect(guest: Guest, observer: ClientObserver, address: HostAddress, handler: ConnectionHandler): Connection {
  if (guest.isDead) return { write: () => undefined, close: () => undefined };
  const connection = guest.process.network.connect(isFolder(address) ? FOLDER_HOST : address, {
    onOpen: () => handler.onOpen(),
    onBytes: (bytes) => handler.onBytes(bytes),
    onClose: (error) => {
      guest.handles.delete(connection);
      handler.onClose(error);
    },
  });
  guest.handles.add(connection);
  let isHandshake = true;
  return {
    ...connection,
    // The client writes whole frames.
    write: (bytes) => {
      guest.checkTurn();
      connection.write(bytes);
      const frames = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
      for (let at = 0; at < frames.length && !guest.isDead; at += 4 + frames.readInt32BE(at)) {
        const frame = frames.subarray(at, at + 4 + frames.readInt32BE(at));
        const type = frame.readInt32BE(TYPE_AT);
        if (isHandshake) observer.onSessionTimeout(guest, frame.readInt32BE(SESSION_TIMEOUT_AT));
        else if (frame.readInt32BE(XID_AT) > 0 && isOpCode(type)) observer.onRequest(guest, opCodeName(type), frame);
        isHandshake = false;
      }
    },
    close: () => {
      guest.handles.delete(connection);
      connection.close();
    },
  };
}
