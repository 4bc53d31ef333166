import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ConfigText, decodeConfig, propertiesOfJvmFlags, readProperties, toError } from 'zookeeper-protocol-ts';
import { ConfigError } from '../../config/config.ts';
import { settingsOfFile, settingsOfProperties } from '../../config/settings.ts';
import { type ParsedZooCfg, parseZooCfg } from '../../config/zoo-cfg.ts';
import { readJaasFile } from '../jaas-file.ts';
import { PidFile } from '../pid-file.ts';
import { FolderChoice } from './config-folder.ts';
import { loadGssProvider } from './gss-provider.ts';

/** Reads a zoo.cfg, and the Java properties in JVMFLAGS and SERVER_JVMFLAGS. @throws ConfigError */
export async function readZooCfg(file: string, { skipsSasl = false } = {}): Promise<ParsedZooCfg> {
  const { text, inLatin1 } = read(file);
  const flags = `${process.env.SERVER_JVMFLAGS ?? ''} ${process.env.JVMFLAGS ?? ''}`;
  const folders = new FolderChoice(file, inLatin1);
  const properties = propertiesOfJvmFlags(flags);
  return parseZooCfg(text, {
    file,
    properties,
    readJaasFile,
    skipsSasl,
    gssProvider: skipsSasl
      ? undefined
      : await loadGssProvider([...settingsOfProperties(properties), ...settingsOfFile(text, file)]),
    readMyid: (dataDir) => read(join(dataDir, 'myid')).text,
    readDynamicConfig: (list) => readDynamicConfig(list, file),
    chooseFolder: (key, name) => folders.choose(key, name),
  });
}

function read(file: string): ConfigText {
  try {
    return decodeConfig(readFileSync(file));
  } catch (cause) {
    throw new ConfigError(`${file}: ${toError(cause).message}`, { cause });
  }
}

/** The list of servers that `dynamicConfigFile` names. */
function readDynamicConfig(list: string, zooCfg: string): string {
  const next = `${zooCfg}.dynamic.next`;
  if (existsSync(next)) {
    throw new ConfigError(
      `${next}: a change of the ensemble was under way when Apache ZooKeeper stopped: start it again to finish the change`,
    );
  }
  return read(list).text;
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
    const { text, inLatin1 } = read(file);
    const dataDir = readProperties(text)
      .findLast(({ key }) => key === 'dataDir')
      ?.value.trim();
    if (dataDir === undefined) throw error;
    return new FolderChoice(file, inLatin1).choose('dataDir', dataDir).folder;
  }
}

/** In the data folder, or where ZOOPIDFILE says. */
export const pidFileIn = (dataDir: string): PidFile =>
  new PidFile(process.env.ZOOPIDFILE ?? join(dataDir, 'zookeeper_server.pid'));

/** Where a server in the background writes its run log: in ZOO_LOG_DIR, or in the working folder. */
export const outputFile = (): string => join(process.env.ZOO_LOG_DIR ?? '.', 'zookeeper.out');
