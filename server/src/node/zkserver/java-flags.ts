import { existsSync, lstatSync, readFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { withHome } from 'zookeeper-protocol-ts/folder/internal';
import { decodeText, toError } from 'zookeeper-protocol-ts/internal';
import { ConfigError } from '../../config/config.ts';
import { OF_RUN_LOG } from '../../config/scripts/script-variables.ts';
import { isUnknown } from '../../config/scripts/shell-words.ts';
import { type JavaFlags, readJavaFlags } from '../../config/scripts/start-scripts.ts';

/** The folder of zoo.cfg and the scripts, if `--config` or a variable names one. */
export const namedConfigFolder = (): string | undefined =>
  withHome(process.env.ZOOCFGDIR || process.env.ZOO_CONF_DIR || '') || undefined;

/** Reads the environment, and the scripts beside a zoo.cfg and in the named folder. @throws ConfigError */
export function javaFlagsFor(zooCfg: string | undefined): JavaFlags {
  const named = [zooCfg && dirname(zooCfg), namedConfigFolder()].flatMap((each) => (each ? resolve(each) : []));
  const folders = [...new Set(named)];
  const flags = readJavaFlags({ folders, environment: process.env, read: readScript });
  const ofLoggers = folders
    .flatMap((folder) => LOGGER_FILES.map((name) => join(folder, name)))
    .flatMap((file) => (existsSync(file) ? `${file} is not read: ${OF_RUN_LOG}` : []));
  return { ...flags, warnings: [...flags.warnings, ...ofLoggers] };
}

/** Java finds these because `zkEnv.sh` puts the folder on the class path. */
const LOGGER_FILES = ['logback.xml', 'log4j.properties'];

/**
 * The zoo.cfg that the scripts of a folder choose, if they do.
 * @param hasZooCfg whether the folder has the usual file. Faults of the scripts are then left to the commands that
 *   need their flags, so that a server can always be stopped.
 * @throws ConfigError
 */
export function fileChosenIn(folder: string, { hasZooCfg }: { readonly hasZooCfg: boolean }): string | undefined {
  let choice: JavaFlags['choice'];
  try {
    ({ choice } = readJavaFlags({ folders: [resolve(folder)], environment: process.env, read: readScript }));
  } catch (error) {
    const hasScript = (): boolean => ['zookeeper-env.sh', 'java.env'].some((name) => existsSync(join(folder, name)));
    if (!(error instanceof ConfigError) || (!hasZooCfg && hasScript())) throw error;
  }
  if (choice !== undefined && isUnknown(choice.folder + choice.name))
    throw new ConfigError(
      `${choice.place}: only a shell could work out which zoo.cfg this is: name the file after the command`,
    );
  return choice && resolve(choice.folder, choice.name);
}

function readScript(file: string): string | undefined {
  try {
    // A link to a missing file is an error: its volume may not be mounted.
    const found = lstatSync(file, { throwIfNoEntry: false });
    if (found === undefined || (found.isDirectory() && basename(file) === 'environment')) return undefined;
    return decodeText(readFileSync(file));
  } catch (cause) {
    const remedy = 'it may hold security settings: make it readable, or remove it';
    throw new ConfigError(`${file}: ${toError(cause).message}; ${remedy}`, { cause });
  }
}
