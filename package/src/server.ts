/**
 * The server, to embed in a program.
 * @module
 */
import './node-version.ts';

export * from 'zookeeper-server-ts';
