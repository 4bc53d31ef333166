import { printable, toError } from 'zookeeper-protocol-ts';
import { type AdminServerConfig, ConfigError, isAnyAddress, type ServerConfigOptions } from '../../config/config.ts';
import type { ParsedZooCfg } from '../../config/zoo-cfg.ts';
import { PeerPortError } from '../../quorum/quorum-driver.ts';
import { StorageError } from '../../storage/storage-error.ts';
import { AdminServerError } from '../admin-http.ts';
import { versionFolder } from '../data-folders.ts';
import type { HttpHandler } from '../http/http-handler.ts';
import { servedHandlers } from '../http-handlers.ts';
import { TextRunLog } from '../run-log.ts';
import { standardError } from '../run-log-output.ts';
import { ZooKeeperServer } from '../zookeeper-server.ts';
import type { StartReport } from './daemon.ts';
import { ExitCode } from './exit-code.ts';
import { tuneV8 } from './v8-tuning.ts';
import { readZooCfg } from './zoo-cfg-file.ts';

/** The configuration when no file is given. */
const WITHOUT_FILE: ServerConfigOptions = { dataDir: 'zookeeper-data', clientPort: 2181 };

/** Serves until the process is asked to end, or the server fails. @returns the exit code */
export async function startForeground(
  file: string | undefined,
  httpHandlers?: readonly HttpHandler[],
): Promise<number> {
  const zooCfg = file === undefined ? undefined : await readZooCfg(file);
  const config = zooCfg?.config;
  const myid = config?.ensemble === undefined ? undefined : config.serverId;
  const format = process.env.ZOO_LOG_FORMAT?.toLowerCase() || 'text';
  const runLog = new TextRunLog({ myid, output: standardError(), format: format === 'json' ? format : 'text' });
  if (format !== 'text' && format !== 'json') runLog.warn(`ZOO_LOG_FORMAT: "${format}" is neither text nor json`);
  for (const warning of zooCfg?.warnings ?? []) runLog.warn(warning);
  const interruption = interrupted();
  let server: ZooKeeperServer | undefined;
  try {
    server = await Promise.race([
      ZooKeeperServer.start({ ...(config ?? WITHOUT_FILE), runLog, httpHandlers }),
      interruption,
    ]);
  } catch (error) {
    const reason = placed(error, zooCfg);
    console.error(reason);
    await tellStarter({ kind: 'failed', reason });
    return exitCodeOf(error);
  }
  // Nobody has been served yet: there is nothing to finish.
  if (server === undefined) return process.exit(ExitCode.OK);
  if (config?.tls ?? config?.quorumTls ?? config?.admin?.tls ?? config?.prometheus?.tls) {
    process.on('SIGHUP', () => void server.reloadCertificates());
  }
  tuneV8();
  const greetings = greetingsOf(httpHandlers ?? [], server, (config ?? WITHOUT_FILE).admin);
  for (const line of greetings) runLog.info(line);
  void tellStarter({ kind: 'serving', greetings });
  const failure = await Promise.race([server.failed, interruption]);
  try {
    await server.close();
  } catch (error) {
    console.error(messageOf(error));
    return ExitCode.FAILED;
  }
  if (failure === undefined) runLog.info('stopped');
  return failure === undefined ? ExitCode.OK : ExitCode.FAILED;
}

/** What the handlers tell the operator, such as the console's address with its token. */
function greetingsOf(
  handlers: readonly HttpHandler[],
  { adminAddress }: ZooKeeperServer,
  admin: AdminServerConfig | undefined,
): string[] {
  if (admin === undefined || adminAddress === undefined) return [];
  const host = isAnyAddress(adminAddress.host) ? '127.0.0.1' : adminAddress.host;
  const scheme = admin.tls === undefined || admin.portUnification ? 'http' : 'https';
  const origin = `${scheme}://${host.includes(':') ? `[${host}]` : host}:${adminAddress.port}`;
  return servedHandlers(handlers, admin.commandUrl).flatMap((each) => each.greeting?.(`${origin}${each.path}/`) ?? []);
}

/** Reports to the waiting `zkserver start` process, if there still is one. */
function tellStarter(report: StartReport): Promise<void> {
  return new Promise((resolve) => {
    if (process.send === undefined || !process.connected) return resolve();
    process.send(report, () => {
      if (process.connected) process.disconnect();
      resolve();
    });
  });
}

/** On Windows, SIGHUP means a closed console and SIGBREAK means Ctrl-Break. SIGTERM can't be sent there. */
const ENDING_SIGNALS: readonly NodeJS.Signals[] =
  process.platform === 'win32' ? ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGBREAK'] : ['SIGTERM', 'SIGINT'];

/** Resolves when the process is asked to end. */
const interrupted = (): Promise<undefined> =>
  new Promise((resolve) => {
    for (const signal of ENDING_SIGNALS) process.once(signal, () => resolve(undefined));
  });

/** Prefixes a start-up error with the responsible line of zoo.cfg. */
function placed(error: unknown, zooCfg: ParsedZooCfg | undefined): string {
  const key = keyOf(error, zooCfg);
  const place = zooCfg?.places.get(key);
  return place === undefined ? messageOf(error) : `${place}: ${key}: ${messageOf(error)}`;
}

function keyOf(error: unknown, zooCfg: ParsedZooCfg | undefined): string {
  if (error instanceof AdminServerError) return error.key;
  if (error instanceof PeerPortError) return `server.${error.server}`;
  // It names its setting itself.
  if (error instanceof ConfigError) return '';
  const port: unknown = Reflect.get(toError(error), 'port');
  if (port !== undefined && port === zooCfg?.config.secureClientPort) return 'secureClientPort';
  if (!(error instanceof StorageError)) return 'clientPort';
  const isOfSnapshots =
    error.file.startsWith(versionFolder(zooCfg?.config.dataDir ?? '')) || /^snapshot\./.test(error.file);
  return zooCfg?.places.has('dataLogDir') && !isOfSnapshots ? 'dataLogDir' : 'dataDir';
}

function exitCodeOf(error: unknown): number {
  if (error instanceof StorageError) return ExitCode.DATA_FOLDER;
  if (error instanceof AdminServerError) return ExitCode.ADMIN_SERVER;
  return error instanceof ConfigError ? ExitCode.BAD_INVOCATION : ExitCode.FAILED;
}

/** An error about stored data may quote a client's path. */
const messageOf = (error: unknown): string => printable(toError(error).message, { keeps: '\n\t' });
