import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { allowHosting, nameOfKind, toFolderString } from 'zookeeper-client-ts/internal';
import { toTypedPath } from 'zookeeper-protocol-ts/folder/internal';
import { toError } from 'zookeeper-protocol-ts/internal';
import { startHost } from './start-host.ts';

/**
 * Returns the connect string of a folder, and lets this process host the folder's server. The processes of one user on one
 * machine that name the same folder share all recipes.
 *
 *     const client = await connect(process.env.CONNECT ?? embedded('./data'));
 *
 * Nothing starts until a client connects. The folder is created then, and one of the processes runs the server in a worker
 * thread. When that process ends, another takes over, and sessions and locks outlast the change.
 *
 * @param folder a path or a `file:` URL on a local disk. A relative path starts at the present working directory, and
 *   `~` is the home folder. A new folder's name may have no quotes, comment or variable, such as `$HOME`.
 * @returns `file:` with the absolute path. Append `#/app` for a chroot.
 * @throws InvalidArgumentError
 */
export function embedded(folder: string | URL): string {
  const path = resolve(toPath(folder));
  allowHosting(path, () => startHost(path, 'program'));
  return toFolderString(path);
}

function toPath(folder: unknown): string {
  const refusal = (what: string) =>
    new InvalidArgumentError('folder', `embedded(folder) needs a path such as './data', not ${what}`);
  // A URL of another realm, as in Jest, is no instance of this one's class.
  const href: unknown = typeof folder === 'string' ? folder : Object(folder).href;
  if (typeof href !== 'string') throw refusal(nameOfKind(folder));
  if (href.startsWith('file:///') && !href.includes('#')) return fileURLToPath(href);
  if (href !== folder || href.trim() === '' || href.startsWith('file:')) throw refusal(JSON.stringify(href));
  try {
    return toTypedPath(href);
  } catch (error) {
    throw new InvalidArgumentError('folder', `embedded(folder): ${toError(error).message}`);
  }
}
