/**
 * A job's ticket: the name of an empty znode, whose folder is the job's state. The name holds all that is needed to
 * choose a job and to move it, so neither needs its data. Names sort in the order in which jobs run.
 *
 *     ticket = priority dueAt "-" serial "-" waits "-" attempts "-" crashes "-" kib "-" key-length "-" key [ id ]
 *
 * `waits` is 0, plus 1 for a job that is delayed, plus 2 for one that is dependent.
 * Numbers are in base 36. `priority` has 5 digits and is raised by 2^21, and `dueAt` has 9. `key` and `id` are escaped
 * like the names of locks. An id that equals the serial is left out.
 *
 * What must always hold: no two runs of a job have the same ticket, unless the first was given back. So a transaction
 * that deletes a ticket proves that the job is still as it was read, but for an update of its data.
 */
import { fromZnodeName, toZnodeName } from '../../children/znode-names.ts';

export interface Ticket {
  readonly name: string;
  readonly id: string;
  /** Unique for each time that a job is added, replaced or retried by hand. */
  readonly serial: string;
  readonly priority: number;
  /** When the job was added, or its delay or pause ends. By the servers' clock, ms since 1970. */
  readonly dueAt: number;
  /**
   * Whether `dueAt` is the job's own time: its delay, pause or tick. Without it, `dueAt` orders the job, or says when a
   * throttled one comes back (`key-permits.ts`).
   */
  readonly isDelayed: boolean;
  /** Whether its inputs must be looked at before it may run. That also holds for a failed job that has inputs. */
  readonly isDependent?: boolean | undefined;
  /** The attempts that have ended. */
  readonly attempts: number;
  readonly crashes: number;
  /** The size of the job's data, rounded down. It keeps replies below their limit. */
  readonly kib: number;
  readonly key: string | undefined;
}

export const PRIORITY_MAX = 2 ** 21;
const TIME_DIGITS = 9;
/** In a name with a time: behind that, the priority with `dueAt`, and the serial. */
const DELAYED_AT = TIME_DIGITS + 1 + (5 + TIME_DIGITS + 1) + (20 + 1);
const TICKET = /^([0-9a-z]{5})([0-9a-z]{9})-([0-9a-z]{20})-([0-3])-(\w+)-(\w+)-(\w+)-(\w+)-/;

const fixed = (value: number, digits: number): string => value.toString(36).padStart(digits, '0');
const fromBase36 = (digits: string | undefined): number => Number.parseInt(digits ?? '', 36);

export function toTicket(fields: Omit<Ticket, 'name'>): Ticket {
  const { id, serial, priority, dueAt, isDelayed, isDependent = false, attempts, crashes, kib, key } = fields;
  const keyName = key === undefined ? '' : toZnodeName(key);
  const name = [
    fixed(priority + PRIORITY_MAX, 5) + fixed(dueAt, TIME_DIGITS),
    serial,
    (isDelayed ? 1 : 0) + (isDependent ? 2 : 0),
    attempts.toString(36),
    crashes.toString(36),
    kib.toString(36),
    keyName.length.toString(36),
    id === serial ? keyName : keyName + toZnodeName(id),
  ].join('-');
  return { name, id, serial, priority, dueAt, isDelayed, isDependent, attempts, crashes, kib, key };
}

/** Undefined if the name is no ticket. */
export function readTicket(name: string): Ticket | undefined {
  const match = TICKET.exec(name);
  if (match === null) return undefined;
  const [{ length }, priority, dueAt, serial = '', waits, attempts, crashes, kib, keyLength] = match;
  const idAt = length + fromBase36(keyLength);
  const id = idAt === name.length ? serial : fromZnodeName(name.slice(idAt));
  if (!id) return undefined;
  return {
    name,
    id,
    serial,
    priority: fromBase36(priority) - PRIORITY_MAX,
    dueAt: fromBase36(dueAt),
    isDelayed: waits === '1' || waits === '3',
    isDependent: waits === '2' || waits === '3',
    attempts: fromBase36(attempts),
    crashes: fromBase36(crashes),
    kib: fromBase36(kib),
    key: idAt === length ? undefined : fromZnodeName(name.slice(length, idAt)),
  };
}

/** Whether the job's own time has come. */
export const isDue = ({ isDelayed, dueAt }: Ticket, now: number): boolean => !isDelayed || dueAt <= now;

/** The name of a delayed or finished ticket. Such names sort by their time. */
export const withTime = (time: number, { name }: Ticket): string => `${fixed(time, TIME_DIGITS)}-${name}`;

export const timeOf = (timedName: string): number => fromBase36(timedName.slice(0, TIME_DIGITS));

/** Reads the ticket from a name with a time or a worker in front. */
export const readPrefixed = (name: string): Ticket | undefined => readTicket(name.slice(name.indexOf('-') + 1));

/** For a name among the delayed tickets: whether only a limit of its key holds the job back. It is quick, for long lists. */
export const isThrottled = (timedName: string): boolean => timedName[DELAYED_AT] === '0';

/** Consecutive jobs of a producer go to consecutive folders, which fills them evenly. */
export const folderNumberOf = ({ serial }: Ticket, folders: number): number => fromBase36(serial.slice(12)) % folders;

/** 12 digits, or 62 random bits. */
export const randomName = (random: () => number): string =>
  [0, 1, 2].map(() => fixed(Math.floor(random() * 36 ** 4), 4)).join('');

/** Makes serials: a random name, then a count in 8 digits. */
export class Serials {
  readonly #random: () => number;
  #name: string;
  #count: number;

  constructor(random: () => number) {
    this.#random = random;
    this.#name = randomName(random);
    // Producers that add a single job must not all choose the same partition.
    this.#count = Math.floor(random() * 2 ** 20);
  }

  next(): string {
    // A ninth digit would make the ticket unreadable.
    if (this.#count >= 36 ** 8) [this.#name, this.#count] = [randomName(this.#random), 0];
    return this.#name + fixed(this.#count++, 8);
  }
}
