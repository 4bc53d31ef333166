/**
 * Closes an HTTP server of Node in a shutdown. Its own `close` returns no promise, and also waits for connections that
 * have no request: one that is kept alive, one that a browser has opened in advance, and a WebSocket. An event
 * stream is not awaited either. It may last until the client closes, and a browser opens it again by itself.
 */

interface Closing {
  once(event: 'close', listener: () => void): unknown;
}

interface Request {
  readonly socket: Closing;
  readonly httpVersionMajor: number;
  readonly method?: string;
  readonly headers: { readonly accept?: string };
}

interface Response extends Closing {
  readonly req: Request;
  readonly headersSent: boolean;
  readonly writableEnded: boolean;
  readonly writableFinished: boolean;
  /** The headers as they were sent. Nothing else shows those of `writeHead`. */
  readonly _header?: unknown;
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

const EVENT_STREAM = 'text/event-stream';

/** The streamed answer to a POST has an end, and nobody would ask for it again. */
const isEventStream = ({ method, headers }: Request, response: Response): boolean =>
  method === 'GET' && (headers.accept === EVENT_STREAM || String(response._header).includes(EVENT_STREAM));

/** Node's own list, which its `closeIdleConnections` reads. No public call shows the requests that are under way. */
interface Connections {
  all(): readonly { readonly socket?: { readonly _httpMessage?: Response | null } | null }[];
}

function openResponses(server: HttpServer): Response[] {
  const key = Object.getOwnPropertySymbols(server).find(({ description }) => description === 'http.server.connections');
  const connections: Connections | undefined = key && Reflect.get(server, key);
  return connections?.all().flatMap(({ socket }) => socket?._httpMessage ?? []) ?? [];
}

/** Follows the server's requests, also those that have begun. `close` resolves when all are answered. */
export function followRequests(server: HttpServer): { close(): Promise<void>; forget(): void } {
  /** Each connection answers in order, so its last response is enough. */
  const lastResponses = new Map<Closing, { readonly request: Request; readonly response: Response }>();
  let onChange: (() => void) | undefined;
  const onRequest: OnRequest = (request, response) => {
    const { socket } = request;
    if (!lastResponses.has(socket))
      socket.once('close', () => {
        lastResponses.delete(socket);
        onChange?.();
      });
    lastResponses.set(socket, { request, response });
    if (onChange !== undefined) letEnd(socket);
  };
  /** Its client then sends no further request on this connection. */
  const letEnd = (socket: Closing): void => {
    const last = lastResponses.get(socket);
    if (last?.request.httpVersionMajor === 1 && !last.response.headersSent)
      last.response.setHeader('connection', 'close');
    last?.response.once('close', () => onChange?.());
  };
  for (const response of openResponses(server)) onRequest(response.req, response);
  server.prependListener('request', onRequest);
  return {
    close: () =>
      new Promise((resolve) => {
        let isClosed = false;
        onChange = () => {
          if (!isClosed) {
            // Node's close takes such a connection for idle, and cuts the rest of its response off.
            if (lastResponses.values().some(({ response }) => response.writableEnded && !response.writableFinished))
              return;
            isClosed = true;
            server.close();
          }
          for (const { request, response } of lastResponses.values())
            if (!response.writableFinished && !isEventStream(request, response)) return;
          resolve();
        };
        for (const socket of lastResponses.keys()) letEnd(socket);
        onChange();
      }),
    forget: () => void server.off('request', onRequest),
  };
}
