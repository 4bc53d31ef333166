/** The entry point `zookeeper-server-ts/zkserver`. */
export { main } from './node/zkserver/main.ts';
