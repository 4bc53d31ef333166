/** Finds the configuration of a command: a zoo.cfg, as Apache ZooKeeper's `zkEnv.sh` does, or else the environment. */
import { existsSync, lstatSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { withHome } from 'zookeeper-protocol-ts/folder/internal';
import { toPropertyValue } from 'zookeeper-protocol-ts/internal';
import { ConfigError } from '../../config/config.ts';
import { DEFAULT_DATA_DIR, KEY_FLAGS, type KeyFlags, settingVariablesIn } from '../../config/image-variables.ts';
import { versionFolder } from '../data-folders.ts';
import { folderPathOf, pathInFolderString } from '../file-tools/folder-argument.ts';
import { fileChosenIn, namedConfigFolder } from './java-flags.ts';
import { type ConfigSource, readFolders } from './zoo-cfg-file.ts';

export interface ConfigArguments extends KeyFlags {
  /** The word after the command. */
  readonly name?: string | undefined;
  /** A path, which is not looked up. */
  readonly configfile?: string | undefined;
  /** The folder of zoo.cfg. */
  readonly config?: string | undefined;
}

const TEXT = { type: 'string' } as const;

/** The flags of all commands. */
export const CONFIG_FLAGS = { configfile: TEXT, config: TEXT, port: TEXT, host: TEXT, 'data-dir': TEXT } as const;

/** `findIt` is for commands that only ask or stop the server of the first try. */
type AfterFirstTry = 'refuse' | 'findIt';

/**
 * Also sets ZOOCFGDIR where `zkEnv.sh` would. A server in the background inherits it, and finds the same scripts.
 * @param afterFirstTry for an unused zoo.cfg that nobody has named, beside the data of a server without one. Default: use it
 * @throws ConfigError
 */
export function findConfig(
  given: ConfigArguments,
  { afterFirstTry }: { afterFirstTry?: AfterFirstTry } = {},
): ConfigSource {
  const { name, configfile, config, port, host, 'data-dir': dataDir } = given;
  if (config !== undefined) process.env.ZOOCFGDIR = config;
  const flags = { port, host, 'data-dir': dataDir && folderPathOf(dataDir) };
  const { file, warnings = [] }: Found = configfile
    ? { file: configfile }
    : name
      ? findNamed(name, config)
      : findUnnamed(config, flags, afterFirstTry);
  for (const [flag, key] of Object.entries(KEY_FLAGS)) {
    if (file !== undefined && Reflect.get(flags, flag) !== undefined)
      throw new ConfigError(`--${flag} is for a server without a zoo.cfg: set ${key} in ${file}`);
  }
  return { file, flags, warnings };
}

/**
 * For commands about an existing server: without any trace of one, the operator is probably in the wrong folder, and the
 * default port may be another server's.
 * @returns the message, if there is no trace
 */
export function lackOf({ file, flags }: ConfigSource): string | undefined {
  const isNamed = file !== undefined || Object.values(flags).some((value) => value !== undefined);
  if (isNamed || settingVariablesIn(process.env).length > 0 || existsSync(DEFAULT_DATA_DIR)) return undefined;
  return `Unable to find config file at ${resolve(configFolders()[0] ?? '.', 'zoo.cfg')}: name it, or set ZOOCFGDIR or --data-dir`;
}

/** The configuration of a server that must exist already. @throws ConfigError */
export function findExistingConfig(...given: Parameters<typeof findConfig>): ConfigSource {
  const source = findConfig(...given);
  const lack = lackOf(source);
  if (lack !== undefined) throw new ConfigError(lack);
  return source;
}

/** The folders for `initialize` and `cleanup`. @throws ConfigError */
export const findFolders = (given: ConfigArguments): ReturnType<typeof readFolders> =>
  readFolders(findExistingConfig(given));

interface Found {
  readonly file: string | undefined;
  readonly warnings?: readonly string[];
}

/** Apache ZooKeeper looks for a bare name in the folder of configuration, and takes any other as a path. */
function findNamed(name: string, config: string | undefined): Found {
  const inFolders = configFolders().map((folder) => resolve(folder, name));
  const isBare = basename(name) === name;
  const candidates = config !== undefined ? [...inFolders, name] : isBare ? [name, ...inFolders] : [name];
  const [file = candidates[0] ?? name, ...others] = candidates.filter((each) => existsSync(each));
  if (isFolder(pathInFolderString(file) ?? withHome(file)))
    throw new ConfigError(`${name} is a folder: name a zoo.cfg there, or a data folder after --data-dir`);
  const ofOriginal = isBare ? namedConfigFolder() && inFolders[0] : name;
  if (!ofOriginal || !others.includes(ofOriginal) || realpathSync(ofOriginal) === realpathSync(file)) return { file };
  return { file, warnings: [`${resolve(file)} is used, and Apache ZooKeeper would use ${resolve(ofOriginal)}`] };
}

function isFolder(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    // Reading it as a zoo.cfg reports the cause.
    return false;
  }
}

function findUnnamed(config: string | undefined, flags: KeyFlags, afterFirstTry: AfterFirstTry | undefined): Found {
  const { ZOOCFG, ZOOCFGDIR, ZOO_CONF_DIR } = process.env;
  const folders = configFolders();
  const files = folders.map((folder) => resolve(folder, ZOOCFG || 'zoo.cfg'));
  for (const [index, usual] of files.entries()) {
    const folder = folders[index] ?? '';
    const chosen = fileChosenIn(folder, { hasZooCfg: isThere(usual) });
    if (chosen === undefined && !isThere(usual)) continue;
    const file = chosen ?? usual;
    const tried = !ZOOCFG && namedConfigFolder() === undefined && firstTryOf(flags);
    const instead = tried && afterFirstTry && besideFirstTry(file, tried, afterFirstTry);
    if (instead) return instead;
    if (chosen !== undefined) process.env.ZOOCFGDIR = folder;
    return { file };
  }
  // The official image sets ZOOCFGDIR also if it takes its settings from variables.
  const isImage = Boolean(ZOO_CONF_DIR) || settingVariablesIn(process.env).length > 0;
  if (config === undefined && !ZOOCFG && (isImage || !ZOOCFGDIR)) return { file: undefined };
  const cause = config !== undefined ? '--config' : ZOOCFG ? 'ZOOCFG' : 'ZOOCFGDIR';
  throw new ConfigError(`Unable to find config file at ${files[0]}: create it, or correct ${cause}`);
}

/** The named folder, or the defaults: the working folder, its `conf`, and the two that `zkEnv.sh` tries beside `bin`. */
function configFolders(): string[] {
  const named = namedConfigFolder();
  if (named !== undefined) return [named];
  const prefix = dirname(dirname(resolve(process.argv[1] ?? '.')));
  return [resolve('.'), resolve('conf'), resolve(prefix, 'conf'), resolve(prefix, 'etc', 'zookeeper')];
}

/** A link to a missing file counts, and so does a closed folder: the server must not start without its settings. */
function isThere(file: string): boolean {
  try {
    return lstatSync(file, { throwIfNoEntry: false }) !== undefined;
  } catch (error) {
    return namedConfigFolder() !== undefined && Reflect.get(Object(error), 'code') !== 'ENOTDIR';
  }
}

/** The folder of a server that has run here without a zoo.cfg, if it has data. */
function firstTryOf(flags: KeyFlags): string | undefined {
  const folder = flags['data-dir'] || process.env.ZOO_DATA_DIR?.trim() || DEFAULT_DATA_DIR;
  return existsSync(versionFolder(folder)) ? resolve(folder) : undefined;
}

/**
 * Following the file would leave the first try's data behind, and ignoring it would drop its demands for logins.
 * @returns undefined if the file is to be used
 * @throws ConfigError
 */
function besideFirstTry(file: string, tried: string, afterFirstTry: AfterFirstTry): Found | undefined {
  try {
    const { dataDir } = readFolders({ file, flags: {} });
    if (existsSync(versionFolder(dataDir))) return undefined;
    throw new ConfigError(
      `${file} names the folder ${resolve(dataDir)}, which has no data, but a server without a zoo.cfg has left data in ` +
        `${tried}. Stop that server with "zkserver stop". Then:\n` +
        `  to keep its data:  set dataDir=${toPropertyValue(tried)}\n` +
        `  to begin empty:    move ${tried} away, or name the file after the command`,
    );
  } catch (error) {
    // Also beside a file that is not finished yet.
    if (afterFirstTry === 'refuse') throw error;
    return { file: undefined, warnings: [`${file} is not used, because ${tried} has the data`] };
  }
}
