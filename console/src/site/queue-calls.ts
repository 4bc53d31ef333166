/** How the console calls a `JobQueue`. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { bytes, JobQueue } from 'zookeeper-recipes-ts';
import { Refusal, statusOfWrite } from '../refusal.ts';
import { counted, messageOf } from '../wording.ts';
import { WRITE_LIMIT } from './kind.ts';

export type Queue = JobQueue<Uint8Array>;

export async function withQueue<T>(
  client: CuratorFramework,
  path: string,
  use: (queue: Queue) => Promise<T>,
): Promise<T> {
  const queue: Queue = new JobQueue(client, path, { serializer: bytes });
  try {
    return await use(queue);
  } finally {
    await queue.close(WRITE_LIMIT);
  }
}

export const BULK_LIMIT = { timeoutMs: 600_000 };

/** A bulk call goes past the jobs that it may not change, and reports them as events. The user must hear of those. */
export async function editAll(queue: Queue, call: () => Promise<number>): Promise<number> {
  let refused: unknown;
  queue.on('error', (error) => (refused ??= error));
  const count = await call().catch((error: unknown) => {
    throw new Refusal(statusOfWrite(error), `Stopped, perhaps after some of the jobs: ${messageOf(error)}`);
  });
  if (refused !== undefined)
    throw new Refusal(409, `Changed ${counted(count, 'job')}, but not all: ${messageOf(refused)}`);
  return count;
}
