/** The connect string `file:PATH[#/chroot]`, which names a folder in place of servers. `file:///…` is read as a URL. */
import { resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { withHome } from './typed-path.ts';

const PREFIX = 'file:';
/** `file:2181` stays a host of that name. */
const FOLDER = /^(file:(?!\d+\s*(?:[,/]|$)|#\/).+?)(?:#(\/.*))?$/s;

/** The folder and the chroot, as they are written. Undefined if the string names servers. */
export function splitFolderString(connectString: string): [folder: string, chroot: string] | undefined {
  const [, folder, chroot = ''] = FOLDER.exec(connectString) ?? [];
  return folder === undefined ? undefined : [folder, chroot];
}

/** The absolute path that a string without a chroot names. @throws Error for a URL that is no path, and as `withHome` does */
export const toFolderPath = (folder: string): string =>
  resolve(folder.startsWith(`${PREFIX}//`) ? fileURLToPath(folder) : withHome(folder.slice(PREFIX.length)));

/** @param path absolute. A URL takes its place where a part of it would be read as a chroot. */
export const toFolderString = (path: string): string =>
  path.includes('#/') ? pathToFileURL(path).href : PREFIX + path;

/** A folder counts as one host, whose name is its string. */
export const isFolder = ({ host, port }: { readonly host: string; readonly port: number }): boolean =>
  port === 0 && host.startsWith(PREFIX);
