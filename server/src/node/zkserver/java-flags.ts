import { lstatSync, readFileSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { decodeConfig, toError } from 'zookeeper-protocol-ts';
import { ConfigError } from '../../config/config.ts';
import { type JavaFlags, readJavaFlags, securitySettingIn } from '../../config/scripts/start-scripts.ts';

/** Reads the environment, and the scripts beside a zoo.cfg and in ZOOCFGDIR. @throws ConfigError */
export function javaFlagsFor(zooCfg: string | undefined): JavaFlags {
  const folders = [zooCfg && dirname(zooCfg), process.env.ZOOCFGDIR].flatMap((each) => (each ? resolve(each) : []));
  return readJavaFlags({ folders: [...new Set(folders)], environment: process.env, read: readScript });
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

/** If a command names no file, Apache ZooKeeper takes the one that its scripts choose. @throws ConfigError */
export function requireChosen(zooCfg: string): void {
  const { choice } = javaFlagsFor(zooCfg);
  if (choice === undefined || resolve(choice.folder, choice.name) === resolve(zooCfg)) return;
  throw new ConfigError(`${choice.place}: this chooses another file than ${zooCfg}: name the file after the command`);
}

/** A server without a zoo.cfg has no AdminServer, checks all ACLs, and answers only `srvr`. */
const SAFE_TO_IGNORE = /^zookeeper\.(admin\.|4lw\.|skipACL$)/;

/** A server without a zoo.cfg follows no Java properties. @returns the warnings @throws ConfigError */
export function checkFlagsWithoutFile(): string[] {
  const { properties, places, warnings } = javaFlagsFor(undefined);
  const ignored = [...properties.keys()].flatMap((name) => {
    const line = [places.get(name) ?? [], `-D${name}`, 'needs a zoo.cfg: name one after the command'].flat().join(': ');
    if (securitySettingIn(name) !== undefined && !SAFE_TO_IGNORE.test(name)) throw new ConfigError(line);
    return /^(zookeeper|jute|znode)\./.test(name) ? line : [];
  });
  return [...warnings, ...ignored];
}
