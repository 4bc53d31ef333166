/**
 * A command must not answer from the empty tree of a mistyped folder. So only one that adds znodes creates a data folder, or
 * begins one among other files.
 */
import { existsSync, readdirSync } from 'node:fs';
import { toFolderError } from 'zookeeper-client-ts/internal';
import { splitFolderString, toFolderPath } from 'zookeeper-protocol-ts/folder/internal';

const CREATING = ['create', 'lock'];

const allowed = new Set<string>();

/** What a starting host makes before `version-2`. */
const FIRST_NAMES = ['.gitignore', 'run'];

function whyRefused(folder: string): string | undefined {
  if (allowed.has(folder)) return undefined;
  if (!existsSync(folder)) return 'it does not exist. Check the path, or create the folder first';
  if (!hasOnlyOtherFiles(folder)) return undefined;
  return 'it has other files, and no version-2. Check the path, or begin its data with "zkcli create"';
}

function hasOnlyOtherFiles(folder: string): boolean {
  try {
    const names = readdirSync(folder);
    return !names.includes('version-2') && names.some((name) => !FIRST_NAMES.includes(name));
  } catch {
    // The attempt to connect says what is wrong.
    return false;
  }
}

/** The folder that the string names, if it is refused. */
export function missingFolderOf(connectString: string): string | undefined {
  const [named] = splitFolderString(connectString) ?? [];
  const folder = named && toFolderPath(named);
  return folder && whyRefused(folder) ? folder : undefined;
}

/** Call it before a command runs. */
export function allowFolderFor(command: string, connectString: string): void {
  const folder = missingFolderOf(connectString);
  if (folder !== undefined && CREATING.includes(command)) allowed.add(folder);
}

/** @throws FolderError */
export function refuseMissingFolder(folder: string | undefined): void {
  const reason = folder && whyRefused(folder);
  if (reason) throw toFolderError(folder, reason);
}
