/** The entry point `zookeeper-server-ts/internal`: what the simulator shares with the server. Any version may change it. */
export { systemHash } from './node/system-hash.ts';
