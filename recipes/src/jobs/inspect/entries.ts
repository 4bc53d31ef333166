/** Reads the records of listed jobs, a few at a time. */
import { hasCode } from 'zookeeper-client-ts';
import { toGroups } from '../../requests/batches.ts';
import type { Reader } from '../../requests/reader.ts';
import type { JobLayout } from '../store/layout.ts';
import type { Claim } from '../store/locate.ts';
import { decodeRecord, type JobRecord } from '../store/record.ts';
import { RECORD_BYTES_MAX } from '../store/stored-bytes.ts';
import { readPrefixed, readTicket, type Ticket, timeOf } from '../store/ticket.ts';
import type { JobState } from './job-info.ts';

/** A job as a list shows it. */
export interface JobEntry {
  readonly ticket: Ticket;
  readonly claim?: Claim;
  readonly end?: JobRecord['end'];
}

/** The records of so many jobs are in memory at once, and so many bytes. */
const GROUP_MAX = { jobs: 512, bytes: 64 * 2 ** 20 };
/** Room for the stored error of a job that has been tried. */
const ERROR_BYTES = 16 * 1024;

export const toEntries = (names: readonly string[], state: JobState): JobEntry[] =>
  names.flatMap((name) => {
    const ticket = readTicket(name) ?? readPrefixed(name);
    const end = state === 'done' || state === 'failed' ? { state, at: timeOf(name) } : undefined;
    return ticket ? [{ ticket, end }] : [];
  });

/** No ticket tells the size of a result, so each gets a request of its own. */
const bytesOf = ({ ticket, end }: JobEntry): number =>
  end?.state === 'done' ? RECORD_BYTES_MAX : (ticket.kib + 1) * 1024 + (ticket.attempts && ERROR_BYTES);

/** For a caller that keeps only some of the records. */
export const inSmallGroups = (entries: readonly JobEntry[]): Iterable<JobEntry[]> =>
  toGroups(entries, GROUP_MAX.bytes, (entry) => Math.max(bytesOf(entry), GROUP_MAX.bytes / GROUP_MAX.jobs));

export const inGroups = <Item>(jobs: readonly Item[]): Iterable<Item[]> => toGroups(jobs, GROUP_MAX.jobs);

/** For a record that this client may not read, it gives what the ticket says. */
export async function readRecord(reader: Reader, layout: JobLayout, entry: JobEntry): Promise<JobRecord | undefined> {
  const { ticket, end } = entry;
  try {
    const znode = await reader.data(layout.recordOf(ticket.id), bytesOf(entry));
    return znode && decodeRecord(znode.data, ticket);
  } catch (error) {
    if (hasCode(error, 'NO_AUTH')) return { ticket, addedAt: ticket.dueAt, data: undefined, end };
    throw error;
  }
}
