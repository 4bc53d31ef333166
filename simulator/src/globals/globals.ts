/** Makes Node's globals and modules follow the guest that uses them. */
import { syncBuiltinESMExports } from 'node:module';
// Its named exports must exist before they are synchronized.
import 'node:process';
import { wrapClocks } from './clocks.ts';
import { wrapDateHeader } from './date-header.ts';
import { wrapOutput } from './output.ts';
import { withFollowingEnv, wrapProcessObject } from './process-object.ts';
import { wrapRandomness } from './randomness.ts';
import { wrapRealIo } from './real-io.ts';
import { wrapThreadPool } from './thread-pool.ts';
import { wrapTimers } from './timers.ts';

let hasWrappedIo = false;

/**
 * Call it again before each simulation: test runners replace `console` and the timers. A test's own mock of `fetch` or
 * `fs` does no real I/O, so it stays.
 */
export function wrapGlobals(): void {
  wrapTimers();
  wrapClocks();
  wrapDateHeader();
  wrapRandomness();
  wrapProcessObject();
  wrapOutput();
  wrapThreadPool();
  if (!hasWrappedIo) wrapRealIo();
  hasWrappedIo = true;
  withFollowingEnv(syncBuiltinESMExports);
}
