/**
 * The client's ports: clock, network and randomness. `tcp-transport.ts` implements the real ones and the simulator
 * virtual ones. Client and recipes run unchanged on both. A port never calls back synchronously.
 */

export interface Timer {
  /** The callback will not run. May be called at any time, also twice. */
  cancel(): void;
}

export interface Clock {
  /** Monotonic time, ms, with an arbitrary origin. It advances while the process is frozen. */
  now(): number;
  /** Wall-clock time, ms since 1970. It may jump, so waits use `now`. */
  wallTime(): number;
  /**
   * Like `wallTime`, but a test's fake `Date` does not move it. When it runs ahead of `now`, the machine has slept, and
   * the session's lease shrinks. Default: `wallTime`.
   */
  machineTime?(): number;
  /**
   * Calls `run` once after `ms`, possibly later, never earlier. The timer keeps the process alive until it is
   * cancelled.
   */
  after(ms: number, run: () => void): Timer;
  /**
   * Like `after`, for a time limit that the program has set. It follows a test's fake timers, while connections and
   * sessions run in real time. Default: `after`.
   */
  limit?(ms: number, run: () => void): Timer;
  /** Calls `run` when the present event, and the promises that it settled, have been dealt with. */
  soon(run: () => void): void;
}

/** Starts a time limit that the program has set. */
export const startLimit = (clock: Clock, ms: number, run: () => void): Timer =>
  clock.limit === undefined ? clock.after(ms, run) : clock.limit(ms, run);

export interface HostAddress {
  /** A host name, looked up for every attempt, or a numeric address. */
  readonly host: string;
  readonly port: number;
}

export interface ConnectionHandler {
  onOpen(): void;
  onBytes(bytes: Uint8Array): void;
  /** Called exactly once, also when it never opened; nothing is called afterwards. Not called after `close()`. */
  onClose(error: Error | undefined): void;
}

/** @internal */
export const INNERMOST: unique symbol = Symbol('innermost');

/** An ordered stream of bytes. */
export interface Connection {
  /** @internal The connection that carries the bytes, if this one passes them on unchanged. */
  readonly [INNERMOST]?: Connection | undefined;
  /** What it waits for before it begins to open, if anything. For messages. */
  readonly waitsFor?: string | undefined;
  /** Takes over the bytes: they must not be changed afterwards. */
  write(bytes: Uint8Array): void;
  /** Stops `onBytes` until `resume`. Without these two, nothing limits the replies and events that wait. */
  pause?(): void;
  resume?(): void;
  /** Sends what was written and ends the stream; no handler is called any more. May be called twice. */
  close(): void;
}

export interface Transport {
  /**
   * Looks up the addresses of a host. They go to `connect` in place of its name; without this method `connect` gets the
   * name. Calls back once, with an error or with numeric addresses, or never.
   */
  resolve?(host: string, done: (result: Error | readonly string[]) => void): void;
  /** @param name the host name that `resolve` turned into this address. TLS checks the certificate against it. */
  connect(address: HostAddress, handler: ConnectionHandler, name?: string): Connection;
}

/** The client's access to the outside world. */
export interface Ports {
  readonly clock: Clock;
  readonly transport: Transport;
  /** 0 ≤ x < 1. */
  readonly random: () => number;
  /** `host:pid`. Locks store it, so that people can find their holder. */
  readonly processName?: string | undefined;
}
