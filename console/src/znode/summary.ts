import { hasCode, isRetryable, type Stat, type Watcher, type ZooKeeper } from 'zookeeper-client-ts';
import { isOtherData, isWriteMark, toHex } from 'zookeeper-client-ts/internal';
import { messageOf } from '../wording.ts';

/** What the console keeps of a znode that is not selected. */
export interface Summary {
  /** Undefined if the znode does not exist, or if the server hides it. */
  readonly stat: Stat | undefined;
  /**
   * Sorted, and without the marks of writes, which `stat.numChildren` does not count either. The array stays the same
   * object while the children do.
   */
  readonly children: readonly string[];
  /** Only small data: enough for ids, counters and service instances. */
  readonly data: Buffer | undefined;
  readonly problem: string | undefined;
}

/** Returns undefined for a znode that has not been read yet, and has it read. */
export type LookUp = (path: string) => Summary | undefined;

export const MISSING: Summary = { stat: undefined, children: [], data: undefined, problem: undefined };

const DATA_BYTES_MAX = 4096;

interface ReadOptions {
  readonly watcher?: Watcher;
  readonly old?: Summary | undefined;
  /** Gets the number of children. If it refuses, the summary has none. */
  readonly mayList?: (count: number) => boolean;
}

/** Costs one request for an empty leaf without a watcher, and three at most. Rejects only if the connection is lost. */
export async function readSummary(
  zk: ZooKeeper,
  path: string,
  { watcher, old, mayList = () => true }: ReadOptions = {},
): Promise<Summary> {
  let stat: Stat | undefined;
  try {
    stat = await zk.exists(path, { watcher });
    if (stat === undefined) return MISSING;
    const before = old?.problem === undefined && old?.stat?.aversion === stat.aversion ? old.stat : undefined;
    const hasOldData = before !== undefined && !isOtherData(before, stat);
    const needsData = !hasOldData && stat.dataLength > 0 && stat.dataLength <= DATA_BYTES_MAX;
    const needsList = stat.numChildren > 0 || (watcher !== undefined && ownerOf(stat) === undefined);
    const [read, list] = await Promise.all([
      needsData ? zk.getData(path) : undefined,
      needsList && mayList(stat.numChildren) ? zk.getChildren(path, { watcher }) : undefined,
    ]);
    const { pzxid, cversion } = list?.stat ?? stat;
    // On ClickHouse Keeper a delete leaves pzxid as it is.
    const isSameList = before?.pzxid === pzxid && before.cversion === cversion;
    const names = isSameList ? old?.children : list?.children.sort().filter((name) => !isWriteMark(name));
    const numChildren = (list && names?.length) ?? stat.numChildren;
    return {
      stat: { ...(read?.stat ?? stat), pzxid, cversion, numChildren },
      children: names ?? MISSING.children,
      data: hasOldData ? old?.data : read && Buffer.from(read.data),
      problem: undefined,
    };
  } catch (error) {
    if (hasCode(error, 'NO_NODE')) return MISSING;
    if (isRetryable(error)) throw error;
    return { ...MISSING, stat, problem: readProblemOf(error) };
  }
}

export const readProblemOf = (error: unknown): string =>
  hasCode(error, 'NO_AUTH') ? 'No permission to read this znode.' : messageOf(error);

/** The session of an ephemeral znode. */
export const ownerOf = (stat: Stat | undefined): string | undefined =>
  stat?.ephemeralOwner ? toHex(stat.ephemeralOwner) : undefined;

/** Runs `compute` again and again, until every znode that it looks up has been read. Sets no watch. */
export async function withSummaries<T>(
  zk: ZooKeeper,
  compute: (lookUp: LookUp) => T,
  known = new Map<string, Summary>(),
  read = (path: string) => readSummary(zk, path),
): Promise<T> {
  for (;;) {
    const unread = new Set<string>();
    const result = compute((path) => known.get(path) ?? void unread.add(path));
    if (unread.size === 0) return result;
    await Promise.all([...unread].map(async (path) => known.set(path, await read(path))));
  }
}

/** The position of a name in sorted children, or -1. */
export function indexOfChild(children: readonly string[], name: string): number {
  let [low, high] = [0, children.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((children[middle] ?? '') < name) low = middle + 1;
    else high = middle;
  }
  return children[low] === name ? low : -1;
}
