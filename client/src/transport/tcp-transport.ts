/** The production ports: TCP through node:net, and the system's monotonic clock. */

import { lookup } from 'node:dns';
import { createConnection, type Socket } from 'node:net';
import { hostname } from 'node:os';
import { performance } from 'node:perf_hooks';
import timers from 'node:timers';
import { isFolder, toFolderPath } from 'zookeeper-protocol-ts/folder/internal';
import { errorsIn, holdProcess, letGo } from 'zookeeper-protocol-ts/internal';
import { type ListenerEntry, ListenerList } from '../collections/listener-list.ts';
import { FolderSocket } from '../folder/folder-socket.ts';
import { describeHost, reachFolder } from '../folder/reach-folder.ts';
import type { Clock, Connection, ConnectionHandler, Ports, Timer, Transport } from '../session/ports.ts';

/** Taken when this file is loaded: a test that fakes timers later must not stop the client that it uses. */
const { setTimeout, clearTimeout, setImmediate } = timers;
const monotonicMs: () => number = performance.now.bind(performance);
const globalSetTimeout = globalThis.setTimeout;

/** The longest that `setTimeout` can wait. */
const TIMEOUT_MS_MAX = 0x7fff_ffff;

/** If `Date` is a fake already, there is no wall clock to trust, and a sleep goes unnoticed. */
const machineTime: () => number = String(Date.now).includes('[native code]') ? Date.now : monotonicMs;

/**
 * `performance.now()` advances while the process is stopped. On Linux it does not while the whole machine is suspended:
 * only `machineTime` shows that.
 */
export const systemClock: Clock = {
  now: monotonicMs,
  wallTime: () => Date.now(),
  machineTime,
  after: (ms, run) => new SystemTimer(ms, run),
  limit: (ms, run) => (globalThis.setTimeout === globalSetTimeout ? new SystemTimer(ms, run) : startFakeTimer(ms, run)),
  // setImmediate runs after all promises that are settled by then; nextTick and microtasks would not.
  soon: (run) => void setImmediate(run),
};

/** The pending timers hold the process as one handle. Each call may have a timer, and a handle costs more than that. */
const pendingTimers = {
  timeouts: new ListenerList<NodeJS.Timeout>(),
  holdsProcess: true,
  ref(): void {
    this.holdsProcess = true;
    for (const timeout of this.timeouts) timeout.ref();
  },
  unref(): void {
    this.holdsProcess = false;
    for (const timeout of this.timeouts) timeout.unref();
  },
};

class SystemTimer implements Timer {
  readonly #due: number;
  readonly #run: () => void;
  #entry: ListenerEntry<NodeJS.Timeout>;

  constructor(ms: number, run: () => void) {
    this.#due = monotonicMs() + ms;
    this.#run = run;
    this.#entry = this.#wait(ms);
  }

  cancel(): void {
    clearTimeout(this.#entry.listener);
    if (this.#entry.remove() && pendingTimers.timeouts.isEmpty) letGo(pendingTimers);
  }

  #wait(ms: number): ListenerEntry<NodeJS.Timeout> {
    if (pendingTimers.timeouts.isEmpty) {
      pendingTimers.ref();
      holdProcess(pendingTimers);
    }
    const timeout = setTimeout(() => this.#onTimeout(), Math.min(Math.max(0, Math.ceil(ms)), TIMEOUT_MS_MAX));
    if (!pendingTimers.holdsProcess) timeout.unref();
    return pendingTimers.timeouts.add(timeout);
  }

  #onTimeout(): void {
    this.cancel();
    // setTimeout counts in milliseconds of its own, and may be a fraction early.
    const leftMs = this.#due - monotonicMs();
    if (leftMs > 0) this.#entry = this.#wait(leftMs);
    else this.#run();
  }
}

/** Starts a timer on a test's fake timers, whose time is independent of the monotonic clock. */
function startFakeTimer(ms: number, run: () => void): Timer {
  const fake = globalThis;
  const { clearTimeout } = fake;
  let timeout: NodeJS.Timeout;
  const wait = (leftMs: number): void => {
    const delayMs = Math.min(leftMs, TIMEOUT_MS_MAX);
    timeout = fake.setTimeout(() => (delayMs < leftMs ? wait(leftMs - delayMs) : run()), delayMs);
  };
  wait(ms);
  return { cancel: () => clearTimeout(timeout) };
}

/** Plain TCP, or the socket of a folder. A name that can't be resolved is reported like a host that can't be reached. */
export const tcpTransport: Transport = {
  resolve: lookUp,
  connect: ({ host, port }, handler) =>
    isFolder({ host, port })
      ? new FolderConnection(toFolderPath(host), handler)
      : new SocketConnection(createConnection({ host, port, noDelay: true }), 'connect', handler),
};

/**
 * Host → the callbacks waiting for its addresses. Each host has one lookup at a time, because hanging lookups would
 * fill Node's thread pool and block file I/O.
 */
const lookUps = new Map<string, ((result: Error | readonly string[]) => void)[]>();

function lookUp(host: string, done: (result: Error | readonly string[]) => void): void {
  const waiting = lookUps.get(host);
  if (waiting !== undefined) return void waiting.push(done);
  lookUps.set(host, [done]);
  lookup(host, { all: true }, (error, found) => {
    const result = error ?? found.map(({ address }) => address);
    const called = lookUps.get(host) ?? [];
    lookUps.delete(host);
    for (const each of called) each(result);
  });
}

/** How long a closed connection may take to send what was written. */
const LINGER_MS = 10_000;

export class SocketConnection implements Connection {
  readonly #socket: Socket;
  #isOpen = false;
  #closed = false;

  constructor(socket: Socket, openEvent: 'connect' | 'secureConnect', handler: ConnectionHandler) {
    let failure: Error | undefined;
    this.#socket = holdProcess(socket);
    this.#socket
      .once(openEvent, () => {
        this.#isOpen = true;
        if (!this.#closed) handler.onOpen();
      })
      .on('data', (bytes: Buffer) => this.#closed || handler.onBytes(bytes))
      .on('error', (error) => {
        failure ??= withMessage(error);
      })
      // Always the last event, also after an error.
      .on('close', () => {
        letGo(this.#socket);
        if (!this.#closed) handler.onClose(failure);
      });
  }

  get socket(): Socket {
    return this.#socket;
  }

  /** The socket buffers unsent bytes. They never exceed the requests that await a reply. */
  write(bytes: Uint8Array): void {
    if (!this.#closed) this.#socket.write(bytes);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    if (!this.#isOpen) {
      this.#socket.destroy();
    } else {
      this.#socket.destroySoon();
      // A peer that has stopped reading must not keep the unsent bytes in memory, or the process alive.
      if (this.#socket.writableLength > 0) setTimeout(() => this.#socket.destroy(), LINGER_MS).unref();
      letGo(this.#socket);
      this.#socket.unref();
    }
  }
}

/** It opens when the folder has a host. */
class FolderConnection extends SocketConnection {
  readonly #folder: string;

  constructor(folder: string, handler: ConnectionHandler) {
    super(new FolderSocket(), 'connect', handler);
    this.#folder = folder;
    void reachFolder(folder, this.socket);
  }

  get waitsFor(): string {
    return describeHost(this.#folder);
  }
}

/** Where a name has several addresses, and all failed, node reports an error without a message of its own. */
function withMessage(error: Error): Error {
  const messages = errorsIn(error).map(({ message }) => message);
  return error.message !== '' || messages.length === 0 ? error : new Error(messages.join('; '), { cause: error });
}

/** Set by `curator-ts/testing/simulate` inside its processes, for every copy of this package. */
export const simulatedPorts = (): Ports | undefined => Reflect.get(process, Symbol.for('curator-ts.ports'));

/** The default ports of a client. */
export const systemPorts = (): Ports =>
  simulatedPorts() ?? { clock: systemClock, transport: tcpTransport, random: Math.random, processName: processName() };

function processName(): string {
  try {
    return `${hostname()}:${process.pid}`;
  } catch {
    // Deno refuses the host name without `--allow-sys`. The client works without it.
    return `unknown:${process.pid}`;
  }
}
