/**
 * ZooKeeper's wire protocol.
 * @module
 */
import './node-version.ts';

export * from 'zookeeper-protocol-ts';
