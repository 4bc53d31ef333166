/** What a consumer and its callbacks tell a drain of their client. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { isAskedToStop, type Work, workloadOf } from 'zookeeper-client-ts/internal';
import { isInterruption } from '../ownership/ownership.ts';

/** Makes the drain wait until `ended` resolves. */
export function waitInDrain(client: CuratorFramework, work: Work, ended: Promise<unknown>): void {
  void ended.then(workloadOf(client).add(work));
}

/**
 * Whether a handler threw only because the drain asked one of its locks to stop or refused it one, or because its
 * consumer's signal fired. That is no failure of its job.
 */
export function isStopped(
  client: CuratorFramework | undefined,
  signal: AbortSignal | undefined,
  error: unknown,
): boolean {
  if (signal && isInterruption(signal, error)) return true;
  const workload = client && workloadOf(client);
  return Boolean(workload?.isStopped && (workload.hasRefusedLock || isAskedToStop(error)));
}

const NAMES_MAX = 3;

/** Such as `the work of /jobs/mail (a, b, c and 5 more)`. */
export function describeItems(path: string, names: readonly string[]): string {
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : '';
  return `the work of ${path}${names.length === 0 ? '' : ` (${names.slice(0, NAMES_MAX).join(', ')}${more})`}`;
}
