import { setTimeout as sleep } from 'node:timers/promises';

/** Faster polling would take CPU time from the processes that are measured. */
export const POLL_MS = 50;

/** Polls a condition. Returns false if it has not come true within the limit. */
export async function until(isTrue: () => Promise<boolean>, limitMs: number): Promise<boolean> {
  const deadline = performance.now() + limitMs;
  while (!(await isTrue())) {
    if (performance.now() > deadline) return false;
    await sleep(POLL_MS);
  }
  return true;
}
