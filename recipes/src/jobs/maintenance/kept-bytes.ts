/** Finds the done or the failed jobs that exceed their limit in bytes. */
import { Reader } from '../../requests/reader.ts';
import type { Keep } from '../store/keep.ts';
import { type Folder, type Listed, NAMES_PER_MS, sizeOf, sum, versionOf } from '../store/listing.ts';
import {
  createdIn,
  HEADER_BYTES,
  listTickets,
  notedBytes,
  RECORD_BYTES_MAX,
  recordBytes,
  SMALL_RECORD_BYTES,
} from '../store/stored-bytes.ts';
import { readPrefixed } from '../store/ticket.ts';
import type { MaintenanceScope } from './scope.ts';

const READS_MAX = 1_024;

export class KeptBytes {
  /** The tickets that exceed the limit together with the younger ones, the very oldest last. */
  surplus: Listed[] = [];
  readonly #scope: MaintenanceScope;
  readonly #reader: Reader;
  readonly #keep: Keep;
  /** By the ticket. A record does not change while its ticket exists. */
  #sizes = new Map<string, number>();
  /** The folders as they were last measured, and the bytes that they had. */
  #measured = { folders: [] as readonly Folder[], bytes: Number.POSITIVE_INFINITY };
  /** They are not measured again before this time, by the monotonic clock. */
  #readAt = Number.NEGATIVE_INFINITY;

  constructor(scope: MaintenanceScope, keep: Keep) {
    this.#scope = scope;
    this.#reader = new Reader(scope.client);
    this.#keep = keep;
  }

  /** Resolves to the time after which it must be called again, even if nothing changes. */
  async update(folders: readonly Folder[]): Promise<number> {
    const { clock } = this.#scope.client;
    if (Math.min(this.#bytesMaxOf(folders), this.#bytesMaxByDefault(folders)) <= this.#keep.bytes) this.surplus = [];
    else if (versionOf(folders) !== versionOf(this.#measured.folders)) {
      const waitMs = this.#readAt - clock.now();
      if (waitMs > 0) return waitMs;
      this.#measured = { folders, bytes: await this.#measure(folders) };
      this.#readAt = clock.now() + sizeOf(folders) / NAMES_PER_MS;
    }
    return Number.POSITIVE_INFINITY;
  }

  /** Supposes that each job which was not measured is of the largest size. So small jobs are listed rarely. */
  #bytesMaxOf(folders: readonly Folder[]): number {
    const measured = this.#measured;
    const newJobs = folders.map((now) => {
      const created = createdIn([now]) - createdIn(measured.folders.filter(({ folder }) => folder === now.folder));
      // The counter wraps.
      return created >= 0 ? Math.min(created, now.size) : now.size;
    });
    return Math.min(sizeOf(folders) * RECORD_BYTES_MAX, measured.bytes + sum(newJobs) * RECORD_BYTES_MAX);
  }

  /** A folder's version counts its large jobs. So a queue of small ones is never listed. */
  #bytesMaxByDefault(folders: readonly Folder[]): number {
    if (!this.#keep.isDefault) return Number.POSITIVE_INFINITY;
    const large = sum(folders.map(({ size, stat }) => Math.min(size, stat.version >>> 0)));
    return Math.min(sizeOf(folders), this.#keep.count) * SMALL_RECORD_BYTES + large * RECORD_BYTES_MAX;
  }

  async #measure(folders: readonly Folder[]): Promise<number> {
    const tickets = (await listTickets(this.#reader, folders)).sort((a, b) => (a.name < b.name ? 1 : -1));
    const sizes = new Map(tickets.map(({ name }) => [name, this.#sizes.get(name) ?? Number.NaN]));
    const unread = tickets.filter(({ name }) => !this.#sizes.has(name));
    const read = async (ticket: Listed) => sizes.set(ticket.name, await this.#bytesOf(ticket));
    while (unread.length > 0) await Promise.all(unread.splice(0, READS_MAX).map(read));
    this.#sizes = sizes;
    let total = 0;
    this.surplus = tickets.filter(({ name }) => {
      const bytes = sizes.get(name) ?? 0;
      total += bytes;
      return bytes > 0 && total > this.#keep.bytes;
    });
    return total;
  }

  /** 0 for a job that the limit does not concern. */
  async #bytesOf(listed: Listed): Promise<number> {
    const { client, layout } = this.#scope;
    const noted = await notedBytes(this.#reader, listed);
    const ticket = noted > 0 || this.#keep.isDefault ? undefined : readPrefixed(listed.name);
    if (ticket === undefined) return noted;
    return (await recordBytes(client, layout.recordOf(ticket.id))) ?? ticket.kib * 1024 + HEADER_BYTES;
  }
}
