/** The entry point `zookeeper-protocol-ts/folder/internal`: how clients and a host meet in a folder. */
export { DATA_FILE_MODE, DATA_FOLDER_MODE, keepPrivate } from './file-modes.ts';
export { isFolder, splitFolderString, toFolderPath, toFolderString } from './folder-string.ts';
export { patiently } from './held-files.ts';
export { hideFromGit } from './hide-from-git.ts';
export { RunFolder, type RunName, sessionOf, toSessionName } from './run-folder.ts';
export { withShortPath } from './short-path.ts';
export { toTypedPath, withHome } from './typed-path.ts';
