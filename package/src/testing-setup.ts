/**
 * One server for all tests of a run.
 * @module
 */
import './node-version.ts';

export {
  globalSetup,
  globalSetup as mochaGlobalSetup,
  globalTeardown,
  globalTeardown as mochaGlobalTeardown,
  newNamespace,
  setUp as default,
} from './shared-testing-server.ts';
