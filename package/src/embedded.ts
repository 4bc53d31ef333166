/**
 * A folder in place of a server, for the processes of one machine.
 * @module
 */
import './node-version.ts';

export { embedded } from './hosting/embedded.ts';
