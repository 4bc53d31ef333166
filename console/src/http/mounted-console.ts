/** The console inside an application, behind the application's own login. */

import { randomUUID } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { CuratorFramework } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { type Hello, INSTANCE_HEADER } from '../api.ts';
import type { EnsembleOptions } from '../ensemble/link.ts';
import { Refusal } from '../refusal.ts';
import { refuseOtherOrigins } from './admission.ts';
import { READS, WRITES } from './calls.ts';
import type { Exchange } from './exchange.ts';
import { Login } from './login.ts';

export type Right = 'read' | 'write';

/**
 * The pages have a session of their own, while one is open. On the application's session, a list of a million names
 * would hold up the calls that keep its locks and leaderships.
 */
export class MountedConsole {
  readonly #client: CuratorFramework;
  readonly #roots: readonly string[];
  readonly #instance = randomUUID();
  #login: Login | undefined;

  constructor(client: CuratorFramework, roots: readonly string[]) {
    this.#client = client;
    this.#roots = roots;
  }

  /** Frameworks differ in whether they remove their prefix, so only the end of the address counts. @throws Refusal */
  async handle(exchange: Exchange, right: Right): Promise<void> {
    const { request } = exchange;
    const { origin, host, 'sec-fetch-site': site } = request.headers;
    // A proxy may have changed scheme and host. The browser's word counts, but over plain HTTP it gives none.
    refuseOtherOrigins(
      request,
      site !== undefined || origin === undefined || origin.replace(/^https?:\/\//, '') === host,
    );
    const [, path = '', query = ''] = /^([^?]*)(.*)/.exec(Object(request).originalUrl ?? request.url) ?? [];
    const [name = '', folder] = path.split('/').reverse();
    if (folder === 'api' && (name === 'hello' || READS.has(name) || WRITES.has(name)))
      return this.#call(exchange, name, right);
    if (name === '' || /\.(html|js|css|svg)$/.test(name)) return exchange.sendFile(name || 'index.html');
    if (request.method === 'POST') throw new Refusal(404, 'Nothing is here.');
    exchange.sendToFolder(name, query);
  }

  async #call(exchange: Exchange, name: string, right: Right): Promise<void> {
    exchange.requireJsonPost();
    const login = this.#getLogin();
    if (this.#isForAnother(exchange.request, exchange.response)) {
      exchange.endConnection();
      exchange.response.writeHead(204).end();
    } else if (name === 'hello') {
      exchange.sendJson(this.#hello(login, right));
    } else {
      const readOnly = right === 'write' ? undefined : 'The application lets you read only.';
      const getCaller = () => ({ login: this.#getLogin(), logins: [login], roots: this.#roots });
      exchange.sendJson(await exchange.call(name, readOnly, getCaller));
    }
  }

  /**
   * A page's watches, search and history live in one process. Behind a load balancer, the page repeats a call until
   * that process gets it.
   */
  #isForAnother({ headers }: IncomingMessage, response: ServerResponse): boolean {
    response.setHeader(INSTANCE_HEADER, this.#instance);
    return (headers[INSTANCE_HEADER] || this.#instance) !== this.#instance;
  }

  #hello({ user, ensembles }: Login, right: Right): Hello {
    return {
      isAdmitted: true,
      isMounted: true,
      user,
      needsPassword: false,
      schemes: [],
      allowsWrites: right === 'write',
      roots: this.#roots,
      ensembles: ensembles.map(({ name }) => name),
    };
  }

  /** @throws Refusal */
  #getLogin(): Login {
    const client = this.#client;
    if (client.lifecycle === 'LATENT') throw new Refusal(503, "The application's client has not been started.");
    if (client.lifecycle === 'STOPPED') throw new Refusal(503, "The application's client is closed.");
    if (this.#login !== undefined) return this.#login;
    const { authorization, sasl, transport, frameBytesMax } = internalsOf(client).access;
    const ensemble: EnsembleOptions = {
      name: client.namespace || 'This application',
      get connectString() {
        return internalsOf(client).access.connectString;
      },
      hidesServers: true,
      transport,
      frameBytesMax,
    };
    const login = new Login('a visitor', [ensemble], { sasl, authorization });
    client.on('lifecycle', () => void login.close());
    this.#login = login;
    return login;
  }
}
