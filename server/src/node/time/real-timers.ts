import { performance } from 'node:perf_hooks';
import timers from 'node:timers';

/**
 * Node's real timers, captured when this module loads. Fake timers replace both the globals and the exports of
 * `node:timers`, which would freeze the server under test.
 */
export const { setTimeout, clearTimeout, setImmediate } = timers;
export const nextTick: typeof process.nextTick = process.nextTick.bind(process);
export const monotonicMs: () => number = performance.now.bind(performance);
