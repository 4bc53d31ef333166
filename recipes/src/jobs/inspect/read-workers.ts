/** Reads the live workers of a queue. */
import { Reader } from '../../requests/reader.ts';
import type { JobStore } from '../store/job-store.ts';
import { JobLayout } from '../store/layout.ts';
import { Locator } from '../store/locate.ts';
import { readSynced } from './survey.ts';

/**
 * One call of `work`, or one loop over `consume`.
 * @inline
 */
export interface WorkerInfo {
  /** No other worker has it. A worker gets a new one with each new session. */
  readonly id: string;
  /** The `host:pid` of its process, as in `JobInfo.worker`. Empty if a quota left no room for it. */
  readonly name: string;
  /** When it got this id, by the servers' clock. */
  readonly startedAt: Date;
  /** How many jobs it runs. */
  readonly running: number;
}

/** The oldest first. */
export async function readWorkers(
  { client, path }: Pick<JobStore<unknown>, 'client' | 'path'>,
  signal: AbortSignal,
): Promise<WorkerInfo[]> {
  const reader = new Reader(client, signal);
  const paths = new JobLayout(path, 1);
  const read = () => Promise.all([reader.children(paths.workers), new Locator(reader, paths).claims()]);
  const [layout, [ids, claims]] = await readSynced({ client, path, reader, signal }, read);
  if (layout === undefined) return [];
  const running = new Map<string, number>();
  for (const { worker } of claims.values()) running.set(worker, (running.get(worker) ?? 0) + 1);
  const found = await Promise.all(ids.map(async (id) => ({ id, znode: await reader.data(`${paths.workers}/${id}`) })));
  return found
    .flatMap(({ id, znode }) => (znode === undefined ? [] : [{ id, ...znode }]))
    .sort((a, b) => Number(a.stat.czxid - b.stat.czxid))
    .map(({ id, data, stat }) => ({
      id,
      name: data.toString(),
      startedAt: new Date(stat.ctime),
      running: running.get(id) ?? 0,
    }));
}
