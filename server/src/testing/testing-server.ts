/** The entry point `…/testing`. */
export type { CertificateAuthority, CertificateOptions, IssuedCertificate } from 'zookeeper-protocol-ts/tls';
export type { TestingClusterOptions } from './cluster-options.ts';
export type { FaultyRequests, TestingFault, TestingOperation, TestingRequests } from './faults.ts';
export { TestingServer, type TestingServerOptions, TestingServerStateError } from './single-server.ts';
export { createCertificateAuthority } from './testing-certificates.ts';
export { TestingClock } from './testing-clock.ts';
export { TestingCluster, TestingClusterStateError } from './testing-cluster.ts';
export type { TestingSnapshot, TestingTree } from './testing-tree.ts';
