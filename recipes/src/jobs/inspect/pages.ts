/**
 * Pages of tickets. ZooKeeper lists only whole folders, and any folder may hold the first ticket. So an exact order
 * costs all names of a state. Only the first ones stay in memory, and they serve the next pages until something changes.
 *
 * What must always hold: the order depends neither on the page nor on the size of the state. So pages of a quiet queue
 * neither repeat nor skip a ticket.
 */
import type { Reader } from '../../requests/reader.ts';
import { type Folder, firstToList, listAll, sizeOf, versionOf } from '../store/listing.ts';
import { isThrottled, timeOf } from '../store/ticket.ts';

export interface Page {
  readonly offset: number;
  /** May be infinite. */
  readonly limit: number;
}

/** Tickets that are sorted together. */
export interface Section {
  readonly folders: readonly Folder[];
  /** `ticket` ignores the time in front of a name. */
  readonly order: 'ticket' | 'time' | 'newest';
  /** Of the names with a time in front, it has only those on one side of this time. */
  readonly cut?: { readonly side: 'upTo' | 'after'; readonly time: number } | undefined;
  /** Of the names with a time in front, it has only the throttled ones, or none of those. */
  readonly throttled?: 'only' | 'none' | undefined;
  /** Up to `count` names that it leaves out. */
  readonly except?: { readonly count: number; readonly has: (name: string) => boolean } | undefined;
}

/** The first names of a section, in its order. */
interface Head {
  /** Differs when the section's folders have changed. */
  readonly version: string;
  readonly names: readonly string[];
  readonly isWhole: boolean;
  /** The nearest times on both sides of the cut. Any cut between them gives the same names. */
  readonly gap: { readonly from: number; readonly below: number };
}

export const OFFSET_MAX = 100_000;
/** About 1.5 MB. One round trip lists so many names, or one folder, and a head has room for at least as many. */
const BATCH_NAMES = 25_000;
/** So many names serve every page of up to 10,000. A longer head does not stay in memory. */
const LONG_HEAD_NAMES = OFFSET_MAX + 10_000;

const TIME_PREFIX = /^\w{9}-/;
const keyOf = (name: string, order: Section['order']): string =>
  order === 'ticket' ? name.replace(TIME_PREFIX, '') : name;

export class Pages {
  /** By the place of their sections in the last call. */
  readonly #heads: (Head | undefined)[] = [];

  /** The names on a page of the sections, which follow each other. */
  async read(reader: Reader, sections: AsyncIterable<Section> | Section[], { offset, limit }: Page): Promise<string[]> {
    let page: string[] = [];
    if (limit <= 0) return page;
    let [skip, place] = [offset, 0];
    for await (const section of sections) {
      const { except } = section;
      const end = skip + limit - page.length;
      const head = await headOf(reader, section, end + (except?.count ?? 0), this.#heads[place]);
      this.#heads[place++] = head.names.length > LONG_HEAD_NAMES ? undefined : head;
      const names = except === undefined ? head.names : head.names.filter((name) => !except.has(name));
      page = page.concat(names.slice(skip, end));
      if (page.length === limit) break;
      skip = Math.max(skip - names.length, 0);
    }
    return page;
  }
}

/** Yields all names of the sections in their order. Each part costs a list of its section. */
export async function* walk(reader: Reader, sections: AsyncIterable<Section> | Section[]): AsyncGenerator<string[]> {
  for await (const section of sections) {
    let after: string | undefined;
    // Producers may add more quickly than we read.
    for (let left = sizeOf(section.folders); left > 0; left -= LONG_HEAD_NAMES) {
      const { names, isWhole } = await listHead(reader, section, LONG_HEAD_NAMES, after);
      yield names.filter((name) => !section.except?.has(name));
      if (isWhole) break;
      after = keyOf(names.at(-1) as string, section.order);
    }
  }
}

/** At least `count` names, if the section has them. */
async function headOf(reader: Reader, section: Section, count: number, last: Head | undefined): Promise<Head> {
  const { folders, order, cut, throttled } = section;
  // ClickHouse Keeper counts no deletion in `pzxid`.
  const version = `${order} ${cut?.side} ${throttled} ${sizeOf(folders)} ${versionOf(folders)}`;
  const isCurrent = last?.version === version && (!cut || (last.gap.from <= cut.time && cut.time < last.gap.below));
  if (isCurrent && (last.isWhole || last.names.length >= count)) return last;
  // So a walk through all pages lists the folders at most twice.
  const room = count <= BATCH_NAMES ? BATCH_NAMES : Math.max(count, LONG_HEAD_NAMES);
  return { version, ...(await listHead(reader, section, room)) };
}

async function listHead(
  reader: Reader,
  { folders, order, cut, throttled }: Section,
  room: number,
  after?: string,
): Promise<Omit<Head, 'version'>> {
  const gap = { from: Number.NEGATIVE_INFINITY, below: Number.POSITIVE_INFINITY };
  const isInside = (name: string): boolean => {
    if (!TIME_PREFIX.test(name)) return true;
    if (throttled !== undefined && isThrottled(name) !== (throttled === 'only')) return false;
    if (cut === undefined) return true;
    const time = timeOf(name);
    if (time > cut.time) gap.below = Math.min(gap.below, time);
    else gap.from = Math.max(gap.from, time);
    return cut.side === (time > cut.time ? 'after' : 'upTo');
  };
  const precedes = (a: string, b: string): boolean => (order === 'newest' ? a > b : a < b);
  const first: { readonly name: string; readonly key: string }[] = [];
  for (const rest = [...folders]; rest.length > 0;) {
    const last = first[room - 1];
    for (const name of await listAll(reader, rest.splice(0, firstToList(rest, BATCH_NAMES).length))) {
      const key = keyOf(name, order);
      if (after !== undefined && !precedes(after, key)) continue;
      if (isInside(name) && (last === undefined || precedes(key, last.key))) first.push({ name, key });
    }
    first.sort((a, b) => (precedes(a.key, b.key) ? -1 : 1)).splice(room);
  }
  return { names: first.map(({ name }) => name), isWhole: first.length < room, gap };
}
