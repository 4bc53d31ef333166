import { connect, createServer, type Socket } from 'node:net';
import type { Millis } from '../../ports.ts';
import { SystemClock } from '../time/system-clock.ts';

/**
 * A Unix socket or Windows named pipe that shows other processes that this one is alive. The system accepts connections
 * for a frozen process, and refuses them after any kind of exit.
 */
export interface LocalListener {
  /** Resolves when nobody can connect any more. */
  close(): Promise<void>;
}

/** Each waiting process holds one connection, so a few are enough. */
const CONNECTIONS_MAX = 100;

/**
 * Listens, and sends everybody who connects the same greeting. Keeps no process alive.
 * @throws Error with a system code when the address can't be bound
 */
export async function listenLocally(address: string, greeting: string): Promise<LocalListener> {
  const connections = new Set<Socket>();
  const server = createServer((connection) => {
    connections.add(connection);
    connection.on('close', () => connections.delete(connection));
    connection.on('error', () => undefined); // A disconnected peer needs no greeting.
    connection.unref();
    connection.resume();
    connection.write(greeting);
  });
  server.maxConnections = CONNECTIONS_MAX;
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    // Let all users connect. An abstract socket has no permissions, and Node refuses to set them.
    const isForAll = !address.startsWith('\0');
    // Exclusive: not shared with other workers of a cluster.
    server.listen({ path: address, exclusive: true, readableAll: isForAll, writableAll: isForAll }, resolve);
  });
  server.on('error', () => undefined); // A connection could not be accepted: the address is held all the same.
  server.unref();
  return {
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        for (const connection of connections) connection.destroy();
      }),
  };
}

/** @returns undefined if nobody listens there */
export function connectLocally(address: string): Promise<LocalPeer | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ path: address });
    const onError = ({ code }: NodeJS.ErrnoException): void => {
      // Any other error means that the socket exists: its backlog is full, or this process lacks permission.
      resolve(code === 'ECONNREFUSED' || code === 'ENOENT' ? undefined : new LocalPeer(socket));
    };
    socket.once('error', onError);
    socket.once('connect', () => {
      socket.off('error', onError);
      resolve(new LocalPeer(socket));
    });
  });
}

/** How long a process may take to greet. */
const GREETING_MS: Millis = 500;
/** The retry interval after a failed connection attempt. */
const AGAIN_MS: Millis = 50;

/** A connection to a listening process. */
export class LocalPeer {
  readonly #socket: Socket;
  readonly #isConnected: boolean;
  #isClosed = false;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.#isConnected = !socket.destroyed;
    // The connection must not keep the process alive. A caller that waits has its own timer.
    socket.unref();
    socket.on('error', () => undefined); // 'close' follows.
    socket.on('close', () => {
      this.#isClosed = true;
    });
  }

  /** Returns the peer's greeting, or an empty string on timeout, as with a frozen process. */
  greeting(): Promise<string> {
    if (!this.#isConnected) return Promise.resolve('');
    return withinTime(GREETING_MS, '', (said) => {
      this.#socket.once('data', (bytes) => said(String(bytes)));
      this.#socket.once('close', () => said(''));
    });
  }

  /** Resolves to true as soon as the peer may have ended, or to false after `ms`. */
  hasEndedWithin(ms: Millis): Promise<boolean> {
    if (!this.#isConnected) return withinTime(Math.min(ms, AGAIN_MS), ms > AGAIN_MS, () => undefined);
    return withinTime(ms, false, (ended) => {
      if (this.#isClosed) ended(true);
      else this.#socket.once('close', () => ended(true));
      this.#socket.resume();
    });
  }

  close(): void {
    this.#socket.destroy();
  }
}

/** Resolves to the value that `start` supplies, or to `otherwise` after `ms`. */
function withinTime<T>(ms: Millis, otherwise: T, start: (settle: (value: T) => void) => void): Promise<T> {
  const clock = new SystemClock();
  return new Promise<T>((resolve) => {
    clock.setAlarm(clock.now() + ms, () => resolve(otherwise));
    start((value) => {
      clock.setAlarm(Number.POSITIVE_INFINITY, () => undefined);
      resolve(value);
    });
  });
}
