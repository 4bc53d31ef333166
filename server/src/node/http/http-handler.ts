import type { IncomingMessage, ServerResponse } from 'node:http';

/** Adds pages to the AdminServer's port. */
export interface HttpHandler {
  /** Such as `/console`. The handler gets all requests for this path and the paths below it, with any method. */
  readonly path: string;
  /** If this throws or rejects, the server logs the error and answers 500. */
  handle(request: IncomingMessage, response: ServerResponse, visitor: HttpVisitor): unknown;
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
