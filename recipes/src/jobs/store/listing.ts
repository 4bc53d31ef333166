/** Counts and lists the tickets of a state. */
import type { JobLayout } from './layout.ts';
import type { Reader } from './reader.ts';

/** How many jobs are in each state. */
export interface JobCounts {
  /** They may run now, or wait for an earlier job of their key. */
  readonly waiting: number;
  /** They wait for the end of their delay, or of the pause after a failed attempt. */
  readonly delayed: number;
  readonly running: number;
  readonly failed: number;
  readonly done: number;
}

/** A name in a list, with its length. Long ids only cost another request. */
export const NAME_BYTES = 72;
/** So many names are listed in one round trip, unless a single folder has more. */
const LISTED_NAMES_MAX = 4_096;

export const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0);

/** With multiRead, one request reads the stats of the folders, so the counts are of one moment. */
export async function countJobs(reader: Reader, layout: JobLayout): Promise<JobCounts> {
  const count = async (folders: readonly string[]) => sum(await reader.sizes(folders));
  const [all, running, delayed, failed, done] = await Promise.all([
    count([layout.jobs]),
    count([layout.running]),
    count(layout.foldersOf('delayed')),
    count(layout.foldersOf('failed')),
    count(layout.foldersOf('done')),
  ]);
  return { waiting: Math.max(all - running - delayed - failed - done, 0), delayed, running, failed, done };
}

/** The first folders, as many as one round trip should list. At least one. */
export function firstToList<Folder extends { readonly size: number }>(folders: readonly Folder[]): Folder[] {
  const first: Folder[] = [];
  let names = 0;
  for (const folder of folders) {
    names += folder.size;
    if (names > LISTED_NAMES_MAX && first.length > 0) break;
    first.push(folder);
  }
  return first;
}

export interface Listed {
  readonly folder: string;
  readonly name: string;
}

/** The folders that have children. */
export async function filledFolders(
  reader: Reader,
  folders: readonly string[],
): Promise<{ readonly folder: string; readonly size: number }[]> {
  const sizes = await reader.sizes(folders);
  return folders.map((folder, index) => ({ folder, size: sizes[index] ?? 0 })).filter(({ size }) => size > 0);
}

/** The children of several folders whose names sort first, or last. It holds one list at a time beside them. */
export async function listSorted(
  reader: Reader,
  folders: readonly string[],
  { count, isReversed = false }: { readonly count: number; readonly isReversed?: boolean },
): Promise<Listed[]> {
  const isBefore = (a: string, b: string) => (isReversed ? a > b : a < b);
  const filled = await filledFolders(reader, folders);
  let best: Listed[] = [];
  while (filled.length > 0) {
    const last = best[count - 1]?.name;
    const reading = filled.splice(0, firstToList(filled).length).map(async ({ folder, size }) => {
      for (const name of await reader.children(folder, size * NAME_BYTES))
        if (last === undefined || isBefore(name, last)) best.push({ folder, name });
    });
    await Promise.all(reading);
    best = best.sort((a, b) => (isBefore(a.name, b.name) ? -1 : 1)).slice(0, count);
  }
  return best;
}
