import { connect } from 'node:net';
import { ALL_ADDRESSES, isAnyAddress, NO_CLIENT_PORT, type ServerConfig } from '../../config/config.ts';
import type { Millis } from '../../ports.ts';
import { ExitCode } from './exit-code.ts';
import { findServer } from './running-server.ts';
import { pidFileIn, readZooCfg } from './zoo-cfg-file.ts';

/** A server that doesn't answer within this time counts as not running. */
const PATIENCE_MS = 10_000;

/** Asks the server of a zoo.cfg for its role, and prints it as `zkServer.sh status` does. @returns the exit code */
export async function status(file: string): Promise<number> {
  const { config } = await readZooCfg(file, { skipsSasl: true });
  const host = config.clientPortAddress === ALL_ADDRESSES ? 'localhost' : config.clientPortAddress;
  console.log(
    config.clientPort === NO_CLIENT_PORT
      ? 'Client port not found.'
      : `Client port found: ${config.clientPort}. Client address: ${host}. Client SSL: false.`,
  );
  const mode = await modeOf(config);
  console.log(mode ?? 'Error contacting service. It is probably not running.');
  const { dataDir } = config;
  const server = await findServer(file, { dataDir, pidFile: pidFileIn(dataDir) });
  if (mode === undefined && server !== undefined) console.log(`${dataDir} is in use by ${server.description}.`);
  if (mode !== undefined && server === undefined) {
    console.error(`No known process uses ${dataDir}: this may be the answer of another server.`);
  }
  return mode === undefined ? ExitCode.FAILED : ExitCode.OK;
}

/** `Mode: standalone`, for example; undefined if nobody answers on the client port. */
export async function modeOf(
  { clientPort, clientPortAddress }: ServerConfig,
  patienceMs = PATIENCE_MS,
): Promise<string | undefined> {
  if (clientPort === NO_CLIENT_PORT) return undefined;
  // Windows can't connect to a wildcard.
  const host = isAnyAddress(clientPortAddress) ? 'localhost' : clientPortAddress;
  return /^Mode: .*$/m.exec(await ask('srvr', { host, port: clientPort, patienceMs }))?.[0];
}

/** The answer to a four-letter word; empty if there is none. */
async function ask(
  word: string,
  { host, port, patienceMs }: { readonly host: string; readonly port: number; readonly patienceMs: Millis },
): Promise<string> {
  const socket = connect({ host, port });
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
