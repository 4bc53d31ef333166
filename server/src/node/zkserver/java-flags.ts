import { lstatSync, readFileSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { decodeConfig, toError } from 'zookeeper-protocol-ts';
import { ConfigError } from '../../config/config.ts';
import { type JavaFlags, readJavaFlags } from '../../config/scripts/start-scripts.ts';

/** The folder of zoo.cfg and the scripts, if `--config` or a variable names one. */
export const namedConfigFolder = (): string | undefined =>
  process.env.ZOOCFGDIR || process.env.ZOO_CONF_DIR || undefined;

/** Reads the environment, and the scripts beside a zoo.cfg and in the named folder. @throws ConfigError */
export function javaFlagsFor(zooCfg: string | undefined): JavaFlags {
  const folders = [zooCfg && dirname(zooCfg), namedConfigFolder()].flatMap((each) => (each ? resolve(each) : []));
  return readJavaFlags({ folders: [...new Set(folders)], environment: process.env, read: readScript });
}

/**
 * The zoo.cfg that the scripts of a folder choose, if they do.
 * @param hasZooCfg whether the folder has the usual file. Faults of the scripts are then left to the commands that
 *   need their flags, so that a server can always be stopped.
 * @throws ConfigError
 */
export function fileChosenIn(folder: string, { hasZooCfg }: { readonly hasZooCfg: boolean }): string | undefined {
  try {
    const { choice } = readJavaFlags({ folders: [resolve(folder)], environment: process.env, read: readScript });
    return choice && resolve(choice.folder, choice.name);
  } catch (error) {
    if (error instanceof ConfigError && (hasZooCfg || namedConfigFolder() === undefined)) return undefined;
    throw error;
  }
}

function readScript(file: string): string | undefined {
  try {
    // A link to a missing file is an error: its volume may not be mounted.
    const found = lstatSync(file, { throwIfNoEntry: false });
    if (found === undefined || (found.isDirectory() && basename(file) === 'environment')) return undefined;
    return decodeConfig(readFileSync(file)).text;
  } catch (cause) {
    const remedy = 'it may hold security settings: make it readable, or remove it';
    throw new ConfigError(`${file}: ${toError(cause).message}; ${remedy}`, { cause });
  }
}
