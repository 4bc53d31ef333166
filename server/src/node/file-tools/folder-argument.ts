import { splitFolderString, toFolderPath, toTypedPath } from 'zookeeper-protocol-ts/folder/internal';
import { ToolError } from './tool-output.ts';

/** The path of a folder that a command was given, as `./data` or as `file:./data`. @throws Error */
export const folderPathOf = (word: string): string => toTypedPath(pathInFolderString(word) ?? word);

/** @returns undefined unless the word is like `file:./data`. @throws ToolError */
export function pathInFolderString(word: string): string | undefined {
  const [folder, chroot] = splitFolderString(word) ?? [];
  if (chroot) throw new ToolError(`this command takes the whole folder: leave out #${chroot}`);
  return folder && toFolderPath(folder);
}
