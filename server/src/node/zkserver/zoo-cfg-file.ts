import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { toServerId } from 'zookeeper-protocol-ts';
import { toTypedPath } from 'zookeeper-protocol-ts/folder/internal';
import { decodeText, NOT_UTF8, toError } from 'zookeeper-protocol-ts/internal';
import { ConfigError, NO_CLIENT_PORT } from '../../config/config.ts';
import {
  BY_DEFAULT,
  type KeyFlags,
  settingsOfEnvironment,
  settingVariablesIn,
  textOfSettings,
} from '../../config/image-variables.ts';
import { withWarnings } from '../../config/lone-backslashes.ts';
import type { IdSources } from '../../config/own-id.ts';
import type { HeapFlag } from '../../config/scripts/start-scripts.ts';
import { badSetting, FOLDER_KEY, type Setting, settingsOfFile, settingsOfProperties } from '../../config/settings.ts';
import { SOUNDS_SECURE, withOpenness } from '../../config/unknown-settings.ts';
import { PROTECTS_NOTHING } from '../../config/values.ts';
import { type CommandSources, type ParsedZooCfg, parseZooCfg, type ZooCfgOptions } from '../../config/zoo-cfg.ts';
import { linesOf } from '../../quorum/membership/dynamic-config-files.ts';
import { readJaasFile } from '../jaas-file.ts';
import { PidFile } from '../lock/pid-file.ts';
import { loadGssProvider } from './gss-provider.ts';
import { javaFlagsFor } from './java-flags.ts';
import { idSourcesOf } from './myid-file.ts';
import { foldersToKeep, requireOneSpelling } from './other-spelling.ts';

/** Where the settings of a command come from. */
export interface ConfigSource {
  /** Undefined if the settings come from the environment and the flags. */
  readonly file: string | undefined;
  readonly flags: KeyFlags;
  /** About files that were passed over. */
  readonly warnings?: readonly string[];
}

export interface Configuration extends ParsedZooCfg {
  /** The flags that size Java's memory, in the order in which Java would see them. */
  readonly heapFlags: readonly HeapFlag[];
}

type ReadOptions = Pick<ZooCfgOptions, 'skipsSasl'> & Pick<IdSources, 'takesAnyId'>;

/** The name of the source in messages, if there is no file. */
export const ENVIRONMENT = 'the environment';

/** Reads the settings, and the Java properties of the environment and of the scripts. @throws ConfigError */
export async function readConfig(source: ConfigSource, options: ReadOptions = {}): Promise<Configuration> {
  const { file, flags, warnings = [] } = source;
  const parsed = await (file === undefined ? readEnvironment(flags, options) : readZooCfg(file, options));
  return { ...parsed, warnings: [...warnings, ...parsed.warnings] };
}

/** @throws ConfigError */
export async function readZooCfg(
  file: string,
  { skipsSasl = false, takesAnyId = false }: ReadOptions = {},
): Promise<Configuration> {
  const { text, settings } = readSettings(file);
  const parsed = await parse(
    { zooCfg: file, text, settings, idSources: (dataDir) => ({ ...idSourcesOf(dataDir), takesAnyId }) },
    { skipsSasl },
  );
  if (parsed.places.has('dynamicConfigFile') && !parsed.config.reconfigEnabled) requireNoChange(file);
  if (parsed.places.has('dynamicConfigFile')) requireKnownPlainPort(file, parsed);
  const unused = settingVariablesIn(process.env).join(', ');
  const ofExtra = SOUNDS_SECURE.test(process.env.ZOO_CFG_EXTRA ?? '') ? `. ZOO_CFG_EXTRA ${PROTECTS_NOTHING}` : '';
  const ofUnused = unused === '' ? [] : [`${unused}: without effect, because ${file} has the settings${ofExtra}`];
  return {
    ...parsed,
    warnings: [...withOpenness(ofUnused, parsed.config), ...parsed.warnings],
    config: { ...parsed.config, configFile: resolve(file) },
  };
}

async function readEnvironment(
  flags: KeyFlags,
  { skipsSasl = false, takesAnyId = false }: ReadOptions,
): Promise<Configuration> {
  const settings = readVariables(flags);
  const fallback = settings.some(({ key, place }) => key === 'server.1' && place === BY_DEFAULT) ? '1' : undefined;
  const idSources = (dataDir: string) => ({ ...idSourcesOf(dataDir), fallback, takesAnyId, isStrict: true });
  const parsed = await parse({ zooCfg: undefined, text: textOfSettings(settings), settings, idSources }, { skipsSasl });
  const { config, places } = parsed;
  if (config.admin === undefined) return parsed;
  // Somebody who has configured nothing gets the console, but no second port that other machines can reach.
  const isOpen = places.has('admin.serverAddress') || settingVariablesIn(process.env).length > 0;
  const host = isOpen ? config.admin.host : '127.0.0.1';
  return {
    ...parsed,
    config: { ...config, admin: { ...config.admin, host, isOptional: !places.has('admin.serverPort') } },
  };
}

interface Lines extends Pick<Required<CommandSources>, 'idSources'> {
  readonly zooCfg: string | undefined;
  readonly text: string;
  readonly settings: readonly Setting[];
}

async function parse(
  { zooCfg, text, settings, idSources }: Lines,
  given: Pick<ZooCfgOptions, 'skipsSasl'>,
): Promise<Configuration> {
  const { properties, places, warnings, heapFlags } = javaFlagsFor(zooCfg);
  const options: ZooCfgOptions = {
    ...given,
    file: zooCfg ?? ENVIRONMENT,
    properties,
    readJaasFile: (jaas) => readJaasFile(jaas, places.get('java.security.auth.login.config')),
    gssProvider: given.skipsSasl
      ? undefined
      : await loadGssProvider([...settingsOfProperties(properties, places), ...settings]),
    readDynamicConfig: (path: string) => decodeText(readBytes(path)),
  };
  const parsed = parseZooCfg(text, options, { propertyPlaces: places, settings, idSources, resolve });
  return { ...parsed, warnings: [...withOpenness(warnings, parsed.config), ...parsed.warnings], heapFlags };
}

const PATH_KEYS = /^data(Log)?Dir$|Store\.(location|keyLocation|passwordPath)$/;

/** With `relativeToConfig=true`, the file's folder can be moved, and the commands work from any other folder. */
function readSettings(file: string): Pick<Lines, 'text' | 'settings'> {
  const { text, settings: all } = read(file);
  const flag = all.find(({ key }) => key === 'relativeToConfig');
  if (flag !== undefined && !/^(true|false)$/i.test(flag.value)) throw badSetting(flag, 'must be true or false');
  const base = /^true$/i.test(flag?.value ?? '') ? dirname(file) : undefined;
  const pathOf = (value: string): string => (base === undefined ? value : resolve(base, value));
  requireOneSpelling(text, file, pathOf);
  const settings = all
    .filter((each) => each !== flag)
    .map((each) => withTypedFolder(each, base))
    .map((each) => (PATH_KEYS.test(each.key) && each.value !== '' ? { ...each, value: pathOf(each.value) } : each));
  return { text, settings };
}

const readVariables = (flags: KeyFlags): Setting[] =>
  settingsOfEnvironment(process.env, flags).map((each) => withTypedFolder(each));

/** @throws ConfigError */
function withTypedFolder(setting: Setting, base?: string): Setting {
  try {
    return FOLDER_KEY.test(setting.key) ? { ...setting, value: toTypedPath(setting.value, base) } : setting;
  } catch (error) {
    throw badSetting(setting, toError(error).message);
  }
}

function read(file: string): Pick<Lines, 'text' | 'settings'> {
  const bytes = readBytes(file);
  const text = decodeText(bytes);
  try {
    return { text, settings: settingsOfFile(text, file) };
  } catch (error) {
    if (!(error instanceof ConfigError && error.message.endsWith(NOT_UTF8))) throw error;
    throw withWarnings(error, foldersToKeep(bytes));
  }
}

function readBytes(file: string): Buffer {
  try {
    return readFileSync(file);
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
 * Reads only the folders: a new member has no `myid` yet, and a running server must be found even if its other settings
 * have become invalid.
 * @throws ConfigError
 */
export function readFolders({ file, flags }: ConfigSource): Record<'dataDir' | 'dataLogDir', string> {
  if (file !== undefined && !existsSync(file)) throw new ConfigError(`Unable to find config file at ${file}`);
  const settings = file === undefined ? readVariables(flags) : readSettings(file).settings;
  const folderOf = (wanted: string): string | undefined => settings.find(({ key }) => key === wanted)?.value;
  const dataDir = folderOf('dataDir');
  if (!dataDir) throw new ConfigError(`Unable to determine dataDir from ${file ?? ENVIRONMENT}`);
  return { dataDir, dataLogDir: folderOf('dataLogDir') || dataDir };
}

/** In the data folder, or where ZOOPIDFILE says. */
export const pidFileIn = (dataDir: string): PidFile =>
  new PidFile(toTypedPath(process.env.ZOOPIDFILE ?? '') || join(dataDir, 'zookeeper_server.pid'));

/** Where a server in the background writes its run log: in ZOO_LOG_DIR, or in the working folder. */
export const outputFile = (): string => join(toTypedPath(process.env.ZOO_LOG_DIR ?? '.'), 'zookeeper.out');
