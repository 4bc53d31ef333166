/** Tells `status` where a server listens if its settings don't: it took a free port, or a flag named one. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DATA_FILE_MODE } from 'zookeeper-protocol-ts/folder/internal';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { ServerConfig } from '../../config/config.ts';
import type { ZooKeeperServer } from '../zookeeper-server.ts';
import type { RunningServer } from './running-server.ts';
import type { ConfigSource } from './zoo-cfg-file.ts';

const fileIn = (dataDir: string): string => join(dataDir, 'zookeeper_server.port');

/** Also removes the file of an earlier server. @returns a warning if the file can't be written */
export function notePorts(config: ServerConfig, { flags }: ConfigSource, server: ZooKeeperServer): string | undefined {
  const ports = {
    clientPort: config.clientPort === 0 || flags.port !== undefined ? server.address.port : undefined,
    clientPortAddress: flags.host === undefined ? undefined : config.clientPortAddress,
    secureClientPort: config.secureClientPort === 0 ? server.secureAddress?.port : undefined,
  };
  forgetPorts(config);
  if (Object.values(ports).every((value) => value === undefined)) return undefined;
  try {
    writeFileSync(fileIn(config.dataDir), JSON.stringify({ pid: process.pid, ...ports }), { mode: DATA_FILE_MODE });
    return undefined;
  } catch (error) {
    return `zkserver status won't find this server's port: ${toError(error).message}`;
  }
}

export function forgetPorts({ dataDir }: ServerConfig): void {
  try {
    rmSync(fileIn(dataDir), { force: true });
  } catch {
    // A stale file is harmless, because it names its process.
  }
}

/** The configuration with the ports that the running server has noted. */
export function withNotedPorts(config: ServerConfig, server: RunningServer | undefined): ServerConfig {
  if (server === undefined) return config;
  try {
    const { pid, clientPort, clientPortAddress, secureClientPort } = JSON.parse(
      readFileSync(fileIn(config.dataDir), 'utf8'),
    );
    if ((server.pid ?? pid) !== pid) return config;
    return {
      ...config,
      ...(Number.isInteger(clientPort) && { clientPort }),
      ...(typeof clientPortAddress === 'string' && { clientPortAddress }),
      ...(Number.isInteger(secureClientPort) && { secureClientPort }),
    };
  } catch {
    // There is no note, or a crash has cut it.
    return config;
  }
}
