import type { IncomingMessage, ServerResponse } from 'node:http';
import { failureText } from '../admin/failure-text.ts';
import type { ServerView } from '../admin/server-view.ts';
import { RateLimitedLog } from '../connection/rate-limited-log.ts';
import type { RunLog } from '../ports.ts';
import { Containment, uncontained } from './http/containment.ts';
import { endAsFailed } from './http/failed-request.ts';
import type { HttpHandler, HttpVisitor, RelayedConnection, RelayHandler } from './http/http-handler.ts';
import { type ClientPort, relay } from './http/relay.ts';
import { remoteOf, type TcpNetwork, withoutMapping } from './tcp.ts';
import { monotonicMs } from './time/real-timers.ts';

interface HandlersServer {
  readonly connectString: string;
  readonly network: TcpNetwork;
  readonly runLog: RunLog;
  view(): ServerView;
}

/** Leaves out the handlers that would take the URL of the commands. */
export const servedHandlers = (handlers: readonly HttpHandler[], commandUrl: string): HttpHandler[] =>
  handlers.filter(({ path }) => !`${commandUrl}/`.startsWith(`${path}/`));

/** Passes requests of the AdminServer's port to the program's handlers. A failing handler never stops the server. */
export class HttpHandlers {
  readonly #handlers: readonly HttpHandler[];
  readonly #server: HandlersServer;
  readonly #failures: RateLimitedLog;

  constructor(handlers: readonly HttpHandler[], server: HandlersServer) {
    this.#handlers = servedHandlers(handlers, server.view().config.admin?.commandUrl ?? '');
    this.#server = server;
    this.#failures = new RateLimitedLog(server.runLog);
  }

  get paths(): string[] {
    return this.#handlers.map(({ path }) => path);
  }

  /** @returns whether a handler has taken the request */
  readonly take = (request: IncomingMessage, response: ServerResponse): boolean => {
    const handler = this.#handlers.find(({ path }) => `${request.url?.split('?')[0]}/`.startsWith(`${path}/`));
    if (handler !== undefined) this.#run(handler, request, response);
    return handler !== undefined;
  };

  async close(): Promise<void> {
    for (const handler of this.#handlers)
      await new Containment((thrown) => this.#report(handler, thrown)).run(() => handler.close?.());
  }

  #run(handler: HttpHandler, request: IncomingMessage, response: ServerResponse): void {
    const remote = remoteOf(request.socket);
    if (remote === undefined) return void response.destroy();
    const ends = { remote, localHost: withoutMapping(request.socket.localAddress ?? '') };
    const containment = new Containment((thrown) => {
      this.#report(handler, thrown);
      endAsFailed(response, 'the handler');
    });
    for (const emitter of [request, response, request.socket]) containment.add(emitter);
    const visitor: HttpVisitor = {
      connectString: this.#server.connectString,
      connect: (client) => this.#connect(ends, client, containment),
    };
    void containment.run(() => handler.handle(request, response, visitor));
  }

  /** The handler's side of the connection runs in its containment, and the server's side outside. */
  #connect(ends: Parameters<typeof relay>[1], client: RelayHandler, containment: Containment): RelayedConnection {
    const contained: RelayHandler = {
      onOpen: () => void containment.run(() => client.onOpen()),
      onBytes: (bytes) => void containment.run(() => client.onBytes(bytes)),
      onClose: (error) => void containment.run(() => client.onClose(error)),
    };
    const connection = uncontained(() => relay(this.#clientPorts(), ends, contained));
    return {
      write: (bytes) => uncontained(() => connection.write(bytes)),
      close: () => uncontained(() => connection.close()),
    };
  }

  #clientPorts(): ClientPort[] {
    const { clientPort, secureClientPort, config } = this.#server.view();
    return [clientPort, secureClientPort].flatMap((port) => {
      const listener = this.#server.network.listenerOn(port);
      if (listener === undefined) return [];
      const isUnified = port !== secureClientPort && config.clientPortUnification;
      return [{ ...listener, needsTls: listener.handler.tls !== undefined && !isUnified }];
    });
  }

  #report({ path }: HttpHandler, thrown: unknown): void {
    this.#failures.refused(path, `the HTTP handler for ${path} failed: ${failureText(thrown)}`, monotonicMs());
  }
}
