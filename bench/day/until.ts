import { setTimeout as sleep } from 'node:timers/promises';

/** Polls a condition. Returns false if it has not come true within the limit. */
export async function until(isTrue: () => Promise<boolean>, limitMs: number): Promise<boolean> {
  const deadline = performance.now() + limitMs;
  while (!(await isTrue())) {
    if (performance.now() > deadline) return false;
    await sleep(25);
  }
  return true;
}
