import { readFile } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { isZooKeeperError } from 'zookeeper-client-ts';
import type { Hello } from '../api.ts';
import { FILE_BYTES_MAX } from '../edit/subtree-file.ts';
import type { EnsembleOptions } from '../ensemble/link.ts';
import { Fields } from '../fields.ts';
import { Refusal } from '../refusal.ts';
import { messageOf } from '../wording.ts';
import { admit, portOf, type Visit } from './admission.ts';
import { READS, WRITES } from './calls.ts';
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

/** This file is two folders below its package: in the sources, in `dist`, and in the bundle of `curator-ts`. */
const PAGE_FOLDER = new URL('../../dist/page/', import.meta.url);

const FILES: ReadonlyMap<string, string> = new Map([
  ['index.html', 'text/html'],
  ['main.js', 'text/javascript'],
  ['style.css', 'text/css'],
  ['icon.svg', 'image/svg+xml'],
]);

const HEADERS = {
  'Content-Security-Policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " +
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
  'Cross-Origin-Opener-Policy': 'same-origin',
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Referrer-Policy': 'same-origin',
  'X-Content-Type-Options': 'nosniff',
  'Cache-Control': 'no-store',
};

/** An import carries its file as a JSON string, which can double the size. */
const BODY_BYTES_MAX = { read: 256 * 1024, write: 2 * FILE_BYTES_MAX };

const TOKEN_NEEDED = 'Open the console by its address with ?token=. Each start makes a new token.';

const cookieAttributes = ({ isSecure }: Visit): string => `HttpOnly; SameSite=Strict${isSecure ? '; Secure' : ''}`;

/** The console as a handler of HTTP requests: four static files, and JSON calls by POST below `api/`. */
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
  async handle(
    request: IncomingMessage,
    response: ServerResponse,
    ensembles: readonly EnsembleOptions[],
  ): Promise<void> {
    const send = (status: number, type: string, body: string | Buffer): void => {
      const content = { 'Content-Type': `${type}; charset=utf-8`, 'Content-Length': Buffer.byteLength(body) };
      response.writeHead(status, { ...HEADERS, ...content }).end(body);
    };
    try {
      const visit = admit(request, this.#options);
      const { basePath } = this.#options;
      const [, path = '', query = ''] = /^([^?]*)(.*)/.exec(request.url ?? '') ?? [];
      if (path === basePath) {
        response.setHeader('Location', `./${basePath.split('/').at(-1)}/${query}`);
        return send(302, 'text/plain', '');
      }
      // A proxy may have removed the base path.
      const name = path.slice(path.startsWith(`${basePath}/`) ? basePath.length + 1 : 1) || 'index.html';
      const passesToken = this.#passesToken({ request, response, visit, ensembles });
      if (name.startsWith('api/')) {
        if (!passesToken) throw new Refusal(401, `${TOKEN_NEEDED} ${this.#options.tokenAdvice}`);
        const answer = await this.#call(name.slice('api/'.length), { request, response, visit, ensembles });
        return send(200, 'application/json', JSON.stringify(answer ?? null));
      }
      const type = FILES.get(name);
      if (type === undefined) throw new Refusal(404, 'Nothing is here.');
      if (request.method !== 'GET' && request.method !== 'HEAD') throw new Refusal(405, 'Use GET.');
      send(200, type, await readFile(new URL(name, PAGE_FOLDER)));
    } catch (error) {
      send(
        error instanceof Refusal ? error.status : isZooKeeperError(error) ? 409 : 500,
        'text/plain',
        messageOf(error),
      );
    }
  }

  close(): Promise<void> {
    return this.#logins.close();
  }

  /** Whether the visitor has the token, or needs none. A token in the URL moves into a cookie. */
  #passesToken({ request, response, visit }: Exchange): boolean {
    const { token } = this;
    // The token opens nothing for other machines. They need a login.
    if (token === undefined || !visit.mayUseToken) return true;
    if (!token.takeFrom(request)) return token.isInHeadersOf(request);
    response.setHeader('Set-Cookie', `${token.cookieFor(request)}; ${cookieAttributes(visit)}`);
    return true;
  }

  async #call(name: string, { request, response, visit, ensembles }: Exchange): Promise<unknown> {
    // Another origin can send JSON only after a preflight, which this refuses.
    if (request.method !== 'POST') throw new Refusal(405, 'Use POST.');
    if (request.headers['content-type']?.split(';')[0] !== 'application/json')
      throw new Refusal(415, 'Send application/json.');
    // Without a Path, the cookie belongs to `api/`, behind any proxy.
    const cookie = `zkconsole-${portOf(request)}`;
    const [, token = ''] = new RegExp(`(?:^|; )${cookie}=([\\w-]+)`).exec(request.headers.cookie ?? '') ?? [];
    if (name === 'sign-in' || name === 'sign-out') {
      const form = await readBody(request, BODY_BYTES_MAX.read);
      const value = name === 'sign-in' ? await this.#logins.signIn(form, visit, ensembles) : '; Max-Age=0';
      response.setHeader('Set-Cookie', `${cookie}=${value}; ${cookieAttributes(visit)}`);
      return this.#logins.signOut(token, visit);
    }
    const login = this.#logins.find(token, visit, ensembles);
    if (name === 'hello') return this.#hello(login, visit);
    if (login === undefined) throw new Refusal(401, 'Sign in first.');
    const run = READS.get(name) ?? WRITES.get(name);
    if (run === undefined) throw new Refusal(404, 'Nothing is here.');
    if (WRITES.has(name) && !this.#options.allowsWrites)
      throw new Refusal(403, 'The console is read-only without --allow-writes.');
    const hangUp = new AbortController();
    response.once('close', () => hangUp.abort());
    const body = await readBody(request, BODY_BYTES_MAX[WRITES.has(name) ? 'write' : 'read']);
    const logins = this.#logins.all;
    if (!logins.includes(login)) throw new Refusal(401, 'The login has ended.');
    return run({ body, login, logins, roots: this.#options.roots, signal: hangUp.signal });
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

interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly visit: Visit;
  readonly ensembles: readonly EnsembleOptions[];
}

/** Reads an oversized body to its end, so that the browser gets the refusal. */
async function readBody(request: IncomingMessage, bytesMax: number): Promise<Fields> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request) {
    bytes += chunk.length;
    if (bytes <= bytesMax) chunks.push(chunk);
  }
  if (bytes > bytesMax) throw new Refusal(413, `The request has more than ${bytesMax} bytes.`);
  return Fields.parse(Buffer.concat(chunks).toString(), 'The request');
}
