import type { IncomingMessage, ServerResponse } from 'node:http';
import { toError } from 'zookeeper-protocol-ts';
import type { ServerView } from '../admin/server-view.ts';
import type { RunLog } from '../ports.ts';
import type { HttpHandler } from './http/http-handler.ts';
import { type ClientPort, relay } from './http/relay.ts';
import { remoteOf, type TcpNetwork, withoutMapping } from './tcp.ts';

interface HandlersServer {
  readonly connectString: string;
  readonly network: TcpNetwork;
  readonly runLog: RunLog;
  view(): ServerView;
}

/** Passes requests of the AdminServer's port to the program's handlers. A failing handler never stops the server. */
export class HttpHandlers {
  readonly #handlers: readonly HttpHandler[];
  readonly #server: HandlersServer;

  constructor(handlers: readonly HttpHandler[], server: HandlersServer) {
    // The commands keep their URL.
    const commandUrl = server.view().config.admin?.commandUrl ?? '';
    this.#handlers = handlers.filter(({ path }) => !`${commandUrl}/`.startsWith(`${path}/`));
    this.#server = server;
  }

  get paths(): string[] {
    return this.#handlers.map(({ path }) => path);
  }

  /** @returns whether a handler has taken the request */
  readonly take = (request: IncomingMessage, response: ServerResponse): boolean => {
    const handler = this.#handlers.find(({ path }) => `${request.url?.split('?')[0]}/`.startsWith(`${path}/`));
    if (handler !== undefined) void this.#run(handler, request, response);
    return handler !== undefined;
  };

  async close(): Promise<void> {
    for (const handler of this.#handlers) {
      try {
        await handler.close?.();
      } catch (error) {
        this.#report(handler, error);
      }
    }
  }

  async #run(handler: HttpHandler, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const remote = remoteOf(request.socket);
    if (remote === undefined) return void response.destroy();
    const localHost = withoutMapping(request.socket.localAddress ?? '');
    try {
      await handler.handle(request, response, {
        connectString: this.#server.connectString,
        connect: (client) => relay(this.#clientPorts(), { remote, localHost }, client),
      });
    } catch (error) {
      this.#report(handler, error);
      if (response.headersSent) response.destroy();
      else response.writeHead(500, { 'Content-Type': 'text/plain' }).end("the handler failed: see the server's log\n");
    }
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

  #report({ path }: HttpHandler, error: unknown): void {
    this.#server.runLog.warn(`the HTTP handler for ${path} failed: ${toError(error).message}`);
  }
}
