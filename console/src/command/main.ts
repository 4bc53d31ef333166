/** The `zkconsole` command. A failure prints one line; the exit code is 2 for a wrong invocation, and otherwise 1. */
import { spawn } from 'node:child_process';
import { parseArgs } from 'node:util';
import { keepPrivate, VERSION } from 'zookeeper-client-ts/internal';
import { messageOf } from '../wording.ts';
import { readPassword, readPemFile, SettingError } from './settings.ts';
import { type ConsoleOptions, type RunningConsole, startConsole } from './start-console.ts';

const DEFAULT_PORT = 2180;

const USAGE = `usage: zkconsole [options] [[NAME=]CONNECT_STRING ...]
Opens a web page that shows the recipes, znodes and servers of each ensemble. Default: localhost:2181.
Without a password or a SASL login, visitors need the token in the address that it prints.
  --root PATH                  look for recipes everywhere below this path; may be repeated
  --allow-writes               allow edit, create, delete, import, and actions on jobs
  --port PORT                  default: ${DEFAULT_PORT}, or a free port if that is taken
  --host ADDRESS               default: 127.0.0.1; other machines need HTTPS and a login
  --allow-http                 admit other machines over plain HTTP, with the token or a login
  --tls-cert FILE              serve HTTPS with this certificate (PEM)
  --tls-key FILE               and this key
  --password-file FILE         require this password; or set ZKCONSOLE_PASSWORD
  --sasl-login                 require a SASL account (DIGEST-MD5) of the ensemble
  --base-path PATH             serve the page below this path
  --public-url URL             the page's address at a proxy
  --client-configuration FILE  TLS and SASL towards the ensembles, as for zkcli
  --no-open                    don't start a browser
  --help, --version`;

const TEXT = { type: 'string' } as const;
const FLAG = { type: 'boolean' } as const;

const parse = (args: string[]) =>
  parseArgs({
    args,
    allowPositionals: true,
    options: {
      root: { ...TEXT, multiple: true },
      'allow-writes': FLAG,
      'allow-http': FLAG,
      port: TEXT,
      host: TEXT,
      'tls-cert': TEXT,
      'tls-key': TEXT,
      'password-file': TEXT,
      'sasl-login': FLAG,
      'base-path': TEXT,
      'public-url': TEXT,
      'client-configuration': TEXT,
      'no-open': FLAG,
      help: { ...FLAG, short: 'h' },
      version: { ...FLAG, short: 'v' },
    },
  });

/** Reads the Java client's properties. `zkcli` has the code, and stands on this package. */
type ReadClientConfiguration = (
  file: string | undefined,
  env: NodeJS.ProcessEnv,
  warn: (line: string) => void,
) => Promise<Pick<ConsoleOptions['ensembles'][number], 'tls' | 'sasl' | 'frameBytesMax'>>;

/** Serves until the process is asked to end. @returns the exit code */
export async function main(
  words: readonly string[],
  readClientConfiguration: ReadClientConfiguration,
): Promise<number> {
  try {
    const parsed = parse([...words]);
    const { help, version, 'no-open': staysClosed } = parsed.values;
    if (help || version) {
      console.log(help ? USAGE : `zkconsole ${VERSION}`);
      return 0;
    }
    const options = await toOptions(parsed, readClientConfiguration);
    const running = await start(options);
    const interrupted = new Promise((resolve) => process.once('SIGINT', resolve).once('SIGTERM', resolve));
    // The output may be a file, and gets the token.
    if (running.url.includes('?token=')) keepPrivate(process.stdout.fd);
    console.log(`The console is at ${running.url} (${options.allowsWrites ? 'writes are allowed' : 'read-only'})`);
    if (options.allowsHttp) console.error('zkconsole: plain HTTP is allowed: whoever can read the traffic can get in');
    if (process.stdout.isTTY && !staysClosed) openBrowser(running.newLaunchUrl());
    await interrupted;
    await running.close();
    return 0;
  } catch (error) {
    console.error(`zkconsole: ${messageOf(error)}`);
    return 'syscall' in Object(error) ? 1 : 2;
  }
}

async function toOptions(
  { values, positionals }: ReturnType<typeof parse>,
  readClientConfiguration: ReadClientConfiguration,
): Promise<ConsoleOptions> {
  const { port, 'tls-cert': cert, 'tls-key': key } = values;
  if (port !== undefined && !(/^\d+$/.test(port) && Number(port) <= 65_535))
    throw new SettingError(`--port: "${port}" is not a port`);
  if (!cert !== !key) throw new SettingError('--tls-cert and --tls-key need each other');
  const security = await readClientConfiguration(values['client-configuration'], process.env, console.error);
  return {
    ensembles: (positionals.length > 0 ? positionals : ['localhost:2181']).map((word) => {
      const [, name = word, connectString = word] = /^([^=/]+)=(.*)$/.exec(word) ?? [];
      return { name, connectString, ...security };
    }),
    host: values.host,
    port: port === undefined ? undefined : Number(port),
    roots: values.root,
    allowsWrites: values['allow-writes'],
    allowsHttp: values['allow-http'] ?? process.env.ZKCONSOLE_ALLOW_HTTP === 'true',
    basePath: values['base-path'],
    publicUrl: values['public-url'],
    https: cert && key ? { cert: readPemFile('--tls-cert', cert), key: readPemFile('--tls-key', key) } : undefined,
    password: readPassword(process.env, values['password-file']),
    needsSaslLogin: values['sasl-login'],
  };
}

async function start(options: ConsoleOptions): Promise<RunningConsole> {
  try {
    return await startConsole({ ...options, port: options.port ?? DEFAULT_PORT });
  } catch (error) {
    if (options.port !== undefined || Object(error).code !== 'EADDRINUSE') throw error;
    return startConsole(options);
  }
}

function openBrowser(url: string): void {
  const { platform, env } = process;
  if (platform === 'linux' && !env.DISPLAY && !env.WAYLAND_DISPLAY) return;
  const opener = platform === 'darwin' ? 'open' : platform === 'win32' ? 'explorer' : 'xdg-open';
  // Without an opener, the printed address is enough.
  spawn(opener, [url], { stdio: 'ignore', detached: true })
    .on('error', () => undefined)
    .unref();
}
