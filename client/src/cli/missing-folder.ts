/** A command must not answer from the empty tree of a mistyped folder. So only one that adds znodes creates a folder. */
import { existsSync } from 'node:fs';
import { splitFolderString, toFolderPath } from 'zookeeper-protocol-ts/folder/internal';
import { toFolderError } from '../folder/reach-folder.ts';

const CREATING = ['create', 'lock'];

const allowed = new Set<string>();

const isRefused = (folder: string): boolean => !allowed.has(folder) && !existsSync(folder);

/** The folder that the string names, if it is refused. */
export function missingFolderOf(connectString: string): string | undefined {
  const [named] = splitFolderString(connectString) ?? [];
  const folder = named && toFolderPath(named);
  return folder && isRefused(folder) ? folder : undefined;
}

/** Call it before a command runs. */
export function allowFolderFor(command: string, connectString: string): void {
  const folder = missingFolderOf(connectString);
  if (folder !== undefined && CREATING.includes(command)) allowed.add(folder);
}

/** @throws FolderError */
export function refuseMissingFolder(folder: string | undefined): void {
  if (folder !== undefined && isRefused(folder))
    throw toFolderError(folder, 'it does not exist. Check the path, or create the folder first');
}
