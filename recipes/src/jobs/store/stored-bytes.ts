/**
 * How many bytes the records of jobs take on the servers. No znode has that sum, and a ticket only has the data's size
 * in whole KiB. So the rest comes from the stats of records, at one request each.
 */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { toEntry } from '../../lifecycle/error-events.ts';
import { Reader } from '../../requests/reader.ts';
import type { Ended } from './keep.ts';
import type { JobLayout } from './layout.ts';
import { type Folder, firstToList, listAll, sizeOf, sum } from './listing.ts';
import { readPrefixed, readTicket, type Ticket } from './ticket.ts';

/** No record is larger. */
export const RECORD_BYTES_MAX = 2 ** 20;
/** No record is smaller. */
export const HEADER_BYTES = 100;

/** Undefined if the record is gone, or if this client may not see it. */
export async function recordBytes(client: CuratorFramework, path: string): Promise<number | undefined> {
  try {
    return (await client.checkExists(path))?.dataLength;
  } catch (error) {
    if (hasCode(error, 'NO_AUTH')) return undefined;
    throw error;
  }
}

/** An amount of unfinished jobs, and the bytes of their records. */
export interface Backlog {
  readonly jobs: number;
  readonly bytes: number;
}

/** Some jobs of a queue. */
export interface Stock {
  readonly client: CuratorFramework;
  readonly layout: JobLayout;
  readonly kind: Ended | 'unfinished';
  readonly folders: readonly Folder[];
}

/** A record that exceeds its ticket by more has got its result since the list. */
const UNFINISHED_REST_BYTES_MAX = 32 * 1024;

/** Lists all the tickets. It is exact for up to `samples` jobs. */
export async function measureBytes({ client, layout, kind, folders }: Stock, samples: number): Promise<number> {
  const names = await listAll(new Reader(client), folders);
  const tickets = names.flatMap((name) => readTicket(name) ?? readPrefixed(name) ?? []);
  // A job that is done may have lost its data.
  const known = ({ kib }: Ticket) => (kind === 'done' ? 0 : kib * 1024);
  const restMax = kind === 'unfinished' ? UNFINISHED_REST_BYTES_MAX : RECORD_BYTES_MAX;
  const sampling = draw(tickets, samples, client.random).map(async (ticket) => {
    const bytes = await recordBytes(client, layout.recordOf(ticket.id));
    return bytes === undefined ? [] : [Math.min(Math.max(bytes - known(ticket), HEADER_BYTES), restMax)];
  });
  const rests = (await Promise.all(sampling)).flat();
  const rest = rests.length === 0 ? HEADER_BYTES : sum(rests) / rests.length;
  return Math.round(sum(tickets.map(known)) + rest * tickets.length);
}

/** Up to `count` of the items, by chance. */
function draw<Item>(items: readonly Item[], count: number, random: () => number): Item[] {
  const rest = [...items];
  const drawn: Item[] = [];
  while (drawn.length < count && rest.length > 0) {
    const index = Math.floor(random() * rest.length);
    drawn.push(rest[index] as Item);
    rest[index] = rest.at(-1) as Item;
    rest.pop();
  }
  return drawn;
}

/** Done, failed and unfinished jobs of this size each still fit into the 160 MiB of the chart's server. */
export const MUCH_BYTES = 50 * 2 ** 20;
/** What a server needs for a job beside the data of its record: two znodes, and their names. */
export const ZNODES_BYTES = 470;
const WARNING_INTERVAL_MS = 3_600_000;
/** A few samples are cheap. One large job among them misleads, so many more confirm a warning. */
const SAMPLES = { first: 16, confirming: 1_024 };
const REMEDIES = {
  done: 'set keepDone.bytes for the workers, or return smaller results',
  failed: 'set keepFailed.bytes for the workers, or retry or remove these jobs',
  unfinished: 'set maxBacklogBytes for the producers, or start more workers',
};

/** Warns of jobs that take much of the servers' memory, and have no limit in bytes. */
export class BytesWarning {
  #warnedAt = Number.NEGATIVE_INFINITY;

  /** Whether the last warning is so recent that no check is needed. */
  isQuiet({ clock }: CuratorFramework): boolean {
    return clock.now() - this.#warnedAt < WARNING_INTERVAL_MS;
  }

  /** Resolves to the estimated bytes of one job. */
  async check(stock: Stock): Promise<number> {
    const { client, layout, kind } = stock;
    const count = sizeOf(stock.folders);
    const estimate = async (folders: readonly Folder[], samples: number) =>
      ZNODES_BYTES + (await measureBytes({ ...stock, folders }, samples)) / Math.max(sizeOf(folders), 1);
    const shuffled = draw(stock.folders, stock.folders.length, client.random);
    let jobBytes = ZNODES_BYTES + HEADER_BYTES;
    if (count * jobBytes < MUCH_BYTES) {
      jobBytes = await estimate(firstToList(shuffled, 4 * SAMPLES.first), SAMPLES.first);
      if (count * jobBytes >= MUCH_BYTES) jobBytes = await estimate(firstToList(shuffled), SAMPLES.confirming);
    }
    if (count * jobBytes < MUCH_BYTES) return jobBytes;
    this.#warnedAt = client.clock.now();
    const size = `about ${Math.round((count * jobBytes) / 2 ** 20)} MiB`;
    const what = `${count} ${kind} jobs take ${size} of the servers' memory, and no limit in bytes is set`;
    client.log('alert', () =>
      toEntry({ recipe: 'JobQueue', path: layout.path }, { what: `${what}: ${REMEDIES[kind]}` }),
    );
    return jobBytes;
  }
}
