/**
 * Counts the tickets whose time has passed: delayed jobs that are due, or finished ones that are too old. Readers need
 * that only where no worker moves them.
 *
 * It takes a list of every folder, and an autoscaler asks again and again. So the times in long folders are remembered,
 * at 8 bytes a ticket, until the folder changes.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { getOrCreate, stepsBetween } from 'zookeeper-client-ts/internal';
import { type Folder, firstToList, listFolder, sum } from '../store/listing.ts';
import { timeOf } from '../store/ticket.ts';
import type { Survey } from './survey.ts';

export interface Passed {
  readonly count: number;
  /** The earliest of those times. Infinite if there is none. */
  readonly firstAt: number;
  /** The folders that have such tickets. */
  readonly folders: readonly Folder[];
}

interface Times {
  readonly listed: Folder;
  readonly sorted: Float64Array;
}

/** A shorter folder is listed for each call. */
const LONG_NAMES_MIN = 256;
/** Of the long folders that have only grown, one call lists so many names, or one folder. The next call goes on. */
const GROWN_NAMES_MAX = 25_000;
const REMEMBERED_FOLDERS_MAX = 256;

/** By the folder's path, the oldest list first. A client's queues share it, because a program may make one for each call. */
const remembered = new WeakMap<CuratorFramework, Map<string, Times>>();

/** In a long state that keeps growing, the count may lack tickets that were added during the last 16 calls. */
export async function passedIn({ client, reader }: Survey, folders: readonly Folder[], time: number): Promise<Passed> {
  const known = getOrCreate(remembered, client, () => new Map<string, Times>());
  const grown = [...known.values()].flatMap(({ listed }) =>
    folders.filter((folder) => hasNoDeletes(listed, folder) && folder.size > listed.size),
  );
  const refreshed = firstToList(grown, GROWN_NAMES_MAX);
  const timesOf = async (folder: Folder): Promise<Float64Array> => {
    const last = known.get(folder.folder);
    if (last !== undefined && hasNoDeletes(last.listed, folder) && !refreshed.includes(folder)) return last.sorted;
    const sorted = Float64Array.from(await listFolder(reader, folder), timeOf).sort();
    known.delete(folder.folder);
    if (folder.size >= LONG_NAMES_MIN) known.set(folder.folder, { listed: folder, sorted });
    for (const path of known.keys()) if (known.size > REMEMBERED_FOLDERS_MAX) known.delete(path);
    return sorted;
  };
  const lists = await Promise.all(folders.map(timesOf));
  // A list is later than its folder's stat.
  const counts = folders.map(({ size }, index) => Math.min(countUpTo(lists[index] ?? [], time), size));
  return {
    count: sum(counts),
    firstAt: lists.reduce((first, [at = first]) => (at <= time ? Math.min(first, at) : first), Infinity),
    folders: folders.filter((_, index) => counts[index] !== 0),
  };
}

/** Each create and each delete of a child raises `cversion`, a 32-bit number. */
function hasNoDeletes(was: Folder, is: Folder): boolean {
  const isSame = was.folder === is.folder && was.stat.czxid === is.stat.czxid;
  return isSame && stepsBetween(was.stat.cversion, is.stat.cversion) === is.size - was.size;
}

function countUpTo(sorted: ArrayLike<number>, time: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] as number) <= time) low = middle + 1;
    else high = middle;
  }
  return low;
}
