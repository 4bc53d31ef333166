/** What the shell shares with `zkconsole`. This is not a public API. */

export { keepPrivate } from 'zookeeper-protocol-ts/folder/internal';
export { decodeText, isMisread, NOT_UTF8, OWN_VERSION as VERSION } from 'zookeeper-protocol-ts/internal';
export { toHostList } from '../ensemble/ensemble-config.ts';
export { hostName, parseConnectString } from '../session/connect-string.ts';
export { withTls } from '../tls/tls-transport.ts';
export { refuseMissingFolder } from './missing-folder.ts';
export { readClientConfiguration } from './read-client-configuration.ts';
