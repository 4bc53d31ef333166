import { readdirSync, readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { toServerId } from 'zookeeper-protocol-ts';
import { printable, propertiesOfJvmFlags, toError } from 'zookeeper-protocol-ts/internal';
import { NOT_SERVING } from '../../admin/server-view.ts';
import { ALL_ADDRESSES, isAnyAddress, NO_CLIENT_PORT, type ServerConfig } from '../../config/config.ts';
import { settingsOfProperties } from '../../config/settings.ts';
import { readSslSettings } from '../../config/ssl-settings.ts';
import type { ServerTlsOptions } from '../../config/tls-options.ts';
import type { Address, Millis } from '../../ports.ts';
import { lastLineOf } from '../../quorum/membership/dynamic-config-files.ts';
import { withStoredPorts } from '../stored-ports.ts';
import { ExitCode } from './exit-code.ts';
import { withNotedPorts } from './port-file.ts';
import { findServer } from './running-server.ts';
import { type ConfigSource, pidFileIn, readConfig } from './zoo-cfg-file.ts';

/** A server that doesn't answer within this time counts as not running. */
const PATIENCE_MS = 10_000;

const SERVES_NOBODY = 'The server answers, but serves no clients.';
const PROBABLE_REASON = 'It probably has no quorum: see its log.';

/** Asks the server for its role, and prints it as `zkServer.sh status` does. @returns the exit code */
export async function status(source: ConfigSource): Promise<number> {
  const { config: configured } = await readConfig(source, { skipsSasl: true }).catch((error) =>
    rejectWithCause(source, error),
  );
  const { dataDir } = configured;
  const server = await findServer(source.file, { dataDir, pidFile: pidFileIn(dataDir) });
  const config = withNotedPorts(configured, server);
  const { port, tls, ...bound } = portToAsk(config);
  const host = bound.host === ALL_ADDRESSES ? 'localhost' : bound.host;
  console.log(
    !isKnown(port)
      ? 'Client port not found.'
      : `Client port found: ${port}. Client address: ${host}. Client SSL: ${tls !== undefined}.`,
  );
  const answer = await answerOf(config, PATIENCE_MS);
  const mode = modeIn(answer);
  console.log(mode ?? `Error contacting service. ${answer.problem ?? 'It is probably not running.'}`);
  // Without a quorum, the standard output stays that of zkServer.sh.
  const reason = reasonIn(answer);
  if (reason !== undefined) console.error(`${SERVES_NOBODY} ${reason || PROBABLE_REASON}`);
  if (mode === undefined && server !== undefined) console.log(`${dataDir} is in use by ${server.description}.`);
  if (mode !== undefined && server === undefined) {
    console.error(`No known process uses ${dataDir}: this may be the answer of another server.`);
  }
  return mode === undefined ? ExitCode.FAILED : ExitCode.OK;
}

/** If `myid` is gone with its folder, the advice to write it anew would hide what the running server has to say. */
async function rejectWithCause(source: ConfigSource, error: unknown): Promise<never> {
  const { config } = await readConfig(source, { skipsSasl: true, takesAnyId: true });
  // Otherwise the address would be that of any member.
  const isOwnPort = [...(config.ensemble?.members ?? [])].every(({ clientAddress }) => clientAddress === undefined);
  const reason = isOwnPort && reasonIn(await answerOf(config, PATIENCE_MS));
  throw reason ? new Error(`${SERVES_NOBODY} ${reason}`) : error;
}

/** Why the server serves no clients: empty if it doesn't say, and undefined if it does serve, or doesn't answer. */
function reasonIn({ text }: Answer): string | undefined {
  const reason = text.split(NOT_SERVING)[1];
  return reason && printable(reason.trim());
}

/** `Mode: standalone`, for example; undefined if nobody answers on the client port. */
export const modeOf = async (config: ServerConfig, patienceMs = PATIENCE_MS): Promise<string | undefined> =>
  modeIn(await answerOf(config, patienceMs));

interface Answer {
  /** Empty if there is none. */
  readonly text: string;
  /** Why there is none, if the server may well be running. */
  readonly problem?: string;
}

function modeIn({ text }: Answer): string | undefined {
  const mode = /^Mode: .*$/m.exec(text)?.[0];
  return mode && printable(mode);
}

async function answerOf(config: ServerConfig, patienceMs: Millis): Promise<Answer> {
  const { port, tls, ...bound } = portToAsk(config);
  if (!isKnown(port)) return { text: '' };
  // Windows can't connect to a wildcard.
  const address = { host: isAnyAddress(bound.host) ? 'localhost' : bound.host, port };
  return tls === undefined ? ask(connect(address), patienceMs) : askWithTls(address, tls, patienceMs);
}

/** 0 stands for a free port that no running server has noted. */
const isKnown = (port: number): boolean => port !== NO_CLIENT_PORT && port !== 0;

/** The plain port, if there is one. */
function portToAsk(configured: ServerConfig): Address & { readonly tls?: ServerTlsOptions | undefined } {
  const config = withStoredPorts(configured);
  const { clientPort, clientPortAddress, secureClientPort, secureClientPortAddress = clientPortAddress, tls } = config;
  const former = clientPort === NO_CLIENT_PORT ? formerAddress(config) : undefined;
  if (former !== undefined && former.port !== secureClientPort)
    return isAnyAddress(former.host) ? { ...former, host: clientPortAddress } : former;
  if (clientPort !== NO_CLIENT_PORT || secureClientPort === undefined)
    return { host: clientPortAddress, port: clientPort };
  return { host: secureClientPortAddress, port: secureClientPort, tls };
}

/** A server that is removed, or not added yet, listens where an earlier list says. */
function formerAddress({ ensemble, serverId, configFile }: ServerConfig): Address | undefined {
  const id = toServerId(serverId);
  if (ensemble === undefined || configFile === undefined || ensemble.member(id) !== undefined) return undefined;
  const folder = dirname(configFile);
  const read = (name: string) => readFileSync(join(folder, name));
  return lastLineOf(id, basename(configFile), { names: readdirSync(folder), read })?.clientAddress;
}

/** Shows the certificate that CLIENT_JVMFLAGS names, as `zkServer.sh` does, or else the server's own. */
async function askWithTls(address: Address, ofServer: ServerTlsOptions, patienceMs: Millis): Promise<Answer> {
  const [tls, { loadCredentials }] = await Promise.all([import('node:tls'), import('../tls/credentials.ts')]);
  try {
    const flags = settingsOfProperties(propertiesOfJvmFlags(process.env.CLIENT_JVMFLAGS ?? ''));
    const { keyStore = ofServer.keyStore } = readSslSettings(flags, 'ssl.');
    const { secureContext, certificate } = loadCredentials('ssl', { keyStore });
    // It sends no secret, and the server's trust store need not cover the server's own certificate.
    const socket = tls.connect({ ...address, secureContext, rejectUnauthorized: false });
    const { text, isRefused } = await ask(socket, patienceMs);
    if (!isRefused) return { text };
    const closed = 'It runs, but has closed the connection: its log has the reason.';
    if (ofServer.clientAuth === 'none') return { text, problem: closed };
    const cause =
      Date.parse(certificate.validTo) < Date.now()
        ? `The certificate in ${keyStore?.location} expired on ${certificate.validTo}: renew it.`
        : `Unless it is at a limit of connections, it refuses the certificate in ${keyStore?.location}. ` +
          'Name one that ssl.trustStore covers: CLIENT_JVMFLAGS=-Dzookeeper.ssl.keyStore.location=FILE';
    return { text, problem: `${closed}\n${cause}` };
  } catch (error) {
    console.error(toError(error).message);
    return { text: '', problem: 'It was not asked, because the key store does not load.' };
  }
}

/** Sends `srvr`. `isRefused` says that the server has accepted the connection, and closed it without an answer. */
async function ask(socket: Socket, patienceMs: Millis): Promise<Answer & { readonly isRefused: boolean }> {
  let isAlive = false;
  socket.once('connect', () => (isAlive = true));
  socket.setTimeout(patienceMs, () => {
    isAlive = false;
    socket.destroy();
  });
  const chunks: Buffer[] = [];
  socket.on('data', (bytes: Buffer) => chunks.push(bytes));
  // After a connection error, return the bytes received so far.
  socket.on('error', () => undefined);
  const closed = new Promise((resolve) => socket.once('close', resolve));
  socket.write('srvr');
  await closed;
  return { text: Buffer.concat(chunks).toString(), isRefused: isAlive && chunks.length === 0 };
}
