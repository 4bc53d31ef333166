/** Counts and lists the tickets of a state. */
import type { Stat } from 'zookeeper-client-ts';
import { toGroups } from '../../requests/batches.ts';
import type { Reader } from '../../requests/reader.ts';
import type { JobLayout } from './layout.ts';

/** How many jobs are in each state. */
export interface JobCounts {
  /** They may run now, or wait for an earlier job of their key. */
  readonly waiting: number;
  /**
   * They wait for the end of their delay, or of the pause after a failed attempt.
   * The count also has the next job of each key that is at its limit.
   */
  readonly delayed: number;
  /** They wait for the jobs that their option `after` names. */
  readonly dependent: number;
  readonly running: number;
  readonly failed: number;
  readonly done: number;
}

/** A name in a list, with its length. Long ids only cost another request. */
export const NAME_BYTES = 72;
/** With an id and a key of 256 escaped characters each. */
const NAME_BYTES_MAX = 3_200;
/** A list that is repeated waits so long that it takes no more names than these. */
export const NAMES_PER_MS = 20;
/** So many names are listed in one round trip, unless a single folder has more. */
const LISTED_NAMES_MAX = 4_096;

export const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0);

/** With multiRead, one request reads the stats of the folders, so the counts are of one moment. */
export async function countJobs(reader: Reader, layout: JobLayout): Promise<JobCounts> {
  const count = async (folders: readonly string[]) => sum(await reader.sizes(folders));
  const [all, running, delayed, dependent, failed, done] = await Promise.all([
    count([layout.jobs]),
    count([layout.running]),
    count(layout.foldersOf('delayed')),
    count(layout.foldersOf('dependent')),
    count(layout.foldersOf('failed')),
    count(layout.foldersOf('done')),
  ]);
  return toCounts(all, { delayed, dependent, running, failed, done });
}

/** The records that are in no other state are waiting. */
export function toCounts(records: number, others: Omit<JobCounts, 'waiting'>): JobCounts {
  const { delayed, dependent, running, failed, done } = others;
  return { waiting: Math.max(records - sum(Object.values(others)), 0), delayed, dependent, running, failed, done };
}

/** The first folders, as many as one round trip should list. At least one. */
export function firstToList<Sized extends { readonly size: number }>(
  folders: readonly Sized[],
  namesMax = LISTED_NAMES_MAX,
): Sized[] {
  const [first = []] = toGroups(folders, namesMax, ({ size }) => size);
  return first;
}

export interface Listed {
  readonly folder: string;
  readonly name: string;
}

/** A folder that has children. */
export interface Folder {
  readonly folder: string;
  readonly size: number;
  readonly stat: Stat;
}

export const sizeOf = (folders: readonly Folder[]): number => sum(folders.map(({ size }) => size));

/** The same text for as long as the folders have the same children. */
export const versionOf = (folders: readonly Folder[]): string =>
  folders.map(({ folder, stat }) => `${folder} ${stat.pzxid}`).join();

/** The folders that have children. */
export async function filledFolders(reader: Reader, folders: readonly string[]): Promise<Folder[]> {
  const znodes = await Promise.all(folders.map((folder) => reader.data(folder)));
  return folders.flatMap((folder, index) => {
    const stat = znodes[index]?.stat;
    return stat?.numChildren ? [{ folder, size: stat.numChildren, stat }] : [];
  });
}

/** It expects the longest names, because a reply that is too long is sent whole, and then asked for again. */
export const listFolder = (reader: Reader, { folder, size }: Folder): Promise<string[]> =>
  reader.children(folder, size * NAME_BYTES_MAX);

export async function listAll(reader: Reader, folders: readonly Folder[]): Promise<string[]> {
  return (await Promise.all(folders.map((folder) => listFolder(reader, folder)))).flat();
}

/** The children of several folders whose names sort first, behind `after`. It holds one list at a time beside them. */
export async function listSorted(
  reader: Reader,
  folders: readonly string[],
  { count, after = '' }: { readonly count: number; readonly after?: string },
): Promise<Listed[]> {
  const filled = await filledFolders(reader, folders);
  let best: Listed[] = [];
  while (filled.length > 0) {
    const last = best[count - 1]?.name;
    const reading = filled.splice(0, firstToList(filled).length).map(async (each) => {
      for (const name of await listFolder(reader, each))
        if (name > after && (last === undefined || name < last)) best.push({ folder: each.folder, name });
    });
    await Promise.all(reading);
    best = best.sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, count);
  }
  return best;
}
