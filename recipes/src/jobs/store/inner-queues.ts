/** Finds a queue that is stored in the own folders of a job queue, where `destroy` would delete it. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { toGroups } from '../../requests/batches.ts';
import { Reader } from '../../requests/reader.ts';
import { ITEM_NAME, isJobQueue, isOfJobQueue } from '../../work/queue-paths.ts';
import type { JobLayout } from './layout.ts';
import { decodeRecord } from './record.ts';
import { decodeSchedule } from './stored-schedule.ts';
import { readPrefixed, readTicket } from './ticket.ts';

const LISTS_MAX = 1_000;

/** Resolves to its path. @param names the children of the queue's path */
export async function findInnerQueue(
  client: CuratorFramework,
  layout: JobLayout,
  names: readonly string[],
): Promise<string | undefined> {
  const reader = new Reader(client);
  // The program names the children of these, so only the data tells ours from an item.
  const named = new Map<string, (data: Buffer) => unknown>([
    [layout.jobs, decodeRecord],
    [layout.keys, (data) => /^-?\d+$/.test(data.toString())],
    [layout.permits, (data) => data.indexOf('{"seats":') === 0],
    [layout.schedules, decodeSchedule],
  ]);
  const isQueue = async (path: string, children: readonly string[]): Promise<boolean> => {
    if (children.includes('workers') && (await isJobQueue(client, path))) return true;
    const items = children.filter((name) => ITEM_NAME.test(name));
    const isOurs = named.get(path);
    if (isOurs === undefined) return items.length > 0;
    for (const name of items) {
      const znode = await reader.data(`${path}/${name}`);
      if (znode !== undefined && !isOurs(znode.data)) return true;
    }
    return false;
  };
  const search = async (paths: readonly string[]): Promise<string | undefined> => {
    for (const group of toGroups(paths, LISTS_MAX)) {
      const lists = await Promise.all(group.map(async (path) => ({ path, children: await reader.children(path) })));
      const filled = lists.filter(({ children }) => children.length > 0);
      for (const { path, children } of filled) if (await isQueue(path, children)) return path;
      const below = filled.flatMap(({ path, children }) =>
        children.filter((name) => !(readTicket(name) ?? readPrefixed(name))).map((name) => `${path}/${name}`),
      );
      const inner = await search(below);
      if (inner !== undefined) return inner;
    }
    return undefined;
  };
  return await search(names.filter(isOfJobQueue).map((name) => layout.pathOf(name)));
}
