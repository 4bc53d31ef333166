/** Lists the job queues below a path. Nothing registers them, so it walks the tree. */
import { isRetryable } from 'zookeeper-client-ts';
import {
  counted,
  isSystemPath,
  JOB_STATES,
  marksJobQueue,
  readProblemOf,
  readSummary,
  walk,
  withQueue,
} from 'zookeeper-console-ts/internal';
import type { Answer } from '../commands/command.ts';
import { ProgressLine } from './progress-line.ts';
import { notThere, type Scope } from './subcommand.ts';
import { table } from './text.ts';

/** A wider folder is entered only if the user names it. */
const CHILDREN_MAX = 10_000;

export async function listQueues(scope: Scope, root: string, limit: number | undefined): Promise<Answer> {
  const queues = [];
  for (const path of await findQueues(scope, root)) {
    if (queues.length === limit) break;
    try {
      queues.push(await readQueue(scope, path));
    } catch (error) {
      if (scope.signal.aborted || isRetryable(error)) throw error;
      scope.warn(`Left out ${path}: ${readProblemOf(error)}`);
    }
  }
  const head = ['queue', ...JOB_STATES, 'workers', 'paused'].map((name) => name.toUpperCase());
  const rows = queues.map(({ path, counts, workerCount, isPaused }) => [
    path,
    ...JOB_STATES.map((state) => counts[state]),
    workerCount,
    isPaused ? 'yes' : 'no',
  ]);
  return { out: rows.length > 0 ? table(head, rows) : [`Found no job queue in ${root}`], json: { path: root, queues } };
}

async function findQueues({ client, signal, warn }: Scope, root: string): Promise<string[]> {
  const paths: string[] = [];
  let visited = 0;
  using _line = new ProgressLine(() => `Searched ${counted(visited, 'znode')}, ${counted(paths.length, 'queue')}`);
  const visit = async (path: string): Promise<readonly string[]> => {
    if (isSystemPath(path)) return [];
    const mayList = (count: number) => path === root || count <= CHILDREN_MAX;
    const znode = await readSummary(client.zookeeper, path, { mayList });
    visited++;
    if (marksJobQueue(znode.data)) paths.push(path);
    else if (znode.problem !== undefined) warn(`Left out ${path}: ${znode.problem}`);
    else if (!mayList(znode.stat?.numChildren ?? 0))
      warn(`Left out the large folder ${path}. To search it, run: jobs ${path} queues`);
    else return znode.children;
    return [];
  };
  if ((await client.checkExists(root, { signal })) === undefined) throw notThere('znode', root);
  await walk(root, visit, { signal });
  return paths.sort();
}

const readQueue = ({ client, signal }: Scope, path: string) =>
  withQueue(client, path, async (queue) => {
    const [counts, isPaused, workers] = await Promise.all([
      queue.counts({ signal }),
      queue.isPaused({ signal }),
      queue.getWorkers({ signal }),
    ]);
    return { path, counts, isPaused, workerCount: workers.length };
  });
