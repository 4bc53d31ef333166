/**
 * The znodes of the queue in which writers wait for the right of way (`right-of-way.ts`). All are ephemeral and empty.
 *
 *     <path>/_c_00000000-0000-0000-0000-000000000000-write     the gate: somebody has the right of way
 *     <path>/_c_00000000-<zxid>-<duration>-<random>-write      a ticket: somebody waits, or has the right of way
 *
 * Tickets sort by their zxid, the folder's pzxid when the writer came. The duration is that of its right of way, in
 * tenths of a second. The names look like marks of writes, so caches and streams of all versions leave them out.
 *
 * An ephemeral znode can have no children. Its queue stands beside it, and the first digits are the end of its czxid.
 */
import { joinPath, parentOf, type Stat, type Zxid } from 'zookeeper-client-ts';
import { NO_SESSION } from 'zookeeper-client-ts/internal';

export interface WriterQueue {
  readonly folder: string;
  /** A path. */
  readonly gate: string;
  /** The name of a new ticket. @param random from 0 to below 1 */
  ticket(zxid: Zxid, durationMs: number, random: number): string;
  isTicket(name: string): boolean;
}

/** The options with which marks, tickets and gates are created. */
export const MARK = { mode: 'EPHEMERAL', data: '', compressed: false } as const;

const DURATION_UNIT_MS = 100;
const TICKET = /^_c_[\da-f]{8}-[\da-f]{16}-([\da-f]{2})-[\da-f]{7}-write$/;

export const isEphemeral = (stat: Stat | undefined): stat is Stat =>
  stat !== undefined && stat.ephemeralOwner !== NO_SESSION;

/** @param stat that of the znode. Without it, the znode counts as persistent. */
export function writerQueueOf(path: string, stat?: Stat): WriterQueue {
  const [folder, id] = isEphemeral(stat) ? [parentOf(path), stat.czxid] : [path, 0];
  const prefix = `_c_${hex(id, 8)}-`;
  return {
    folder,
    gate: joinPath(folder, `${prefix}0000-0000-0000-000000000000-write`),
    ticket: (zxid, durationMs, random) =>
      `${prefix}${hex(zxid, 16)}-${hex(Math.ceil(durationMs / DURATION_UNIT_MS), 2)}-${hex(Math.floor(random * 16 ** 7), 7)}-write`,
    isTicket: (name) => name.startsWith(prefix) && TICKET.test(name),
  };
}

export const durationMsOf = (ticket: string): number =>
  Number.parseInt(TICKET.exec(ticket)?.[1] ?? '0', 16) * DURATION_UNIT_MS;

const hex = (value: number | bigint, digits: number): string => value.toString(16).padStart(digits, '0').slice(-digits);
