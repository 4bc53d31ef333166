/** What `zkconsole` shares with the shell. */

export { refuseMissingFolder } from './missing-folder.ts';
export { readClientConfiguration } from './read-client-configuration.ts';
