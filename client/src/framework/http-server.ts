/**
 * Closes an HTTP server of Node in a shutdown. Its own `close` returns no promise, and also waits for connections that
 * have no request: one that is kept alive, one that a browser has opened in advance, and a WebSocket.
 */

interface Closing {
  once(event: 'close', listener: () => void): unknown;
}

interface Request {
  readonly socket: Closing;
  readonly httpVersionMajor: number;
}

interface Response extends Closing {
  readonly headersSent: boolean;
  readonly writableFinished: boolean;
  setHeader(name: string, value: string): unknown;
}

type OnRequest = (request: Request, response: Response) => void;

interface HttpServer {
  close(): unknown;
  prependListener(event: 'request', listener: OnRequest): unknown;
  off(event: 'request', listener: OnRequest): unknown;
}

/** A listener would change how an HTTP/2 server works that has none. */
export function isHttpServer(value: unknown): value is HttpServer {
  const server = Object(value);
  if (typeof server.getConnections !== 'function') return false;
  return 'maxRequestsPerSocket' in server || server.listenerCount('request') > 0;
}

/** Follows the server's requests from now on. `close` resolves when all are answered. */
export function followRequests(server: HttpServer): { close(): Promise<void>; forget(): void } {
  /** Each connection answers in order, so its last response is enough. */
  const lastResponses = new Map<Closing, { readonly response: Response; readonly mayKeepAlive: boolean }>();
  let onChange: (() => void) | undefined;
  const onRequest: OnRequest = ({ socket, httpVersionMajor }, response) => {
    if (!lastResponses.has(socket))
      socket.once('close', () => {
        lastResponses.delete(socket);
        onChange?.();
      });
    lastResponses.set(socket, { response, mayKeepAlive: httpVersionMajor === 1 });
    if (onChange !== undefined) letEnd(socket);
  };
  /** Its client then sends no further request on this connection. */
  const letEnd = (socket: Closing): void => {
    const last = lastResponses.get(socket);
    if (last?.mayKeepAlive && !last.response.headersSent) last.response.setHeader('connection', 'close');
    last?.response.once('close', () => onChange?.());
  };
  server.prependListener('request', onRequest);
  return {
    close: () =>
      new Promise((resolve) => {
        onChange = () => {
          for (const { response } of lastResponses.values()) if (!response.writableFinished) return;
          resolve();
        };
        for (const socket of lastResponses.keys()) letEnd(socket);
        server.close();
        onChange();
      }),
    forget: () => void server.off('request', onRequest),
  };
}
