/**
 * Servers and a clock for tests.
 * @module
 */
import './node-version.ts';

export * from 'zookeeper-server-ts/testing';
