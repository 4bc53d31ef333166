/** The global timers, `node:timers`, `node:timers/promises` and `AbortSignal.timeout`. */
import timers from 'node:timers';
import promisedTimers from 'node:timers/promises';
import { currentGuest, type Guest } from '../guest/guest.ts';
import { isByPolling, vitestTimers } from '../test-runner.ts';
import { SimulatedTimer } from './simulated-timer.ts';
import { type Call, wrap, wrapEverywhere } from './wrap.ts';

const DELAY_MS_MAX = 0x7fff_ffff;
/** An immediate takes time, so that a loop which yields with it can wait for the clock. */
const IMMEDIATE_MS = 0.01;

interface WaitOptions {
  readonly signal?: AbortSignal;
  readonly ref?: boolean;
}

export function wrapTimers(): void {
  for (const holder of [globalThis, timers]) {
    wrap(holder, 'setTimeout', (guest, call) => start(guest, call, { ms: toDelay(call.args[1]), repeats: false }, 2));
    wrap(holder, 'setInterval', (guest, call) => start(guest, call, { ms: toDelay(call.args[1]), repeats: true }, 2));
    wrap(holder, 'setImmediate', (guest, call) => start(guest, call, { ms: IMMEDIATE_MS, repeats: false }, 1));
    for (const name of ['clearTimeout', 'clearInterval', 'clearImmediate']) wrapEverywhere(holder, name, clear);
  }
  wrapPolling(vitestTimers());
  wrap(promisedTimers, 'setTimeout', (guest, { args }) => wait(guest, toDelay(args[0]), args[1], args[2]));
  wrap(promisedTimers, 'setImmediate', (guest, { args }) => wait(guest, IMMEDIATE_MS, args[0], args[1]));
  wrap(promisedTimers, 'setInterval', (guest, { args }) => repeat(guest, toDelay(args[0]), args[1], args[2]));
  wrap(promisedTimers.scheduler, 'wait', (guest, { args }) => wait(guest, toDelay(args[0]), undefined, args[1]));
  wrap(promisedTimers.scheduler, 'yield', (guest) => wait(guest, IMMEDIATE_MS, undefined, undefined));
  wrap(AbortSignal, 'timeout', timeoutSignal);
}

/** On a real timer, a check that polls would outlast its run, and never fail. */
function wrapPolling(holder: object): void {
  for (const name of ['Timeout', 'Interval']) {
    wrap(holder, `set${name}`, (guest, call) => {
      const times = { ms: toDelay(call.args[1]), repeats: name === 'Interval' };
      return isByPolling(call.frames()) ? start(guest, call, times, 2) : call.real();
    });
    wrapEverywhere(holder, `clear${name}`, clear);
  }
}

/** As Node does it. */
function toDelay(given: unknown): number {
  const ms = Number(given);
  return ms >= 1 && ms <= DELAY_MS_MAX ? Math.trunc(ms) : 1;
}

function start(guest: Guest, { args, real }: Call, times: { ms: number; repeats: boolean }, restAt: number): unknown {
  const [callback] = args;
  if (typeof callback !== 'function') return real(); // Node throws
  const timer: SimulatedTimer = new SimulatedTimer(guest, times, () => callback.apply(timer, args.slice(restAt)));
  return timer;
}

function clear({ args: [given], real }: Call): void {
  const timer = typeof given === 'object' ? given : currentGuest()?.timersById.get(Number(given));
  if (timer instanceof SimulatedTimer) timer.close();
  else real();
}

function wait(guest: Guest, ms: number, value: unknown, options: unknown): Promise<unknown> {
  const { signal, ref = true }: WaitOptions = options ?? {};
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(toAbortError(signal));
    const onAbort = () => {
      timer.cancel();
      reject(toAbortError(signal));
    };
    const timer = guest.after(ms, () => {
      signal?.removeEventListener('abort', onAbort);
      resolve(value);
    });
    if (!ref) guest.handles.delete(timer);
    signal?.addEventListener('abort', onAbort, { once: true });
  });
}

/** As in Node, a slow reader gets the ticks that it has missed. */
async function* repeat(guest: Guest, ms: number, value: unknown, options: unknown): AsyncGenerator<unknown> {
  for (let dueMs = guest.uptimeMs() + ms; ; dueMs += ms)
    yield await wait(guest, dueMs - guest.uptimeMs(), value, options);
}

function toAbortError(signal: AbortSignal | undefined): Error {
  const error = new Error('The operation was aborted', { cause: signal?.reason });
  return Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' });
}

function timeoutSignal(guest: Guest, { args: [ms], real }: Call): unknown {
  if (typeof ms !== 'number' || !Number.isInteger(ms) || ms < 0) return real(); // Node throws
  const controller = new AbortController();
  const abort = () => controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'));
  new SimulatedTimer(guest, { ms: toDelay(ms), repeats: false }, abort).unref();
  return controller.signal;
}

/** Whether a test runner's fake timers are on. They would also hold up the simulator itself. */
export function hasFakeTimers(): boolean {
  const timer: unknown = setTimeout(() => undefined, DELAY_MS_MAX);
  const isReal = typeof timer === 'object' && timer !== null && '_idleTimeout' in timer;
  clearTimeout(timer as NodeJS.Timeout);
  return !isReal;
}
