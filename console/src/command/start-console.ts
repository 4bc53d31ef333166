import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { hostname } from 'node:os';
import { hostName, parseConnectString } from 'zookeeper-client-ts/internal';
import type { EnsembleOptions } from '../ensemble/link.ts';
import { isLoopback } from '../http/admission.ts';
import { WebConsole } from '../http/web-console.ts';
import { messageOf } from '../wording.ts';
import { checkPassword, checkRoots, SettingError } from './settings.ts';

/** The flags of `zkconsole`. */
export interface ConsoleOptions {
  readonly ensembles: readonly EnsembleOptions[];
  /** Default: 127.0.0.1. */
  readonly host?: string | undefined;
  /** Default: a free one. */
  readonly port?: number | undefined;
  readonly roots?: readonly string[] | undefined;
  readonly allowsWrites?: boolean | undefined;
  /** Whether other machines may use plain HTTP, and the token. Default: false. */
  readonly allowsHttp?: boolean | undefined;
  readonly basePath?: string | undefined;
  readonly publicUrl?: string | undefined;
  /** PEM. */
  readonly https?: { readonly cert: string; readonly key: string } | undefined;
  readonly password?: string | undefined;
  readonly needsSaslLogin?: boolean | undefined;
}

export interface RunningConsole extends AsyncDisposable {
  /** Where it listens, with the base path and a final slash. `?token=…` follows, unless visitors need a login. */
  readonly url: string;
  /** The address for a browser's command line: the public one, if any, with a token that works once. */
  newLaunchUrl(): string;
  readonly openPages: number;
  close(): Promise<void>;
}

const CONNECTIONS_MAX = 1000;
const LOGIN = 'a login (--password-file, ZKCONSOLE_PASSWORD or --sasl-login)';

/** Serves the console on a port of its own. @throws SettingError, InvalidConnectStringError, or a system error of the port */
export async function startConsole(options: ConsoleOptions): Promise<RunningConsole> {
  const { ensembles, host = '127.0.0.1', port = 0, https, password, needsSaslLogin, allowsWrites = false } = options;
  for (const [index, { name, connectString }] of ensembles.entries()) {
    parseConnectString(connectString);
    if (ensembles.findIndex((other) => other.name === name) < index)
      throw new SettingError(`two ensembles are called ${name}`);
  }
  checkPassword('password', password);
  const publicUrl = checkExposure({ ...options, host });
  const basePath = (options.basePath ?? publicUrl?.pathname ?? '').replace(/\/$/, '');
  if (!/^(\/[\w~-][\w.~-]*)*$/.test(basePath))
    throw new SettingError(`--base-path: "${basePath}" is not a path such as /tools/zk`);
  const roots = checkRoots('--root', options.roots ?? []);
  const server = toServer(https);
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(port, host), 'listening');
  const web = new WebConsole({
    basePath,
    publicUrl,
    roots,
    allowsWrites,
    allowsHttp: options.allowsHttp,
    password,
    saslLogin: needsSaslLogin ? 'everybody' : undefined,
    advice: 'See --tls-cert, --public-url, --password-file and --allow-http in zkconsole --help.',
    tokenAdvice: 'The command that started the console has printed the address.',
  });
  server.on('request', (request, response) => void web.handle(request, response, ensembles));
  // These include the sockets that are still in their TLS handshake.
  const sockets = new Set<{ destroy(): void }>();
  server.on('connection', (socket) => sockets.add(socket.once('close', () => sockets.delete(socket))));
  const close = (): Promise<void> => {
    server.close();
    for (const socket of sockets) socket.destroy();
    return web.close();
  };
  const address = {
    host: host === '0.0.0.0' || host === '::' ? ownName() : host,
    port: Object(server.address()).port,
  };
  const page = `${https ? 'https' : 'http'}://${hostName(address)}${basePath}/`;
  // Behind a container's published port, nobody outside knows this host's name.
  const shown = options.allowsHttp && publicUrl !== undefined ? publicUrl.href.replace(/\/?$/, '/') : page;
  return {
    url: web.token === undefined ? page : `${shown}?token=${web.token.value}`,
    newLaunchUrl() {
      const url = new URL(publicUrl ?? page);
      if (web.token === undefined) return url.href;
      url.pathname = url.pathname.replace(/\/?$/, '/');
      url.searchParams.set('token', web.token.newSingleUse());
      return url.href;
    },
    get openPages() {
      return web.openPages;
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}

function ownName(): string {
  try {
    return hostname();
  } catch {
    // A sandbox may refuse the name.
    return 'localhost';
  }
}

/** Refuses settings that would let other machines in without HTTPS and a login. @returns the public URL */
function checkExposure({
  host,
  https,
  publicUrl,
  password,
  needsSaslLogin,
  allowsHttp,
}: ConsoleOptions & { host: string }): URL | undefined {
  if (password !== undefined && needsSaslLogin)
    throw new SettingError('--sasl-login and a console password exclude each other');
  const hasLogin = password !== undefined || needsSaslLogin;
  if (!allowsHttp && !isLoopback(host) && !(https && hasLogin))
    throw new SettingError(`--host ${host} needs HTTPS (--tls-cert and --tls-key) and ${LOGIN}, or --allow-http`);
  if (publicUrl === undefined) return undefined;
  if (!/^https?:\/\//.test(publicUrl) || !URL.canParse(publicUrl))
    throw new SettingError(`--public-url: "${publicUrl}" is not an HTTP URL`);
  const url = new URL(publicUrl);
  if (!allowsHttp && !isLoopback(url.hostname) && !(url.protocol === 'https:' && hasLogin))
    throw new SettingError(`--public-url needs https:// and ${LOGIN}`);
  return url;
}

function toServer(https: ConsoleOptions['https']): Server {
  try {
    return https === undefined ? createServer() : createHttpsServer({ cert: https.cert, key: https.key });
  } catch (error) {
    throw new SettingError(`--tls-cert and --tls-key must be a certificate and its key, as PEM: ${messageOf(error)}`, {
      cause: error,
    });
  }
}
