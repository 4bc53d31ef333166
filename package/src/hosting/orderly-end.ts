/**
 * Lets the hosts' threads answer the requests that they have begun, before their process ends. Other processes would
 * otherwise not know whether their writes were applied.
 */
import { performance } from 'node:perf_hooks';
import type { Worker } from 'node:worker_threads';
import { beforeProcessEnds } from 'zookeeper-client-ts/internal';
import type { Order } from './thread.ts';

/** How long the process waits for all its threads. A disk that hangs blocks them. */
const END_MS = 1000;

/** Taken when this file is loaded, so that a test's fake timers don't replace it. */
const monotonicMs: () => number = performance.now.bind(performance);

const threads = new Map<Worker, Int32Array>();
let stopWaiting: (() => void) | undefined;

/** @param serves the thread keeps its only number at 1 while it may owe an answer */
export function endWithProcess(thread: Worker, serves: Int32Array): void {
  threads.set(thread, serves);
  stopWaiting ??= beforeProcessEnds(endThreads);
  thread.on('exit', () => {
    threads.delete(thread);
    if (threads.size > 0) return;
    stopWaiting?.();
    stopWaiting = undefined;
  });
}

/** Blocks, because the event loop may have stopped. If the process lives on after all, the folders get new hosts. */
function endThreads(): void {
  const ending = [...threads];
  // A second call must not wait again.
  threads.clear();
  const until = monotonicMs() + END_MS;
  for (const [thread] of ending) thread.postMessage('end' satisfies Order);
  for (const [, serves] of ending) Atomics.wait(serves, 0, 1, until - monotonicMs());
}
