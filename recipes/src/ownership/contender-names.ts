/**
 * The children of a recipe's path: which of them are contenders, and in what order. The ordered contenders are called
 * the line. Their names are the same as Curator's:
 *
 *     contender = [ "_c_" uuid "-" ] line-name sequence      ; sequence: 10 digits, or "-" and 9 or 10 digits
 *
 * Any other child neither holds nor waits, unless `rivals.ts` knows it. (Curator sorts such children among its contenders
 * and counts them.)
 *
 * What must always hold: the order is that in which the server has created the znodes, and a downgraded reader has the
 * place of its writer. Where the counter has stopped (`stopped-counter.ts`), only a czxid can place a late contender. So
 * a late writer must not downgrade.
 */

import { type CuratorFramework, joinPath, type Stat, ZooKeeperError } from 'zookeeper-client-ts';
import { compareCounters, shareClasses } from 'zookeeper-client-ts/internal';
import { hasMarkedUuid } from '../children/marked-uuid.ts';
import { listWithStat } from '../requests/listing.ts';
import { isAtEnd, isLate } from './stopped-counter.ts';

/**
 * The prefix of a contender's name, after `_c_<uuid>-`. Mutexes and LeaderSelector use `lock-`, LeaderLatch `latch-`,
 * and read-write locks `__READ__` and `__WRIT__`; all these share one order. A semaphore's permits use `lease-`, and are
 * only counted.
 */
export type LineName = 'lock-' | 'latch-' | '__READ__' | '__WRIT__' | 'lease-';

/** The children of a path, split into contenders and others. */
export interface LineUp {
  /** The names of the contenders, in grant order. */
  readonly names: readonly string[];
  /** Children that are not contenders. They neither hold nor wait. */
  readonly strangers: readonly string[];
}

/**
 * Sorts contenders. It recognizes Curator's names and ours, go-zookeeper's (32 hex digits without dashes) and
 * unprotected ones, which Curator sorts alike. The order is that of the 32-bit sequence numbers by their distance, so
 * it survives the wrap after 2147483647, as long as no contender is 2^31 znodes older than another. Where the counter
 * stops instead, {@link byCzxids} corrects it.
 * @param plainName if there is one, every child that ends in a sequence number is a contender
 */
export function lineUp(children: readonly string[], lineName: LineName, plainName?: string): LineUp {
  const contenders: { name: string; sequence: number }[] = [];
  const strangers: string[] = [];
  for (const name of children) {
    const sequence =
      plainName === undefined
        ? numberBy(lineName === 'lease-' ? permit : exclusive, name)
        : sequenceIn(name, plainName);
    if (sequence === undefined) strangers.push(name);
    else contenders.push({ name, sequence });
  }
  // Equal numbers: a writer, and the reader that it has become.
  contenders.sort((a, b) => compareCounters(a.sequence, b.sequence) || (a.name < b.name ? -1 : 1));
  return { names: contenders.map(({ name }) => name), strangers };
}

/**
 * The number at the end of any name. A minus sign belongs to it after `plainName`, or after another separator.
 * Otherwise it is the separator, as in `lock-1234567890`.
 */
export function sequenceIn(name: string, plainName?: string): number | undefined {
  const [, prefix, negative] = /^(.*)(-[12]?[0-9]{9})$/.exec(name) ?? [];
  const isSigned = prefix !== undefined && (prefix === plainName || /[-_]$/.test(prefix));
  return isSigned ? Number(negative) : numberBy(anySequential, name);
}

function numberBy(pattern: RegExp, name: string): number | undefined {
  const digits = pattern.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** Whether one contender has an earlier number than another. */
export function isBefore(one: string, other: string): boolean {
  const [a, b] = [one, other].map((name) => numberBy(exclusive, name) ?? sequenceIn(name));
  return a !== undefined && b !== undefined && compareCounters(a, b) < 0;
}

export const hasLateNumber = (name: string): boolean => isLate(sequenceIn(name) ?? 0);

/** Whether the numbers fail to show the order. @param stat of the line's path, as it came with the list */
export const needsCzxids = ({ names }: LineUp, stat: Stat | undefined): boolean =>
  isAtEnd(stat) && names.length > 1 && names.some(hasLateNumber);

/** Puts the late contenders behind the others, in the order of their czxids. Leaves out those that are gone. */
export async function byCzxids(line: LineUp, statOf: (name: string) => Promise<Stat | undefined>): Promise<LineUp> {
  const read = async (name: string) => ({ name, czxid: (await statOf(name))?.czxid });
  const late = (await Promise.all(line.names.filter(hasLateNumber).map(read)))
    .flatMap(({ name, czxid }) => (czxid === undefined ? [] : [{ name, czxid }]))
    .sort((a, b) => Number(a.czxid - b.czxid));
  return { ...line, names: [...line.names.filter((name) => !hasLateNumber(name)), ...late.map(({ name }) => name)] };
}

interface LineRead {
  readonly lineName: LineName;
  readonly plainName?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The contenders of a path in grant order; none if it does not exist. One request, unless the counter has stopped. */
export async function readLine(client: CuratorFramework, path: string, read: LineRead): Promise<readonly string[]> {
  const { lineName, plainName, signal } = read;
  const { children, stat } = await listWithStat(client, path, { signal });
  const line = lineUp(children, lineName, plainName);
  if (!needsCzxids(line, stat)) return line.names;
  return (await byCzxids(line, (name) => client.checkExists(joinPath(path, name), { signal }))).names;
}

/** Returns the prefix of a contender's name, after `_c_<uuid>-`. */
export function lineNameOf(name: string): LineName {
  if (name.endsWith('lock-', name.length - 10) && anySequential.test(name)) return 'lock-';
  if (/__READ__-?[0-9]+$/i.test(name)) return '__READ__';
  if (/__WRIT__-?[0-9]+$/i.test(name)) return '__WRIT__';
  return /latch-[0-9-]+$/i.test(name) ? 'latch-' : 'lock-';
}

/** Which side of a read-write lock a contender is on. */
export const isWriter = (name: string): boolean => lineNameOf(name) === '__WRIT__';

/** Whether the name has a UUID, so that no other znode will ever have it. */
export const isProtected = (name: string): boolean => name.startsWith('_c_');

/**
 * Whether its UUID is marked. That says of a writer that it never downgrades, of a `lock-` or `latch-` that it is a
 * participant in an election, and of a permit that it is a semaphore mutex's.
 */
export const isMarked = (name: string): boolean => isProtected(name) && hasMarkedUuid(name, '_c_'.length);

/** Whether a reader may appear with this contender's number. */
export const mayDowngrade = (name: string): boolean => isWriter(name) && !isMarked(name);

/** The recipe behind each prefix, as errors name it. */
export const kindOf: Readonly<Record<LineName, string>> = {
  'lock-': 'a mutex, lead or a LeaderSelector',
  'latch-': 'a LeaderLatch',
  __READ__: 'a read-write lock or lockManager',
  __WRIT__: 'a read-write lock or lockManager',
  'lease-': 'a semaphore',
};

/** The data of the znode with which a semaphore mutex excludes other recipes on its path. */
export const SEMAPHORE_MUTEX = 'semaphore mutex';

/** The data with which Curator's `Revoker` asks a contender to give up. */
export const REVOCATION = '__REVOKE__';

/** The folders of a semaphore: for the line of its entry lock, and for its permits. */
export const ENTRY_LOCK = 'locks';
export const PERMITS = 'leases';

const pattern = (lineName: string): RegExp =>
  new RegExp(
    `^(?:_c_(?:[0-9a-f]{32}|[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12})-)?${lineName}([0-9]{10}|-[0-9]{9,10})$`,
    'i',
  );

/** Elections, mutexes and read-write locks on one path share one order. Otherwise two of them could own at once. */
const exclusive = pattern('(?:lock-|latch-|__READ__|__WRIT__)');

const anySequential = /([0-9]{10})$/;

const permit = pattern('lease-');

/**
 * The recipe's path has children that are not its contenders.
 *
 * If they are kazoo's, or a semaphore shares its path with another kind of lock, both sides could hold it. An `acquire` then
 * rejects with this error. An election reports it, and does not lead while they are there.
 *
 * Any other children are ignored, and reported once per recipe object.
 */
export class UnknownContenderError extends ZooKeeperError {
  override readonly name = 'UnknownContenderError';
  override readonly code = 'UNKNOWN_CONTENDER';
  readonly children: readonly string[];

  constructor(path: string, children: readonly string[], message?: string) {
    super(message ?? `${path} has children that are not contenders of this recipe: ${children.join(', ')}`, { path });
    this.children = children;
  }
}

shareClasses({ UnknownContenderError });
