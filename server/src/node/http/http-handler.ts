import type { IncomingMessage, ServerResponse } from 'node:http';

/** Adds pages to the AdminServer's port. */
export interface HttpHandler {
  /** Such as `/console`. The handler gets all requests for this path and the paths below it, with any method. */
  readonly path: string;
  /**
   * If this throws or rejects, the server logs the error, answers 500 and goes on. The same holds for the timers,
   * listeners and promises that it starts. The program's `uncaughtException` listeners may see those errors too.
   * Node gives no way to trace the error of a `queueMicrotask` callback, so that one ends the process.
   */
  handle(request: IncomingMessage, response: ServerResponse, visitor: HttpVisitor): unknown;
  /** Returns a line for `zkserver` to print when it has started. `url` is the handler's address, with a final slash. */
  greeting?(url: string): string;
  /** Called when the server closes, while it still serves clients. */
  close?(): unknown;
}

/** The sender of an HTTP request, as a client of this server. */
export interface HttpVisitor {
  /** The server's address for clients on its own machine. */
  readonly connectString: string;
  /**
   * Opens a client connection inside the process. The server sees the visitor's address and no certificate, so `ip`
   * ACLs, `maxClientCnxns` and `ssl.clientAuth` apply as if the visitor had connected.
   */
  connect(handler: RelayHandler): RelayedConnection;
}

/** None of these is called before `connect` has returned, or after `close`. */
export interface RelayHandler {
  onOpen(): void;
  onBytes(bytes: Uint8Array): void;
  onClose(error: Error | undefined): void;
}

/** The client's end of a connection inside the process. */
export interface RelayedConnection {
  write(bytes: Uint8Array): void;
  close(): void;
}
