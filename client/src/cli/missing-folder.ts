/** A command must not answer from the empty tree of a mistyped folder. So only one that adds znodes creates a folder. */
import { existsSync } from 'node:fs';
import { splitFolderString, toFolderPath } from 'zookeeper-protocol-ts/folder/internal';
import { toFolderError } from '../folder/reach-folder.ts';

const CREATING = ['create', 'lock'];

const allowed = new Set<string>();

const isRefused = (folder: string): boolean => !allowed.has(folder) && !existsSync(folder);

/** Call it before a command runs. Returns true if the command lifts the refusal of its folder. */
export function allowFolderFor(command: string, connectString: string): boolean {
  const [named] = splitFolderString(connectString) ?? [];
  if (named === undefined || !CREATING.includes(command) || !isRefused(toFolderPath(named))) return false;
  allowed.add(toFolderPath(named));
  return true;
}

/** @throws FolderError */
export function refuseMissingFolder(folder: string): void {
  if (isRefused(folder)) throw toFolderError(folder, 'it does not exist. Check the path, or create the folder first');
}
