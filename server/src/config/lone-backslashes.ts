/**
 * Paths of Windows in a zoo.cfg, such as `dataDir=C:\zookeeper\data`. Java reads that as `C:zookeeperdata`, and so have
 * all our releases. A server may have its data there, so we warn, and never correct the path.
 */
import { BACKSLASH_REMEDY, printable } from 'zookeeper-protocol-ts/internal';
import { ConfigError } from './config.ts';
import { FOLDER_KEY, MOVE_THE_DATA, type Setting } from './settings.ts';

const FILE_KEY = /^dynamicConfigFile$|Store\.(location|keyLocation|passwordPath)$|^sasl\.gssProvider$/;

/** @param resolve makes a path absolute */
export const backslashWarnings = (settings: readonly Setting[], resolve: (path: string) => string): string[] =>
  settings.flatMap((setting) => {
    const { key, place, hasLoneBackslash } = setting;
    const isFolder = FOLDER_KEY.test(key);
    if (!hasLoneBackslash || !(isFolder || FILE_KEY.test(key))) return [];
    const path = printable(resolve(setting.value));
    const used = isFolder ? `the folder ${path} is used` : `this means the file ${path}`;
    const ofData = isFolder ? `. ${MOVE_THE_DATA}` : '';
    return `${place}: ${key}: a single backslash is an escape, as in Apache ZooKeeper, so ${used}: ${BACKSLASH_REMEDY}${ofData}`;
  });

/** A lost backslash often causes another error, such as a missing `myid`. Nobody would see the warnings then. */
export const withWarnings = (error: ConfigError, warnings: readonly string[]): ConfigError =>
  warnings.length === 0 ? error : new ConfigError([error.message, ...warnings].join('\n'), { cause: error });
