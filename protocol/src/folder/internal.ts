/** The entry point `zookeeper-protocol-ts/folder/internal`: how clients and a host meet in a folder. Any version may change it. */
export { RunFolder, type RunName, sessionOf, toSessionName } from './run-folder.ts';
export { withShortPath } from './short-path.ts';
