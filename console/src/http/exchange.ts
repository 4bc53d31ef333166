/** The console as HTTP: four static files, and JSON calls by POST below `api/`. Who may ask is decided elsewhere. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { isZooKeeperError } from 'zookeeper-client-ts';
import { FILE_BYTES_MAX } from '../edit/subtree-file.ts';
import { Fields } from '../fields.ts';
import { Refusal } from '../refusal.ts';
import { messageOf } from '../wording.ts';
import { type Call, READS, WRITES } from './calls.ts';
import { readPageFile } from './page-files.ts';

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

/** One request and its answer. */
export class Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly #parsedBody: unknown;

  /** @param parsedBody what the application's body parser has made of the request, if it came first */
  constructor(request: IncomingMessage, response: ServerResponse, parsedBody?: unknown) {
    this.request = request;
    this.response = response;
    this.#parsedBody = parsedBody;
  }

  /** Runs the work that answers, and answers its error. Never rejects. */
  async answer(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      const status = error instanceof Refusal ? error.status : isZooKeeperError(error) ? 409 : 500;
      this.#send(status, 'text/plain', messageOf(error));
    }
  }

  sendJson(value: unknown): void {
    this.#send(200, 'application/json', JSON.stringify(value ?? null));
  }

  /** @throws Refusal */
  async sendFile(name: string): Promise<void> {
    const type = FILES.get(name);
    if (type === undefined) throw new Refusal(404, 'Nothing is here.');
    if (this.request.method !== 'GET' && this.request.method !== 'HEAD') throw new Refusal(405, 'Use GET.');
    this.#send(200, type, await readPageFile(name));
  }

  /** The page's addresses are relative, so its own must end with a slash. */
  sendToFolder(name: string, query: string): void {
    this.response.setHeader('Location', `./${name}/${query}`);
    this.#send(302, 'text/plain', '');
  }

  /** Another origin can send JSON only after a preflight, which this refuses. @throws Refusal */
  requireJsonPost(): void {
    if (this.request.method !== 'POST') throw new Refusal(405, 'Use POST.');
    if (this.request.headers['content-type']?.split(';')[0] !== 'application/json')
      throw new Refusal(415, 'Send application/json.');
  }

  /**
   * Runs one of `READS` and `WRITES`.
   * @param readOnly why this visitor may not write; undefined if they may
   * @param getCaller is asked when the body has arrived, because a login can end meanwhile
   * @throws Refusal
   */
  async call(
    name: string,
    readOnly: string | undefined,
    getCaller: () => Omit<Call, 'body' | 'signal'>,
  ): Promise<unknown> {
    const run = READS.get(name) ?? WRITES.get(name);
    if (run === undefined) throw new Refusal(404, 'Nothing is here.');
    if (WRITES.has(name) && readOnly !== undefined) throw new Refusal(403, readOnly);
    const hangUp = new AbortController();
    this.response.once('close', () => hangUp.abort());
    const body = await this.readBody(WRITES.has(name) ? 'write' : 'read');
    return run({ ...getCaller(), body, signal: hangUp.signal });
  }

  /** @throws Refusal */
  async readBody(kind: keyof typeof BODY_BYTES_MAX): Promise<Fields> {
    const bytesMax = BODY_BYTES_MAX[kind];
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    // An oversized body is read to its end, so that the browser gets the refusal.
    for await (const chunk of this.request.readableEnded ? [toBytes(this.#parsedBody)] : this.request) {
      bytes += chunk.length;
      if (bytes <= bytesMax) chunks.push(chunk);
    }
    if (bytes > bytesMax) throw new Refusal(413, `The request has more than ${bytesMax} bytes.`);
    return Fields.parse(Buffer.concat(chunks).toString(), 'The request');
  }

  /** Makes the browser send its next request over a new connection. */
  endConnection(): void {
    if (this.request.httpVersionMajor === 1) this.response.setHeader('Connection', 'close');
  }

  #send(status: number, type: string, body: string): void {
    // The application may have answered meanwhile, for example at a time limit of its own.
    if (this.response.headersSent) return;
    // A page polls without a break, so a closing server would wait for its connection for ever.
    if (Object(this.request.socket).server?.listening === false) this.endConnection();
    const content = { 'Content-Type': `${type}; charset=utf-8`, 'Content-Length': Buffer.byteLength(body) };
    this.response.writeHead(status, { ...HEADERS, ...content }).end(body);
  }
}

function toBytes(parsedBody: unknown): Uint8Array {
  if (parsedBody === undefined) {
    throw new Refusal(
      500,
      "The application has read the request's body, and left no request.body. Mount the console before the body parser.",
    );
  }
  if (Buffer.isBuffer(parsedBody)) return parsedBody;
  return Buffer.from(typeof parsedBody === 'string' ? parsedBody : JSON.stringify(parsedBody));
}
