/** The entry point `zookeeper-server-ts/internal`: what the simulator and `embedded` need. */

export { hostFolder } from './node/embedded/folder-host.ts';
export { systemHash } from './node/system-hash.ts';
