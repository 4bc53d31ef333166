/**
 * The web console, to mount in an application.
 * @module
 */
import './node-version.ts';

export * from 'zookeeper-console-ts/handler';
