/** `zkserver` with the console on its AdminServer port. The first visit loads the console, so the start takes no longer. */
import { randomBytes } from 'node:crypto';
import type { EmbeddedConsole } from 'zookeeper-console-ts';
import type { HttpHandler } from 'zookeeper-server-ts';
import { main } from 'zookeeper-server-ts/zkserver';

const path = '/console';
const { ZKCONSOLE_PASSWORD, ZKCONSOLE_PASSWORD_FILE } = process.env;
const token =
  (ZKCONSOLE_PASSWORD ?? ZKCONSOLE_PASSWORD_FILE) === undefined ? randomBytes(24).toString('hex') : undefined;
let loaded: Promise<EmbeddedConsole> | undefined;

const handler: HttpHandler = {
  path,
  greeting: (url) => `The console is at ${url}${token === undefined ? '' : `?token=${token}`}`,
  async handle(request, response, visitor) {
    loaded ??= import('zookeeper-console-ts').then((module) => new module.EmbeddedConsole(path, process.env, token));
    await (await loaded).handle(request, response, visitor);
  },
  close: async () => (await loaded)?.close(),
};

// Any other value turns the console off, so that a misspelled `false` does not leave it on.
const isEnabled = (process.env.ZKCONSOLE_ENABLED ?? 'true') === 'true';

process.exitCode = await main(process.argv.slice(2), isEnabled ? [handler] : []);
