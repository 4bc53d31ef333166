/**
 * One key's semaphore for `perKey.concurrency`, and the count of its rate, as one transaction changes them.
 *
 *     layout-2/seats/<key>      {"seats":["<id>"],"freeAt":…,"rate":{…},"parked":{"id":"<id>","dueAt":…,"until":…}}
 *
 * A key has one holder (`key-fifo.ts`). Where several of its jobs may run, the holder takes a permit when it starts, and lets
 * go of the key. Its ticket then has no key, so the FIFOs and the repair need not know of permits. A holder that finds no
 * permit is throttled among the delayed jobs, and the transaction that frees one brings it back.
 *
 * What must always hold:
 * - A job is listed here from its first start to its end, and its record names the key as its `permit`. A tenant's job that is
 *   not due is not listed, although its record names the key (`maintenance/tenants.ts`).
 * - Only the key's holder adds a permit. Every write requires the version that was read.
 * - Only the sweep deletes a znode that has a `freeAt`. Otherwise one could be made anew, and reach the version at which a
 *   sweep that was held up deletes it.
 */
import type { TransactionOp, ZnodeData } from 'zookeeper-client-ts';
import { atExactVersion } from 'zookeeper-client-ts/internal';
import type { Reader } from '../../requests/reader.ts';
import type { ServerTime } from '../../work/server-time.ts';
import { createOp, type JobLayout, writeOp } from '../store/layout.ts';
import { decodeRecord } from '../store/record.ts';
import { decodeRate, type Rate } from '../store/settings.ts';
import type { Ticket } from '../store/ticket.ts';

export interface Throttled {
  readonly id: string;
  /** What its ticket had before. */
  readonly dueAt: number;
  /** What its ticket has now. */
  readonly until: number;
  /** It waits for the key's rate, so a free permit does not help it. */
  readonly byRate?: true | undefined;
}

/** What the permits need of their transaction. */
export interface PermitsScope {
  readonly reader: Reader;
  readonly time: ServerTime;
  readonly ops: TransactionOp[];
  /** Reads a job, unless the transaction knows it. */
  know(layout: JobLayout, id: string): Promise<void> | undefined;
  /** Lets the job run, if it is still throttled. */
  unthrottle(layout: JobLayout, throttled: Throttled): void;
}

/** A throttled job comes back by itself after so long, in case somebody has deleted the jobs that have the permits. */
export const THROTTLED_MS = 300_000;
/** The next start may make up for a little lost time, so `freeAt` still counts when it has just passed. */
const RECENT_MS = 1_000;

export class KeyPermits {
  /** The earliest time of the key's next start, by the servers' clock. A burst may come before it. */
  freeAt: number | undefined;
  /** The rate under which {@link freeAt} was counted, if that had a burst. Stored permits may lack it. */
  rate: Rate | undefined;
  throttled: Throttled | undefined;
  readonly path: string;
  readonly #layout: JobLayout;
  readonly #key: string;
  #znode: ZnodeData | undefined;
  #permits: readonly string[] = [];
  /** The jobs that end in this transaction, or have vanished. */
  readonly #leaving = new Set<string>();
  /** Present if the sweep has come by. */
  #sweep: { readonly hasNewLimits: boolean } | undefined;
  #loading: Promise<void> | undefined;

  constructor(layout: JobLayout, key: string) {
    this.#layout = layout;
    this.#key = key;
    this.path = layout.permitsOf(key);
  }

  /** The ids of the jobs that have one. */
  get permits(): string[] {
    return this.#permits.filter((id) => !this.#leaving.has(id));
  }

  /** It must come before any use but {@link leave} and {@link sweep}. */
  load(scope: Pick<PermitsScope, 'reader' | 'time'>): Promise<void> {
    this.#loading ??= this.#load(scope);
    return this.#loading;
  }

  take(id: string): void {
    this.#permits = [...this.permits.filter((each) => each !== id), id];
    this.#leaving.delete(id);
  }

  leave(id: string): void {
    this.#leaving.add(id);
  }

  /** @param hasNewLimits the throttled job comes back, and its next take decides anew */
  sweep(hasNewLimits: boolean): void {
    this.#sweep = { hasNewLimits };
  }

  async prepare(scope: PermitsScope): Promise<void> {
    await this.load(scope);
    if (this.throttled !== undefined && this.#unthrottles) await scope.know(this.#layout, this.throttled.id);
  }

  apply(scope: PermitsScope): void {
    const { path, permits } = this;
    const znode = this.#znode;
    if (this.throttled !== undefined && this.#unthrottles) {
      scope.unthrottle(this.#layout, this.throttled);
      this.throttled = undefined;
    }
    const keepsTime = this.freeAt !== undefined && (!this.#sweep || this.freeAt > scope.time.earliest - RECENT_MS);
    const text = JSON.stringify({ seats: permits, freeAt: this.freeAt, rate: this.rate, parked: this.throttled });
    const version = znode?.stat.version;
    if (permits.length === 0 && !keepsTime) {
      if (znode !== undefined) scope.ops.push(atExactVersion({ kind: 'delete', path, version }));
    } else if (text !== znode?.data.toString())
      scope.ops.push(znode === undefined ? createOp(path, text) : atExactVersion(writeOp(path, text, version)));
  }

  get #unthrottles(): boolean {
    return this.#sweep?.hasNewLimits || (this.permits.length < this.#permits.length && !this.throttled?.byRate);
  }

  async #load({ reader, time }: Pick<PermitsScope, 'reader' | 'time'>): Promise<void> {
    const znode = await reader.data(this.path);
    this.#znode = znode;
    ({ permits: this.#permits, freeAt: this.freeAt, rate: this.rate, throttled: this.throttled } = parse(znode));
    if (znode === undefined || znode.stat.mtime > time.earliest - THROTTLED_MS / 2) return;
    const check = async (id: string) => {
      // A job that this client may not read keeps its permit. An outage fails the transaction too.
      const found = await reader.data(this.#layout.recordOf(id)).catch(() => 'unknown' as const);
      if (found !== 'unknown' && (found && decodeRecord(found.data))?.permit !== this.#key) this.leave(id);
    };
    await Promise.all(this.#permits.map(check));
  }
}

/** For a delayed ticket. A throttled job may be marked like one that is not due, so only the permits tell. */
export async function isThrottledUnmarked(reader: Reader, layout: JobLayout, ticket: Ticket): Promise<boolean> {
  if (ticket.key === undefined || !ticket.isDelayed) return false;
  const { throttled } = parse(await reader.data(layout.permitsOf(ticket.key)));
  return throttled?.id === ticket.id && throttled.until === ticket.dueAt;
}

/** What somebody else has written counts nothing. */
function parse(
  znode: ZnodeData | undefined,
): { permits: string[] } & Partial<Pick<KeyPermits, 'freeAt' | 'rate' | 'throttled'>> {
  try {
    const { seats: permits, freeAt, rate, parked: throttled } = JSON.parse(znode?.data.toString() ?? '{"seats":[]}');
    const isThrottled = typeof throttled?.id === 'string' && Number.isSafeInteger(throttled.dueAt);
    return {
      permits: permits.filter((id: unknown) => typeof id === 'string'),
      freeAt: Number.isFinite(freeAt) ? freeAt : undefined,
      rate: decodeRate(rate),
      throttled: isThrottled ? throttled : undefined,
    };
  } catch {
    return { permits: [] };
  }
}
