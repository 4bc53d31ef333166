/**
 * Pages of tickets. ZooKeeper lists only whole folders, and any folder may hold the first ticket. So an exact order
 * costs all names of a state. A long state is paged folder by folder instead, and the stats say which folders to list.
 *
 * What must always hold: the order depends only on the folders, and not on the page. So pages of a quiet queue neither
 * repeat nor skip a ticket.
 */
import { type Folder, firstToList, listAll, sizeOf, versionOf } from '../store/listing.ts';
import type { Reader } from '../store/reader.ts';

export interface Page {
  readonly offset: number;
  readonly limit: number;
}

/** Tickets that are sorted together, unless they are too many. */
export interface Section {
  readonly folders: readonly Folder[];
  /** `ticket` ignores the time in front of a name. */
  readonly order: 'ticket' | 'time' | 'newest';
  /** With it, the stats don't tell where a page begins, so the folders before the page are listed too. */
  readonly filter?: ((name: string) => boolean) | undefined;
}

export const OFFSET_MAX = 100_000;
export const LIMIT_MAX = 10_000;
/** About 1.5 MB of names. The done jobs that a queue keeps by default are well below it. */
const SORTED_MAX = 25_000;
/** Short folders of a long section are listed together, up to so many names. */
const PART_NAMES_MAX = 1_024;

const TIME_PREFIX = /^\w{9}-/;

export const isSortable = (folders: readonly Folder[]): boolean => sizeOf(folders) <= SORTED_MAX;

export class Pages {
  /** The last list, as far as a page can reach. The next page probably needs it again. */
  #last: { readonly key: string; readonly names: readonly string[]; readonly isWhole: boolean } | undefined;

  /** The names on a page of the sections, which follow each other. */
  async read(reader: Reader, sections: AsyncIterable<Section> | Section[], { offset, limit }: Page): Promise<string[]> {
    let page: string[] = [];
    if (limit <= 0) return page;
    let skip = offset;
    for await (const section of sections) {
      const { filter } = section;
      for (const folders of partsOf(section.folders)) {
        if (filter === undefined && sizeOf(folders) <= skip) {
          skip -= sizeOf(folders);
          continue;
        }
        const sorted = await this.#sorted(reader, { ...section, folders });
        const names = filter === undefined ? sorted : sorted.filter(filter);
        page = page.concat(names.slice(skip, skip + limit - page.length));
        if (page.length === limit) return page;
        skip = Math.max(skip - names.length, 0);
      }
    }
    return page;
  }

  async #sorted(reader: Reader, { folders, order, filter }: Section): Promise<readonly string[]> {
    const key = `${order} ${versionOf(folders)}`;
    const last = this.#last;
    if (last?.key === key && (last.isWhole || filter === undefined)) return last.names;
    const names = sort(await listAll(reader, folders), order);
    const reachable = names.slice(0, OFFSET_MAX + LIMIT_MAX);
    this.#last = { key, names: reachable, isWhole: reachable.length === names.length };
    return names;
  }
}

function* partsOf(folders: readonly Folder[]): Generator<Folder[]> {
  const namesMax = isSortable(folders) ? SORTED_MAX : PART_NAMES_MAX;
  for (const rest = [...folders]; rest.length > 0; ) yield rest.splice(0, firstToList(rest, namesMax).length);
}

function sort(names: string[], order: Section['order']): string[] {
  if (order === 'newest') return names.sort().reverse();
  if (order === 'time' || !names.some((name) => TIME_PREFIX.test(name))) return names.sort();
  const keyed = names.map((name) => ({ name, key: name.replace(TIME_PREFIX, '') }));
  return keyed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ name }) => name);
}
