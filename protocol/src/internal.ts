/** The entry point `zookeeper-protocol-ts/internal`: what keeps the client's bundles small. Any version may change it. */

export { type ClientOperation, clientOperations } from './client-operations.ts';
export { isInstanceOf } from './copies.ts';
export { readConnectResponse, writeConnectRequest } from './operations/session.ts';
export { readReplyHeader, readWatcherEvent, writeRequestHeader } from './records/headers.ts';
