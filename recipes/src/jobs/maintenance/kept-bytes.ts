/** Follows the bytes of the done or the failed jobs: exactly if they have a limit, and otherwise by rare samples. */
import { Reader } from '../../requests/reader.ts';
import type { Ended } from '../store/keep.ts';
import { type Folder, listAll, NAMES_PER_MS, sizeOf, versionOf } from '../store/listing.ts';
import { BytesWarning, HEADER_BYTES, MUCH_BYTES, RECORD_BYTES_MAX, recordBytes } from '../store/stored-bytes.ts';
import { readPrefixed } from '../store/ticket.ts';
import type { MaintenanceScope } from './scope.ts';

const STATS_MAX = 256;
/** Without a limit, jobs whose number has not doubled are sampled so rarely. */
const SAMPLE_INTERVAL_MS = 60_000;

export class KeptBytes {
  /** The newest ticket that exceeds the limit, together with the younger ones. It must go, and so must all older ones. */
  newestSurplus: string | undefined;
  readonly #scope: MaintenanceScope;
  readonly #state: Ended;
  readonly #limit: number;
  readonly #warning = new BytesWarning();
  /** By the ticket. A record does not change while its ticket exists. */
  #sizes = new Map<string, number>();
  /** The folders as they were last read, and when to do so again, by the monotonic clock. */
  #version = '';
  #readAt = Number.NEGATIVE_INFINITY;
  /** With so many jobs, the next sample does not wait. */
  #suspectCount = 0;

  constructor(scope: MaintenanceScope, state: Ended, limit: number) {
    this.#scope = scope;
    this.#state = state;
    this.#limit = limit;
  }

  /** Resolves to the time after which it must be called again, even if nothing changes. */
  async update(folders: readonly Folder[]): Promise<number> {
    const { client } = this.#scope;
    const isLimited = Number.isFinite(this.#limit);
    const count = sizeOf(folders);
    if (count * RECORD_BYTES_MAX <= (isLimited ? this.#limit : MUCH_BYTES)) {
      this.newestSurplus = undefined;
      return Number.POSITIVE_INFINITY;
    }
    const version = versionOf(folders);
    if (version === this.#version || this.#warning.isQuiet(client)) return Number.POSITIVE_INFINITY;
    const waitMs = this.#readAt - client.clock.now();
    if (waitMs > 0 && (isLimited || count < this.#suspectCount)) return waitMs;
    await (isLimited ? this.#measure(folders) : this.#sample(folders));
    this.#version = version;
    this.#readAt = client.clock.now() + Math.max(count / NAMES_PER_MS, isLimited ? 0 : SAMPLE_INTERVAL_MS);
    return Number.POSITIVE_INFINITY;
  }

  async #sample(folders: readonly Folder[]): Promise<void> {
    const { client, layout } = this.#scope;
    const jobBytes = await this.#warning.check({ client, layout, kind: this.#state, folders });
    this.#suspectCount = Math.min(2 * sizeOf(folders), MUCH_BYTES / jobBytes);
  }

  async #measure(folders: readonly Folder[]): Promise<void> {
    const names = (await listAll(new Reader(this.#scope.client), folders)).sort().reverse();
    const sizes = new Map<string, number>();
    let surplus: string | undefined;
    let total = 0;
    for (let from = 0; from < names.length && surplus === undefined; from += STATS_MAX) {
      const reading = names.slice(from, from + STATS_MAX).map(async (name) => ({
        name,
        bytes: this.#sizes.get(name) ?? (await this.#bytesOf(name)),
      }));
      for (const { name, bytes } of await Promise.all(reading)) {
        sizes.set(name, bytes);
        total += bytes;
        if (total > this.#limit) surplus ??= name;
      }
    }
    this.#sizes = sizes;
    this.newestSurplus = surplus;
  }

  async #bytesOf(name: string): Promise<number> {
    const { client, layout } = this.#scope;
    const ticket = readPrefixed(name);
    if (ticket === undefined) return 0;
    return (await recordBytes(client, layout.recordOf(ticket.id))) ?? ticket.kib * 1024 + HEADER_BYTES;
  }
}
