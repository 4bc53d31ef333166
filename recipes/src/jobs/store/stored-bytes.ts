/**
 * How many bytes the records of jobs take on the servers. No znode has that sum. A ticket's name has the size of the data
 * in whole KiB, and a finished ticket holds the size of its record.
 *
 * A finished ticket may also be empty. Its job was stored without a default limit in bytes, and counts towards none.
 */

import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { compareCounters, internalsOf } from 'zookeeper-client-ts/internal';
import type { Reader } from '../../requests/reader.ts';
import type { JobLayout } from './layout.ts';
import { type Folder, firstToList, type Listed, listFolder, sizeOf, sum } from './listing.ts';
import { readPrefixed, readTicket } from './ticket.ts';

export const MIB = 2 ** 20;
/** No record is larger. */
export const RECORD_BYTES_MAX = MIB;
/** So many records of this size as a queue keeps by default fit its limit. Each larger done one writes to its ticket's folder. */
export const SMALL_RECORD_BYTES = 3 * 1024;
/** No record is smaller. */
export const HEADER_BYTES = 100;

/** An amount of unfinished jobs, and the bytes of their records. */
export interface Backlog {
  readonly jobs: number;
  readonly bytes: number;
}

const unlessHidden = (error: unknown) => (hasCode(error, 'NO_AUTH') ? undefined : Promise.reject(error));

/** It costs a request. Undefined if the record is gone, or if this client may not see it. */
export async function recordBytes(client: CuratorFramework, path: string): Promise<number | undefined> {
  return (await client.checkExists(path).catch(unlessHidden))?.dataLength;
}

/** What a finished ticket says of its record. 0 if it is empty, gone or hidden. */
export async function notedBytes(reader: Reader, { folder, name }: Listed): Promise<number> {
  const bytes = Number((await reader.data(`${folder}/${name}`).catch(unlessHidden))?.data.toString());
  return bytes > 0 ? Math.min(bytes, RECORD_BYTES_MAX) : 0;
}

export async function listTickets(reader: Reader, folders: readonly Folder[]): Promise<Listed[]> {
  const listing = folders.map(async (each) =>
    (await listFolder(reader, each)).map((name) => ({ folder: each.folder, name })),
  );
  return (await Promise.all(listing)).flat();
}

/** How many children the folders have ever got. A `cversion` counts each creation and each deletion. The sum falls when it wraps. */
export const createdIn = (folders: readonly Folder[]): number =>
  sum(folders.map(({ stat }) => compareCounters(stat.cversion, -stat.numChildren) / 2));

/** The unfinished or the failed jobs of a queue. */
export interface Stock {
  readonly client: CuratorFramework;
  readonly reader: Reader;
  readonly layout: JobLayout;
  readonly kind: 'unfinished' | 'failed';
  readonly folders: readonly Folder[];
}

/** So many jobs are measured exactly. Of more, so many are read. */
const SAMPLES = { unfinished: 64, failed: 1_024 };
/** By so much a record exceeds what its ticket says, unless it has an error or a result. */
const USUAL_REST_BYTES_MAX = 2 * 1024;
const REST_BYTES_MAX = 32 * 1024;

/**
 * Jobs are spread evenly, so some folders of a long queue stand for all. A few large jobs can mislead such a sample.
 * @param doubtedFrom if the sample suggests so many bytes, all folders are listed
 */
export async function measureBytes(stock: Stock, doubtedFrom: number): Promise<number> {
  const { client, reader, kind, folders } = stock;
  const measure = async (some: readonly Folder[]) =>
    await (kind === 'failed' ? failedBytes : unfinishedBytes)(stock, await listTickets(reader, some));
  if (doubtedFrom > 0 && firstToList(folders).length < folders.length) {
    const shuffled = folders
      .map((folder) => ({ ...folder, rank: internalsOf(client).random() }))
      .sort((a, b) => a.rank - b.rank);
    const sample = firstToList(shuffled);
    const bytes = ((await measure(sample)) * sizeOf(folders)) / sizeOf(sample);
    if (bytes < doubtedFrom) return bytes;
  }
  return await measure(folders);
}

async function unfinishedBytes({ client, reader, layout }: Stock, listed: readonly Listed[]): Promise<number> {
  const jobs = listed.flatMap(({ folder, name }) => {
    const ticket = readTicket(name) ?? readPrefixed(name);
    return ticket === undefined ? [] : [{ folder, name, id: ticket.id, known: ticket.kib * 1024 }];
  });
  const restOf = async ({ folder, name, id, known }: (typeof jobs)[number]) => {
    const rest = ((await recordBytes(client, layout.recordOf(id))) ?? 0) - known;
    // A job that has ended since the list may have got a large result, and would stand for many.
    const hasMoved = rest > USUAL_REST_BYTES_MAX && !(await reader.has(`${folder}/${name}`));
    return hasMoved ? HEADER_BYTES : Math.min(Math.max(rest, HEADER_BYTES), REST_BYTES_MAX);
  };
  return sum(jobs.map(({ known }) => known)) + (await estimateSum(jobs, SAMPLES.unfinished, () => 1, restOf));
}

function failedBytes({ reader }: Stock, listed: readonly Listed[]): Promise<number> {
  const weightOf = ({ name }: Listed) => 1 + (readPrefixed(name)?.kib ?? 0);
  return estimateSum(listed, SAMPLES.failed, weightOf, (ticket) => notedBytes(reader, ticket));
}

/** Cuts the items into runs of about equal weight, and reads the last of each. So no heavy item is missed. */
async function estimateSum<Item>(
  items: readonly Item[],
  samples: number,
  weightOf: (item: Item) => number,
  read: (item: Item) => Promise<number>,
): Promise<number> {
  const weights = items.map(weightOf);
  const step = items.length > samples ? sum(weights) / samples : 0;
  const runs: Promise<number>[] = [];
  let run = 0;
  for (const [index, weight] of weights.entries()) {
    run += weight;
    if (run < step && index < items.length - 1) continue;
    const factor = run / weight;
    runs.push(read(items[index] as Item).then((value) => value * factor));
    run = 0;
  }
  return sum(await Promise.all(runs));
}
