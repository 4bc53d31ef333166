import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Hello } from '../api.ts';
import type { EnsembleOptions } from '../ensemble/link.ts';
import { Refusal } from '../refusal.ts';
import { admit, portOf, type Visit } from './admission.ts';
import { Exchange } from './exchange.ts';
import type { Login } from './login.ts';
import { type LoginPolicy, Logins, usesToken } from './logins.ts';
import { Token } from './token.ts';

export interface WebConsoleOptions extends LoginPolicy {
  /** Empty, or a path without a final slash. */
  readonly basePath: string;
  readonly publicUrl?: URL | undefined;
  readonly roots: readonly string[];
  readonly allowsWrites: boolean;
  /** Whether other machines may use plain HTTP, and the token. */
  readonly allowsHttp?: boolean | undefined;
  /** Tells a refused visitor how to set up HTTPS and a login. */
  readonly advice: string;
  /** Has an effect only if local visitors need no login. Default: a random one. */
  readonly token?: string | undefined;
  /** Tells a visitor without the token where the address is printed. */
  readonly tokenAdvice: string;
}

const TOKEN_NEEDED = 'Open the console by its address with ?token=. Each start makes a new token.';

const cookieAttributes = ({ isSecure }: Visit): string => `HttpOnly; SameSite=Strict${isSecure ? '; Secure' : ''}`;

/** The console with an admission of its own: a token, a password or a SASL login. */
export class WebConsole {
  /** What local visitors need for every call. Undefined if they need a login. */
  readonly token: Token | undefined;
  readonly #options: WebConsoleOptions;
  readonly #logins: Logins;

  constructor(options: WebConsoleOptions) {
    this.#options = options;
    this.#logins = new Logins(options);
    this.token = usesToken(options) ? new Token(options.token) : undefined;
  }

  get openPages(): number {
    return this.#logins.all.reduce((sum, { pages }) => sum + pages.size, 0);
  }

  /** Never rejects. */
  handle(request: IncomingMessage, response: ServerResponse, ensembles: readonly EnsembleOptions[]): Promise<void> {
    const exchange = new Exchange(request, response);
    return exchange.answer(async () => {
      const visit = admit(request, this.#options);
      const { basePath } = this.#options;
      const [, path = '', query = ''] = /^([^?]*)(.*)/.exec(request.url ?? '') ?? [];
      if (path === basePath) return exchange.sendToFolder(basePath.replace(/.*\//, ''), query);
      // A proxy may have removed the base path.
      const name = path.slice(path.startsWith(`${basePath}/`) ? basePath.length + 1 : 1) || 'index.html';
      const passesToken = this.#passesToken(exchange, visit);
      if (!name.startsWith('api/')) return exchange.sendFile(name);
      if (!passesToken) throw new Refusal(401, `${TOKEN_NEEDED} ${this.#options.tokenAdvice}`);
      exchange.sendJson(await this.#call(name.slice('api/'.length), exchange, visit, ensembles));
    });
  }

  close(): Promise<void> {
    return this.#logins.close();
  }

  /** Whether the visitor has the token, or needs none. A token in the URL moves into a cookie. */
  #passesToken({ request, response }: Exchange, visit: Visit): boolean {
    const { token } = this;
    // The token opens nothing for other machines. They need a login.
    if (token === undefined || !visit.mayUseToken) return true;
    if (!token.takeFrom(request)) return token.isInHeadersOf(request);
    response.setHeader('Set-Cookie', `${token.cookieFor(request)}; ${cookieAttributes(visit)}`);
    return true;
  }

  async #call(name: string, exchange: Exchange, visit: Visit, ensembles: readonly EnsembleOptions[]): Promise<unknown> {
    const { request, response } = exchange;
    exchange.requireJsonPost();
    // Without a Path, the cookie belongs to `api/`, behind any proxy.
    const cookie = `zkconsole-${portOf(request)}`;
    const [, token = ''] = new RegExp(`(?:^|; )${cookie}=([\\w-]+)`).exec(request.headers.cookie ?? '') ?? [];
    if (name === 'sign-in' || name === 'sign-out') {
      const form = await exchange.readBody('read');
      const value = name === 'sign-in' ? await this.#logins.signIn(form, visit, ensembles) : '; Max-Age=0';
      response.setHeader('Set-Cookie', `${cookie}=${value}; ${cookieAttributes(visit)}`);
      return this.#logins.signOut(token, visit);
    }
    const login = this.#logins.find(token, visit, ensembles);
    if (name === 'hello') return this.#hello(login, visit);
    if (login === undefined) throw new Refusal(401, 'Sign in first.');
    const readOnly = this.#options.allowsWrites ? undefined : 'The console is read-only without --allow-writes.';
    return exchange.call(name, readOnly, () => {
      const logins = this.#logins.all;
      if (!logins.includes(login)) throw new Refusal(401, 'The login has ended.');
      return { login, logins, roots: this.#options.roots };
    });
  }

  #hello(login: Login | undefined, visit: Visit): Hello {
    const { password, allowsWrites, roots, advice } = this.#options;
    const schemes = this.#logins.schemesFor(visit);
    if (schemes.length === 0) throw new Refusal(403, `Other machines need a login. ${advice}`);
    return {
      isAdmitted: login !== undefined,
      user: login?.user,
      needsPassword: password !== undefined,
      schemes,
      allowsWrites: login !== undefined && allowsWrites,
      roots: login === undefined ? [] : roots,
      ensembles: login?.ensembles.map(({ name }) => name) ?? [],
    };
  }
}
