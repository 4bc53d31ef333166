import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { type ConfigText, decodeConfig, readProperties, toError, toServerId } from 'zookeeper-protocol-ts';
import { ConfigError, NO_CLIENT_PORT } from '../../config/config.ts';
import { settingsOfFile, settingsOfProperties } from '../../config/settings.ts';
import { type FolderKey, type ParsedZooCfg, parseZooCfg, type ZooCfgOptions } from '../../config/zoo-cfg.ts';
import { linesOf } from '../../quorum/membership/dynamic-config-files.ts';
import { readJaasFile } from '../jaas-file.ts';
import { PidFile } from '../lock/pid-file.ts';
import { FolderChoice } from './config-folder.ts';
import { loadGssProvider } from './gss-provider.ts';
import { javaFlagsFor } from './java-flags.ts';

/** Reads a zoo.cfg, and the Java properties of the environment and of the scripts beside it. @throws ConfigError */
export async function readZooCfg(file: string, { skipsSasl = false } = {}): Promise<ParsedZooCfg> {
  const { text, inLatin1 } = read(file);
  const folders = new FolderChoice(file, inLatin1);
  const { properties, places, warnings } = javaFlagsFor(file);
  const options: ZooCfgOptions = {
    file,
    properties,
    readJaasFile: (jaas) => readJaasFile(jaas, places.get('java.security.auth.login.config')),
    skipsSasl,
    gssProvider: skipsSasl
      ? undefined
      : await loadGssProvider([...settingsOfProperties(properties, places), ...settingsOfFile(text, file)]),
    readMyid: (dataDir) => read(join(dataDir, 'myid')).text,
    readDynamicConfig: (list) => read(list).text,
    chooseFolder: (key, name) => folders.choose(key, name),
  };
  const parsed = parseZooCfg(text, options, places);
  if (parsed.places.has('dynamicConfigFile') && !parsed.config.reconfigEnabled) requireNoChange(file);
  if (parsed.places.has('dynamicConfigFile')) requireKnownPlainPort(file, parsed);
  return {
    ...parsed,
    warnings: [...warnings, ...parsed.warnings],
    config: { ...parsed.config, configFile: resolve(file) },
  };
}

function read(file: string): ConfigText {
  try {
    return decodeConfig(readFileSync(file));
  } catch (cause) {
    throw new ConfigError(`${file}: ${toError(cause).message}`, { cause });
  }
}

/** Without `reconfigEnabled`, a server would ignore an unfinished change, and count false quorums. */
function requireNoChange(zooCfg: string): void {
  const next = `${zooCfg}.dynamic.next`;
  if (existsSync(next)) {
    throw new ConfigError(
      `${next}: a change of the ensemble was under way when the server stopped: set reconfigEnabled=true to finish it`,
    );
  }
}

/** A deployment may put the old `secureClientPort` back. The moved TLS port would then pass for a plain one. */
function requireKnownPlainPort(zooCfg: string, { config, places }: ParsedZooCfg): void {
  const { clientPort, secureClientPort, serverId } = config;
  if (secureClientPort === undefined || clientPort === NO_CLIENT_PORT || places.has('clientPort')) return;
  const folder = dirname(zooCfg);
  const files = { names: readdirSync(folder), read: (name: string) => readFileSync(join(folder, name)) };
  const lines = [...linesOf(toServerId(serverId), basename(zooCfg), files)];
  if (!lines.some(({ clientAddress }) => clientAddress?.port === secureClientPort)) return;
  throw new ConfigError(
    `${places.get('secureClientPort')}: secureClientPort: server.${serverId} named this port, and now names ` +
      `${clientPort}: set secureClientPort=${clientPort} for TLS there, or clientPort=${clientPort} for plain text`,
  );
}

/**
 * Reads only `dataDir`, so that a running server can be found even if its file has become invalid.
 * @throws ConfigError if the file has no `dataDir`
 */
export async function readDataDir(file: string): Promise<string> {
  try {
    return (await readZooCfg(file, { skipsSasl: true })).config.dataDir;
  } catch (error) {
    if (!(error instanceof ConfigError) || !existsSync(file)) throw error;
    const dataDir = folderIn(file, 'dataDir');
    if (dataDir === undefined) throw error;
    return dataDir;
  }
}

/** Reads only the folders, because a new member has no `myid` yet. @throws ConfigError */
export function readFolders(file: string): Record<FolderKey, string> {
  if (!existsSync(file)) throw new ConfigError(`Unable to find config file at ${file}`);
  const dataDir = folderIn(file, 'dataDir');
  if (!dataDir) throw new ConfigError(`Unable to determine dataDir from ${file}`);
  return { dataDir, dataLogDir: folderIn(file, 'dataLogDir') || dataDir };
}

function folderIn(file: string, wanted: FolderKey): string | undefined {
  const { text, inLatin1 } = read(file);
  const name = readProperties(text)
    .findLast(({ key }) => key === wanted)
    ?.value.trim();
  return name && new FolderChoice(file, inLatin1).choose(wanted, name).folder;
}

/** The flags that name a zoo.cfg, or its folder. */
export const CONFIG_FLAGS = { configfile: { type: 'string' }, config: { type: 'string' } } as const;

/** Finds zoo.cfg as Apache ZooKeeper's `zkEnv.sh` does. The default folder is the working folder. */
export const configFileOf = (
  flags: { readonly configfile?: string; readonly config?: string },
  name = process.env.ZOOCFG,
): string => flags.configfile ?? resolve(flags.config ?? process.env.ZOOCFGDIR ?? '.', name || 'zoo.cfg');

/** In the data folder, or where ZOOPIDFILE says. */
export const pidFileIn = (dataDir: string): PidFile =>
  new PidFile(process.env.ZOOPIDFILE ?? join(dataDir, 'zookeeper_server.pid'));

/** Where a server in the background writes its run log: in ZOO_LOG_DIR, or in the working folder. */
export const outputFile = (): string => join(process.env.ZOO_LOG_DIR ?? '.', 'zookeeper.out');
