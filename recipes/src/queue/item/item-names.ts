/**
 * The names of a queue's znodes and their order (the same as Curator's):
 *
 *     item     = "queue-" label sequence          ; sequence: 10 digits, or "-" and 9 or 10 digits
 *     label    = ""                               ; DistributedQueue
 *              | "|" id "|"                       ; DistributedIdQueue
 *              | ( "0" | "1" ) 8 hex digits       ; DistributedPriorityQueue: "0" if negative, then the 32 bits
 *              | "|" hex digits "|"               ; DistributedDelayQueue: when it is due, ms since 1970
 *
 * What must always hold: a requeued item keeps its label and gets a new sequence number in place of the old one
 * (CURATOR-56, 224). So it keeps its id and priority. (In Curator it loses its priority.)
 */
import { sequenceOf, type Zxid } from 'zookeeper-client-ts';
import { compareCounters, sequenceSuffix } from 'zookeeper-client-ts/internal';
import { MARK_PREFIX } from '../../work/queue-paths.ts';

/** What all names of items begin with. */
export const ITEM_PREFIX = 'queue-';

/** A parsed item name. */
export interface ItemName {
  readonly name: string;
  /** Between prefix and sequence number. */
  readonly label: string;
  readonly sequence: number;
  /** Only for an item that got its number from a stopped counter. It then comes before the number. */
  readonly czxid?: Zxid;
  /** Lower ones come first. Those of one rank come in the order of their sequence numbers. */
  readonly rank: string | number;
  /** The due time in ms since 1970. 0 means always due. */
  readonly dueAt: number;
}

/** How a kind of queue interprets labels. */
export interface QueueOrder {
  /** What the names begin with. {@link ITEM_PREFIX} by default. */
  readonly prefix?: string;
  rankOf(label: string): string | number;
  dueAtOf(label: string): number;
}

const always = (): number => 0;

/** By name, and therefore by priority where the labels are priorities. One without a label comes first. */
export const byName: QueueOrder = { rankOf: (label) => label, dueAtOf: always };

/** In the order in which they were put, whatever their ids. */
export const bySequence: QueueOrder = { rankOf: always, dueAtOf: always };

/** By due time. Items of the same millisecond come in the order in which they were put. */
export const byDueTime: QueueOrder = {
  rankOf: (label) => dueAtOf(label),
  dueAtOf: (label) => dueAtOf(label),
};

/** The label of an id: `/` and `|` in it become `_`, as Curator has it. */
export const idLabel = (id: string): string => `|${id.replaceAll(/[/|]/g, '_')}|`;

/** @param priority a 32-bit integer; lower ones come first */
export const priorityLabel = (priority: number): string =>
  `${priority < 0 ? 0 : 1}${(priority >>> 0).toString(16).toUpperCase().padStart(8, '0')}`;

/** @param dueAt ms since 1970, a whole number from 0 on */
export const delayLabel = (dueAt: number): string => `|${dueAt.toString(16).toUpperCase().padStart(8, '0')}|`;

/** Curator reads a label that is no positive `long` as 0. */
function dueAtOf(label: string): number {
  const [, hex] = /^\|0*([0-7][0-9A-F]{15}|[0-9A-F]{1,15})\|$/i.exec(label) ?? [];
  return hex === undefined ? 0 : Number.parseInt(hex, 16);
}

/** The children of a queue's path, split into items and others. */
export interface QueueListing {
  /** In delivery order. */
  readonly items: readonly ItemName[];
  /** Names of children that are not items. */
  readonly unknownChildren: readonly string[];
}

/** Sequence numbers are compared by their distance, so the order survives their wrap after 2147483647. */
export function readListing(children: readonly string[], order: QueueOrder): QueueListing {
  const items: ItemName[] = [];
  const unknownChildren: string[] = [];
  for (const name of children) {
    const item = readItemName(name, order);
    if (item === undefined) {
      if (!name.startsWith(MARK_PREFIX)) unknownChildren.push(name);
    } else items.push(item);
  }
  items.sort(compareItems);
  return { items, unknownChildren };
}

/** Compares items by delivery order. */
export function compareItems(a: ItemName, b: ItemName): number {
  if (a.rank !== b.rank) return a.rank < b.rank ? -1 : 1;
  return a.czxid === b.czxid ? compareCounters(a.sequence, b.sequence) : Number((a.czxid ?? 0n) - (b.czxid ?? 0n));
}

/** Returns undefined if the name is not an item's name. */
export function readItemName(name: string, order: QueueOrder): ItemName | undefined {
  const { prefix = ITEM_PREFIX } = order;
  if (!name.startsWith(prefix)) return undefined;
  // `sequenceOf` must take most minus signs for the end of a prefix. Here the prefix is known, and no label ends in one.
  const wrapped = /-[12]\d{9}$/.exec(name.slice(prefix.length));
  const sequence = wrapped === null ? sequenceOf(name) : Number(wrapped[0]);
  if (sequence === undefined) return undefined;
  const label = name.slice(prefix.length, name.length - sequenceSuffix(sequence).length);
  return { name, label, sequence, rank: order.rankOf(label), dueAt: order.dueAtOf(label) };
}
