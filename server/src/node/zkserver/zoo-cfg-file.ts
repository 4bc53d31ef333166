import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type ConfigText, decodeConfig, propertiesOfJvmFlags, readProperties, toError } from 'zookeeper-protocol-ts';
import { ConfigError } from '../../config/config.ts';
import { settingsOfFile, settingsOfProperties } from '../../config/settings.ts';
import { type FolderKey, type ParsedZooCfg, parseZooCfg } from '../../config/zoo-cfg.ts';
import { readJaasFile } from '../jaas-file.ts';
import { PidFile } from '../lock/pid-file.ts';
import { FolderChoice } from './config-folder.ts';
import { loadGssProvider } from './gss-provider.ts';

/** Reads a zoo.cfg, and the Java properties in JVMFLAGS and SERVER_JVMFLAGS. @throws ConfigError */
export async function readZooCfg(file: string, { skipsSasl = false } = {}): Promise<ParsedZooCfg> {
  const { text, inLatin1 } = read(file);
  const autocreate = process.env.ZOO_DATADIR_AUTOCREATE_DISABLE ? '-Dzookeeper.datadir.autocreate=false' : '';
  const flags = `${autocreate} ${process.env.SERVER_JVMFLAGS ?? ''} ${process.env.JVMFLAGS ?? ''}`;
  const folders = new FolderChoice(file, inLatin1);
  const properties = propertiesOfJvmFlags(flags);
  const parsed = parseZooCfg(text, {
    file,
    properties,
    readJaasFile,
    skipsSasl,
    gssProvider: skipsSasl
      ? undefined
      : await loadGssProvider([...settingsOfProperties(properties), ...settingsOfFile(text, file)]),
    readMyid: (dataDir) => read(join(dataDir, 'myid')).text,
    readDynamicConfig: (list) => read(list).text,
    chooseFolder: (key, name) => folders.choose(key, name),
  });
  if (parsed.places.has('dynamicConfigFile') && !parsed.config.reconfigEnabled) requireNoChange(file);
  return { ...parsed, config: { ...parsed.config, configFile: resolve(file) } };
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
