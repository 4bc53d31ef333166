/**
 * A stored schedule, as one transaction changes it. It is one znode and one job, which is delayed until its tick.
 *
 *     layout-2/schedules/<name>      header LF data
 *     header = JSON: { cron?, timeZone?, everyMs?, priority?, options?, job: <id>, tick, isRemoved? }
 *
 * What must always hold: the transaction in which that job ends or goes, by whatever way, adds the next one. So a schedule
 * has one unfinished job, and needs neither a leader nor a timer. One that is removed while its job runs stays until
 * then, so that setting it again starts no second job. Each deletion writes to the folder, whose version a new schedule
 * checks.
 */
import type { TransactionOp, ZnodeData } from 'zookeeper-client-ts';
import { atExactVersion } from 'zookeeper-client-ts/internal';
import type { Reader } from '../../requests/reader.ts';
import type { OwnPolicy } from '../../work/job-policy.ts';
import type { ServerTime } from '../../work/server-time.ts';
import { type TickAfter, type Timing, ticksOf } from '../../work/ticks.ts';
import { createOp, type JobLayout, writeOp } from './layout.ts';
import type { JobRecord } from './record.ts';
import { type Ticket, toTicket } from './ticket.ts';

/** What a program sets. */
export interface SchedulePlan extends Timing {
  readonly priority?: number | undefined;
  readonly options?: OwnPolicy | undefined;
  readonly data: Uint8Array;
}

export interface Stored extends SchedulePlan {
  /** The id of its unfinished job. Undefined only inside a transaction, which then adds one. */
  readonly job: string | undefined;
  /** That job's time. The next one is later. */
  readonly tick: number;
  readonly isRemoved?: true | undefined;
}

/** What a schedule needs of its transaction. */
export interface ScheduleScope {
  readonly reader: Reader;
  readonly time: ServerTime;
  readonly ops: TransactionOp[];
  newSerial(): string;
  /** Stores a job whose id is new, and that has no key. */
  create(layout: JobLayout, record: JobRecord): void;
}

/** A parsed expression takes 82 kB. */
const TIMINGS_MAX = 16;
/** The least recent first. */
const timings = new Map<string, TickAfter>();

export const timingText = ({ cron, timeZone, everyMs }: Timing): string => JSON.stringify([cron, timeZone, everyMs]);

/** @throws InvalidArgumentError */
export function ticksOfStored(timing: Timing): TickAfter {
  const text = timingText(timing);
  const ticks = timings.get(text) ?? ticksOf(timing);
  timings.delete(text);
  timings.set(text, ticks);
  for (const oldest of timings.keys()) if (timings.size > TIMINGS_MAX) timings.delete(oldest);
  return ticks;
}

export const isTick = ({ id, serial }: Ticket): boolean => id.endsWith(`@${serial}`);

/** What a ticket tells of its job's schedule, if the record is lost. */
export const scheduleOfTicket = (ticket: Ticket): JobRecord['schedule'] =>
  isTick(ticket) ? { name: ticket.id.slice(0, ticket.id.lastIndexOf('@')), tick: ticket.dueAt } : undefined;

/** It keeps the fields of later versions. */
export function encodeSchedule({ data, ...header }: Stored): Buffer {
  return Buffer.concat([Buffer.from(`${JSON.stringify(header)}\n`), data]);
}

/** Undefined if somebody else has written the bytes. */
export function decodeSchedule(bytes: Buffer): Stored | undefined {
  const dataAt = bytes.indexOf(0x0a) + 1;
  try {
    const header = JSON.parse(bytes.toString('utf8', 0, dataAt));
    const isWhole = typeof header.job === 'string' && Number.isSafeInteger(header.tick);
    return isWhole ? { ...header, data: bytes.subarray(dataAt) } : undefined;
  } catch {
    return undefined;
  }
}

export class StoredSchedule {
  /** As it is by now. It must be loaded first. */
  stored: Stored | undefined;
  /** A tick that has passed, and that the next job gets all the same. */
  movedTick: number | undefined;
  /** That of a job that a change replaces. The next job keeps it, because it tells when the last run was. */
  addedAt: number | undefined;
  readonly path: string;
  readonly #layout: JobLayout;
  readonly #name: string;
  #znode: ZnodeData | undefined;
  /** The ids of the jobs that end or go in this transaction. */
  readonly #ended = new Set<string>();
  #loading: Promise<void> | undefined;

  constructor(layout: JobLayout, name: string) {
    this.#layout = layout;
    this.#name = name;
    this.path = layout.scheduleOf(name);
  }

  onJobEnd(id: string): void {
    this.#ended.add(id);
  }

  prepare({ reader }: Pick<ScheduleScope, 'reader'>): Promise<void> {
    this.#loading ??= reader.data(this.path).then((znode) => {
      this.#znode = znode;
      this.stored = znode && decodeSchedule(znode.data);
    });
    return this.#loading;
  }

  apply(scope: ScheduleScope): void {
    const { path, stored } = this;
    const znode = this.#znode;
    if (stored === undefined) return;
    const version = znode?.stat.version;
    const hasJob = stored.job !== undefined && !this.#ended.has(stored.job);
    if (!hasJob && stored.isRemoved) {
      if (znode !== undefined)
        scope.ops.push(atExactVersion({ kind: 'delete', path, version }), writeOp(this.#layout.schedules));
      return;
    }
    const bytes = encodeSchedule(hasJob ? stored : this.#addJob(scope, stored));
    if (znode === undefined) scope.ops.push(createOp(path, bytes));
    else if (!bytes.equals(znode.data)) scope.ops.push(atExactVersion(writeOp(path, bytes, version)));
  }

  /** The ticks that have passed meanwhile are left out. */
  #addJob(scope: ScheduleScope, stored: Stored): Stored {
    const { data, priority = 0, options } = stored;
    const now = scope.time.earliest;
    const tick = this.movedTick ?? ticksOfStored(stored)(Math.max(stored.tick, now));
    const serial = scope.newSerial();
    const id = `${this.#name}@${serial}`;
    const untried = { attempts: 0, crashes: 0, kib: data.length >> 10, key: undefined };
    const ticket = toTicket({ id, serial, priority, dueAt: tick, isDelayed: true, ...untried });
    const addedAt = this.addedAt ?? now;
    scope.create(this.#layout, { ticket, addedAt, data, options, schedule: { name: this.#name, tick } });
    return { ...stored, job: id, tick };
  }
}
