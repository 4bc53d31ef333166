/** The program of the thread that hosts a folder. */
import { parentPort, workerData } from 'node:worker_threads';
import { hostFolder } from 'zookeeper-server-ts/internal';

/** What the thread tells `start-host.ts`. `idle` asks whether it may stop, and any message says yes. */
export type Report = 'serving' | 'idle' | { readonly line: string };

const report = (message: Report): void => parentPort?.postMessage(message);
const log = (line: string): void => report({ line });

/** An answer counts only at once. Later, the thread that gave it may be blocked, and unable to release the turn. */
const ANSWER_MS = 250;
let answeredAt = Number.NEGATIVE_INFINITY;
let isAsking = false;
parentPort
  ?.on('message', () => {
    isAsking = false;
    answeredAt = performance.now();
  })
  .unref();

function mayStop(): boolean {
  if (performance.now() - answeredAt < ANSWER_MS) return true;
  if (!isAsking) report('idle');
  isAsking = true;
  return false;
}

const runLog = { info: log, warn: log, error: log };
hostFolder(workerData, { runLog, onServing: () => report('serving'), mayStop }).catch((error) =>
  // Outside the promise, so that no setting for unhandled rejections hides it.
  setImmediate(() => {
    throw error;
  }),
);
