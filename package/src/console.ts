/**
 * The web console, to mount in an application.
 * @module
 */
import './node-version.ts';

export { type ConsoleHandlerOptions, consoleHandler } from 'zookeeper-console-ts/handler';
