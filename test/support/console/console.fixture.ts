import { request as httpRequest, type IncomingHttpHeaders } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import { text as readText } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { type ConsoleOptions, startConsole } from 'zookeeper-console-ts';
import { TestingServer, type TestingServerOptions } from 'zookeeper-server-ts/testing';
import type { Hello, Query, Question, Report } from '../../../console/src/api.ts';

/** Closes the resource after the test, the newest one first. */
export function kept<T extends AsyncDisposable>(resource: T): T {
  onTestFinished(async () => resource[Symbol.asyncDispose]());
  return resource;
}

/** A server, a client, and a console for them. */
export async function startAll(options: Partial<ConsoleOptions> = {}, serverOptions: TestingServerOptions = {}) {
  const server = kept(
    await TestingServer.start({ fourLetterWords: new Set(['*']), maxSessionTimeoutMs: 60_000, ...serverOptions }),
  );
  const { connectString } = server;
  const client = kept(await connect(connectString));
  const web = kept(await startConsole({ ensembles: [{ name: 'test', connectString }], ...options }));
  return { server, client, web, url: web.url };
}

export async function createMany(
  client: CuratorFramework,
  count: number,
  pathOf: (index: number) => string,
): Promise<void> {
  for (let from = 0; from < count; from += 2000) {
    const length = Math.min(2000, count - from);
    await client.transaction(Array.from({ length }, (_, index) => client.op.create(pathOf(from + index))));
  }
}

interface Answer {
  readonly status: number | undefined;
  readonly text: string;
  readonly headers: IncomingHttpHeaders;
}

/** Makes the calls of a page, without a browser. They carry the token of the URL, if it has one. */
export class Caller {
  cookie = '';
  page = 'page';
  readonly #url: string;
  readonly #options: RequestOptions;

  constructor(url: string, options: RequestOptions = {}) {
    const [page = url, token] = url.split('?token=');
    this.#url = page;
    this.#options = { ...options, headers: { ...(token && { authorization: `token ${token}` }), ...options.headers } };
  }

  send(path: string, body?: string, more: object = {}): Promise<Answer> {
    const headers = { 'content-type': 'application/json', cookie: this.cookie, ...this.#options.headers, ...more };
    const options = { agent: false, method: body === undefined ? 'GET' : 'POST', ...this.#options, headers };
    return new Promise((resolve, reject) => {
      const request = (this.#url.startsWith('https') ? httpsRequest : httpRequest)(
        this.#url + path,
        options,
        (response) => {
          this.cookie = response.headers['set-cookie']?.[0]?.split(';')[0] ?? this.cookie;
          readText(response).then(
            (text) => resolve({ status: response.statusCode, text, headers: response.headers }),
            reject,
          );
        },
      );
      request.on('error', reject).end(body);
    });
  }

  /** Rejects with the status and the message. */
  async call<T>(name: string, body: object = {}): Promise<T> {
    const { status, text } = await this.send(`api/${name}`, JSON.stringify({ page: this.page, ensemble: 0, ...body }));
    if (status !== 200) throw new Error(`${status} ${text}`);
    return JSON.parse(text);
  }

  /** Plans a write, and confirms it. */
  async write(body: object): Promise<void> {
    const { scope } = await this.call<Question>('plan', body);
    if ((await this.call('write', { ...body, scope })) !== null) throw new Error('The console asks again.');
  }

  async poll(query: Partial<Query> = {}): Promise<Report | undefined> {
    const { user, ensembles } = await this.call<Hello>('hello');
    return (await this.call<Report[]>('poll', { user, ensembles, queries: [{ open: [], ...query }] }))[0];
  }

  /** The znode's text, or why there is none; undefined while it loads. */
  async read(path: string): Promise<string | undefined> {
    const { outage, selected } = (await this.poll({ selected: path })) ?? {};
    return outage ?? selected?.problem ?? (selected?.value && Buffer.from(selected.value.base64, 'base64').toString());
  }
}
