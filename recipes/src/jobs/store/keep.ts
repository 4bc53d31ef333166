/**
 * Which finished jobs a queue keeps. The worker that removes the others stores its limits, so that producers and
 * readers need not be given them:
 *
 *     <path>/done, <path>/failed      {"count":0,"ageMs":86400000}; a limit that is infinite is null
 *
 * Empty data stands for the defaults. A job is then kept until it is removed.
 *
 * What must always hold: a job past the stored limits is absent, although its znodes linger. Only `result` sees it.
 */
import type { Reader } from '../../requests/reader.ts';
import type { JobLayout } from './layout.ts';
import { type Folder, filledFolders, listAll, sizeOf } from './listing.ts';
import type { JobRecord } from './record.ts';
import { MIB } from './stored-bytes.ts';
import { withTime } from './ticket.ts';

export type Ended = 'done' | 'failed';
export const ENDED: readonly Ended[] = ['done', 'failed'];

/** Each limit may be infinite. */
export interface Keep {
  readonly count: number;
  readonly ageMs: number;
  readonly bytes: number;
  /** The program has set no limit. Only then `bytes` spares the jobs whose tickets have no size: see `stored-bytes.ts`. */
  readonly isDefault?: boolean;
}

/** Only the worker knows the sizes of the jobs. */
export type StoredKeep = Pick<Keep, 'count' | 'ageMs'>;

const NO_LIMIT = Number.POSITIVE_INFINITY;

export const DEFAULT_KEEP: Readonly<Record<Ended, Keep>> = {
  done: { count: 10_000, ageMs: 86_400_000, bytes: 32 * MIB, isDefault: true },
  failed: { count: NO_LIMIT, ageMs: NO_LIMIT, bytes: NO_LIMIT },
};

/** A finished job's znodes stay at least so long, so that whoever added it can fetch the result. */
export const LINGER_MS = 3_500;
/** One job's rank among more finished jobs than these is not worth a list. It is kept until it is removed. */
const RANKED_MAX = 4_096;

export function encodeKeep(state: Ended, { count, ageMs, bytes }: Keep): string {
  const defaults = DEFAULT_KEEP[state];
  const stored = { count: ageMs === 0 || bytes === 0 ? 0 : count, ageMs };
  return stored.count === defaults.count && ageMs === defaults.ageMs ? '' : JSON.stringify(stored);
}

export async function readKeep(reader: Reader, layout: JobLayout, state: Ended): Promise<StoredKeep> {
  const text = (await reader.data(layout.parentOf(state)))?.data.toString();
  const toLimit = (value: unknown) => (typeof value === 'number' && value >= 0 ? value : NO_LIMIT);
  try {
    const { count, ageMs } = text ? JSON.parse(text) : {};
    return { count: toLimit(count), ageMs: toLimit(ageMs) };
  } catch {
    // Somebody else has written it, and the next first worker mends that.
    return { count: NO_LIMIT, ageMs: NO_LIMIT };
  }
}

/** Says when jobs become absent. It reads each thing once, so it serves one call or one transaction. */
export class Expiry {
  readonly #reader: Reader;
  readonly #layout: JobLayout;
  readonly #keep: Readonly<Record<Ended, StoredKeep>>;
  readonly #newestSurplus: Partial<Record<Ended, Promise<string | undefined>>> = {};

  constructor(reader: Reader, layout: JobLayout, keep: Readonly<Record<Ended, StoredKeep>>) {
    this.#reader = reader;
    this.#layout = layout;
    this.#keep = keep;
  }

  static async read(reader: Reader, layout: JobLayout): Promise<Expiry> {
    const [done, failed] = await Promise.all([readKeep(reader, layout, 'done'), readKeep(reader, layout, 'failed')]);
    return new Expiry(reader, layout, { done, failed });
  }

  /** The time from which the job is absent, by the servers' clock. Infinite if no limit applies to it. */
  async of(record: JobRecord | undefined): Promise<number> {
    if (record?.end === undefined) return NO_LIMIT;
    const { state, at } = record.end;
    const { count, ageMs } = this.#keep[state];
    if (count === 0) return 0;
    if (count >= RANKED_MAX) return at + ageMs;
    this.#newestSurplus[state] ??= filledFolders(this.#reader, this.#layout.foldersOf(state)).then((folders) =>
      this.#nameAfter(folders, count),
    );
    const surplus = await this.#newestSurplus[state];
    return surplus !== undefined && withTime(at, record.ticket) <= surplus ? 0 : at + ageMs;
  }

  async #nameAfter(folders: readonly Folder[], count: number): Promise<string | undefined> {
    const size = sizeOf(folders);
    if (size <= count || size > RANKED_MAX) return undefined;
    return (await listAll(this.#reader, folders)).sort().at(-count - 1);
  }
}
