import { readdirSync, readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { printable, propertiesOfJvmFlags, toError, toServerId } from 'zookeeper-protocol-ts';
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

/** Asks the server for its role, and prints it as `zkServer.sh status` does. @returns the exit code */
export async function status(source: ConfigSource): Promise<number> {
  const { config: configured } = await readConfig(source, { skipsSasl: true });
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
  const mode = await modeOf(config);
  console.log(mode ?? 'Error contacting service. It is probably not running.');
  if (mode === undefined && server !== undefined) console.log(`${dataDir} is in use by ${server.description}.`);
  if (mode !== undefined && server === undefined) {
    console.error(`No known process uses ${dataDir}: this may be the answer of another server.`);
  }
  return mode === undefined ? ExitCode.FAILED : ExitCode.OK;
}

/** `Mode: standalone`, for example; undefined if nobody answers on the client port. */
export async function modeOf(config: ServerConfig, patienceMs = PATIENCE_MS): Promise<string | undefined> {
  const { port, tls, ...bound } = portToAsk(config);
  if (!isKnown(port)) return undefined;
  // Windows can't connect to a wildcard.
  const host = isAnyAddress(bound.host) ? 'localhost' : bound.host;
  const socket = tls === undefined ? connect({ host, port }) : await connectWithTls({ host, port }, tls);
  if (socket === undefined) return undefined;
  const mode = /^Mode: .*$/m.exec(await ask('srvr', socket, patienceMs))?.[0];
  return mode && printable(mode);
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
async function connectWithTls(address: Address, ofServer: ServerTlsOptions): Promise<Socket | undefined> {
  const [tls, { loadCredentials }] = await Promise.all([import('node:tls'), import('../tls/credentials.ts')]);
  try {
    const flags = settingsOfProperties(propertiesOfJvmFlags(process.env.CLIENT_JVMFLAGS ?? ''));
    const { keyStore = ofServer.keyStore } = readSslSettings(flags, 'ssl.');
    const { secureContext } = loadCredentials('ssl', { keyStore });
    // It sends no secret, and the server's trust store need not cover the server's own certificate.
    return tls.connect({ ...address, secureContext, rejectUnauthorized: false });
  } catch (error) {
    console.error(toError(error).message);
    return undefined;
  }
}

/** The answer to a four-letter word; empty if there is none. */
async function ask(word: string, socket: Socket, patienceMs: Millis): Promise<string> {
  socket.setTimeout(patienceMs, () => socket.destroy());
  const chunks: Buffer[] = [];
  socket.on('data', (bytes) => chunks.push(bytes));
  // After a connection error, return the bytes received so far.
  socket.on('error', () => undefined);
  const closed = new Promise((resolve) => socket.once('close', resolve));
  socket.write(word);
  await closed;
  return Buffer.concat(chunks).toString();
}
