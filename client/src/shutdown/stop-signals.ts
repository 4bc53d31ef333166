/**
 * Listens for the signals that stop a process, beside the listeners of the program and of other libraries.
 *
 * What must always hold:
 * - The listener is still there when the others get the signal. Libraries that end the process when they
 *   listen alone therefore wait. They get the signal again afterwards.
 * - The program's own listeners get the signal once, and decide when to exit.
 */

import { constants } from 'node:os';
import { simulatedPorts } from '../transport/tcp-transport.ts';
import { announceKill } from './before-kill.ts';

/** Ctrl-C, what service managers and terminals send, and nodemon's restart. */
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR2'] as const;

/** A signal within this time is a copy of the first: under `npm start`, both the terminal and npm send Ctrl-C. */
const ECHO_MS = 500;

interface StopListener {
  stop(): Promise<void>;
  /** Other code ends the process before `stop` has resolved, with this exit code or signal. */
  onCutOff(end: number | string): void;
}

/**
 * Calls `stop` at the first signal. Once that has resolved, the signal ends the process, unless the program has heard
 * it. Returns a function that stops listening.
 */
export function onStopSignal({ stop, onCutOff }: StopListener): () => void {
  /** Signals whose listener has just been removed, as `once` does before the call. It may have run before ours. */
  const removed = new Set<string | symbol>();
  /** The latest signal, unless the program has heard it. */
  let fatal: NodeJS.Signals | undefined;
  let isStopping = false;

  const onRemoved = (event: string | symbol): void => {
    removed.add(event);
    queueMicrotask(() => removed.delete(event));
  };
  const onSignal = async (signal: NodeJS.Signals): Promise<void> => {
    // Another listener may exit at once.
    const stopWatching = isStopping ? undefined : onProcessEnd(onCutOff);
    const others = process.listenerCount(signal) - 1;
    const stopCounting = countQuestions(signal);
    // The other listeners run now. One that has removed itself has not given way.
    const hasOwnListener = await Promise.resolve(removed.has(signal)).then((had) => had || removed.has(signal));
    const isHeard = stopCounting() < others || hasOwnListener;
    // Programs and Node's diagnostics also use it to write a report, or to open a log anew.
    if (isHeard && signal === 'SIGUSR2') return stopWatching?.();
    fatal = isHeard ? undefined : signal;
    if (isStopping) return stopWatching?.();
    isStopping = true;
    // If stopping has blocked the thread, the echo is delivered before the immediate runs.
    setTimeout(() => setImmediate(stopListening), ECHO_MS).unref();
    await stop();
    stopWatching?.();
    stopListening();
    if (fatal === undefined) return;
    announceKill();
    process.kill(process.pid, fatal);
    // Linux ignores that signal for the first process of a container.
    if (process.pid !== 1) return;
    process.exitCode = 128 + constants.signals[fatal];
    // A library that waits for that signal gets a moment.
    if (process.listenerCount(fatal) === 0) process.exit();
    setTimeout(() => process.exit(), ECHO_MS).unref();
  };
  const stopListening = (): void => {
    process.off('removeListener', onRemoved);
    for (const signal of SIGNALS) process.off(signal, onSignal);
  };

  process.on('removeListener', onRemoved);
  for (const signal of SIGNALS) process.prependListener(signal, onSignal);
  return stopListening;
}

/**
 * Counts how often the process is asked for the listeners of a signal, until the returned function is called. A listener
 * that acts only when it is alone, as that of signal-exit does, has no mark. But it must ask.
 */
function countQuestions(signal: NodeJS.Signals): () => number {
  let count = 0;
  const restorers = (['listeners', 'listenerCount'] as const).map((name) =>
    beforeCalls(name, (event) => {
      if (event === signal) count++;
    }),
  );
  return () => {
    for (const restore of restorers) restore();
    return count;
  };
}

/**
 * Calls `listener` if the process exits, or kills itself as Nest and terminus do, until the returned function is called.
 * Listening for that signal instead would keep a second Ctrl-C from ending a blocked process.
 */
function onProcessEnd(listener: StopListener['onCutOff']): () => void {
  const onKill = (pid: unknown, sent: unknown = 'SIGTERM'): void => {
    const signal = [...SIGNALS, 'SIGKILL'].find((each) => each === sent);
    if (pid === process.pid && signal !== undefined && !process.eventNames().includes(signal)) onEnd(signal);
  };
  // Simulated processes share the method, so each would see the calls of the others.
  const restore = simulatedPorts() === undefined ? beforeCalls('kill', onKill) : undefined;
  const stopWatching = (): void => {
    restore?.();
    process.off('exit', onEnd);
  };
  const onEnd = (end: number | string): void => {
    stopWatching();
    listener(end);
  };
  process.prependListener('exit', onEnd);
  return stopWatching;
}

/** Shows `observer` the arguments of each call of a method of the process, until the returned function is called. */
function beforeCalls(name: 'listeners' | 'listenerCount' | 'kill', observer: (...args: unknown[]) => void): () => void {
  const own = Object.getOwnPropertyDescriptor(process, name);
  const method = process[name];
  const value = (...args: unknown[]): unknown => {
    observer(...args);
    return Reflect.apply(method, process, args);
  };
  Reflect.defineProperty(process, name, { value, configurable: true, writable: true });
  return () => void (own ? Reflect.defineProperty(process, name, own) : Reflect.deleteProperty(process, name));
}
