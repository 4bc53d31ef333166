/** The entry point `zookeeper-protocol-ts/internal`: what only our other packages need. Any version may change it. */

export { Asn1Value } from './asn1.ts';
export { type ClientOperation, clientOperations } from './client-operations.ts';
export { isInstanceOf } from './copies.ts';
export { sequence } from './der.ts';
export { readConnectResponse, writeConnectRequest } from './operations/session.ts';
export { wordsOfJvmFlags } from './properties/jvm-flags.ts';
export { readReplyHeader, readWatcherEvent, writeRequestHeader } from './records/headers.ts';
