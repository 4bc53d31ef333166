import { ErrorCode, joinPath } from 'zookeeper-protocol-ts';
import { AncestorFilter, nearestExisting } from './ancestors.ts';
import type { DataTree } from './data-tree.ts';
import type { Znode } from './znode.ts';

/**
 * Quotas: how many znodes, and how many bytes of data, there may be at and below a path (Apache ZooKeeper's
 * `StatsTrack`, `Quotas` and the quota parts of `DataTree` and `ZooKeeperServer.checkQuota`; administrator's guide,
 * "Quotas").
 *
 * A client sets a quota by creating `/zookeeper/quota<path>/zookeeper_limits` and `zookeeper_stats` beside it. Every
 * server updates the usage in the latter in place, without a transaction, a new version or an event. A soft limit gives
 * a line in the run log; a hard one refuses the write, if the server enforces quotas. Only the nearest quota at or
 * above a path counts.
 *
 * Invariant: `#limited` has exactly the paths with a `zookeeper_limits` znode.
 */
export class Quotas {
  readonly #tree: DataTree;
  readonly #limited = new Set<string>();
  readonly #filter = new AncestorFilter();
  /** Path → the limit that its last checked write exceeded. That warning has already been issued. */
  readonly #over = new Map<string, string>();
  /** By limited path. Any change of a quota's znode clears it. */
  readonly #parsed = new Map<string, ParsedQuota>();
  #warnings: string[] = [];

  /** Loads the quotas of a tree and recounts their usage, because a fuzzy snapshot has outdated counts. */
  constructor(tree: DataTree) {
    this.#tree = tree;
    const paths = [ROOT_OF_QUOTAS];
    for (let path = paths.pop(); path !== undefined; path = paths.pop()) {
      const limited = limitedBy(path);
      if (limited !== undefined) {
        this.#add(limited);
        this.#recount(limited);
      }
      const node = tree.find(path);
      if (node !== undefined) for (const name of tree.children(node)) paths.push(joinPath(path, name));
    }
  }

  /** Whether there are no quotas to check. */
  get isEmpty(): boolean {
    return this.#limited.size === 0;
  }

  /**
   * Checks a write. Returns `OK`, QUOTA_EXCEEDED, or MARSHALLING_ERROR if the limits are unreadable.
   * @param enforced whether hard limits refuse (`enforceQuota`)
   * @param pending by limited path: what the writes before this one add, as far as they are not applied yet
   */
  check(
    path: string,
    { bytes, count }: Usage,
    { enforced, pending }: { enforced: boolean; pending?: ReadonlyMap<string, Usage> },
  ): ErrorCode {
    const limited = this.nearest(path);
    if (limited === undefined) return ErrorCode.OK;
    const { limits, usage } = this.#parse(limited);
    if (limits === undefined) return enforced ? ErrorCode.MARSHALLING_ERROR : ErrorCode.OK;
    if (usage === undefined) return ErrorCode.OK;
    const used = (what: keyof Usage): number => numberIn(usage, what) + (pending?.get(limited)?.[what] ?? 0);
    const excesses = [excessOf('count', used('count'), limits, count), excessOf('bytes', used('bytes'), limits, bytes)];
    const excess = excesses[0] ?? excesses[1];
    if (excess === undefined) this.#over.delete(limited);
    else if (this.#over.get(limited) !== excess.limit) {
      this.#over.set(limited, excess.limit);
      this.#warnings.push(`quota exceeded: ${limited} [current ${excess.usage}, ${excess.limit}]`);
    }
    const isRefused = enforced && excesses.some((one) => one?.isHard);
    return isRefused ? ErrorCode.QUOTA_EXCEEDED : ErrorCode.OK;
  }

  /** Returns and clears the pending warnings. */
  takeWarnings(): readonly string[] {
    if (this.#warnings.length === 0) return this.#warnings;
    const warnings = this.#warnings;
    this.#warnings = [];
    return warnings;
  }

  /** A znode was created. */
  onCreated(path: string, bytes: number): void {
    const limited = limitedBy(path);
    if (limited !== undefined) this.#add(limited);
    if (this.#limited.size === 0) return;
    const counted = countedIn(path);
    if (counted !== undefined) this.#recount(counted);
    this.#use(path, { bytes, count: 1 });
  }

  /** A znode with this many bytes was deleted. */
  onDeleted(path: string, bytes: number): void {
    if (this.#limited.size === 0) return;
    const limited = limitedBy(path);
    if (limited !== undefined) {
      if (this.#limited.delete(limited)) this.#filter.delete(limited);
      this.#over.delete(limited);
    }
    this.#use(path, { bytes: -bytes, count: -1 });
  }

  /** The length of a znode's data changed by `bytes`, which may be negative. */
  onDataChanged(path: string, bytes: number): void {
    if (this.#limited.size > 0) this.#use(path, { bytes, count: 0 });
  }

  #add(limited: string): void {
    if (!this.#limited.has(limited)) this.#filter.add(limited);
    this.#limited.add(limited);
  }

  /** The quota that counts for a path. None is kept for the root. */
  nearest(path: string): string | undefined {
    return this.#limited.has(path) ? path : this.#filter.candidatesAbove(path).find((at) => this.#limited.has(at));
  }

  #use(path: string, { bytes, count }: Usage): void {
    if (path.startsWith(ROOT_OF_QUOTAS)) this.#parsed.clear();
    const limited = this.nearest(path);
    if (limited === undefined) return;
    const quota = this.#parse(limited);
    const { usage, stats } = quota;
    if (usage === undefined || stats === undefined || (quota.isWritten && bytes === 0 && count === 0)) return;
    usage.set('count', numberIn(usage, 'count') + count);
    usage.set('bytes', numberIn(usage, 'bytes') + bytes);
    this.#tree.overwriteData(stats, quotaText(usage));
    quota.isWritten = true;
  }

  #recount(limited: string): void {
    const { count, bytes } = this.#tree.usageOf(limited);
    const stats = this.#tree.find(statsPathOf(limited));
    if (stats !== undefined) this.#tree.overwriteData(stats, quotaText(new Map(Object.entries({ count, bytes }))));
  }

  #parse(limited: string): ParsedQuota {
    let quota = this.#parsed.get(limited);
    if (quota === undefined) {
      const stats = this.#tree.find(statsPathOf(limited));
      const limits = this.#numbersIn(this.#tree.find(limitsPathOf(limited)));
      quota = { limits, usage: this.#numbersIn(stats), stats, isWritten: false };
      this.#parsed.set(limited, quota);
    }
    return quota;
  }

  /** Undefined if the znode is missing or can't be read: then it is left as it is. */
  #numbersIn(node: Znode | undefined): Map<string, number> | undefined {
    const data = node === undefined ? null : this.#tree.data(node);
    return data === null || data.length > TEXT_BYTES_MAX ? undefined : readQuotaText(Buffer.from(data).toString());
  }
}

interface ParsedQuota {
  readonly limits: ReadonlyMap<string, number> | undefined;
  readonly usage: Map<string, number> | undefined;
  readonly stats: Znode | undefined;
  /** Whether `stats` has the text of `usage` as the server formats it. A client may have written another. */
  isWritten: boolean;
}

/** What a write adds. */
export interface Usage {
  readonly bytes: number;
  readonly count: number;
}

/** Longer data counts as unreadable, because writes parse it. All four numbers at their largest take 124 bytes. */
const TEXT_BYTES_MAX = 256;

const ROOT_OF_QUOTAS = '/zookeeper/quota';
const LIMITS = '/zookeeper_limits';
const STATS = '/zookeeper_stats';

const limitsPathOf = (limited: string): string => ROOT_OF_QUOTAS + limited + LIMITS;
const statsPathOf = (limited: string): string => ROOT_OF_QUOTAS + limited + STATS;

/** The path that a `zookeeper_limits` znode applies to. Undefined for other znodes. */
const limitedBy = (path: string): string | undefined => quotaPath(path, LIMITS);

/** The path that a znode counts the usage of. */
export const countedIn = (path: string): string | undefined => quotaPath(path, STATS);

/**
 * For a `zookeeper_limits` or `zookeeper_stats` znode: the znode whose ACL protects it in addition to its own. That is
 * the limited znode, or its nearest existing ancestor. Undefined for all other paths.
 */
export function quotaGuardOf<T>(path: string, znodes: { find(path: string): T | undefined }): T | undefined {
  if (!path.startsWith(ROOT_OF_QUOTAS)) return undefined;
  const limited = limitedBy(path) ?? countedIn(path);
  return limited === undefined ? undefined : nearestExisting(limited, (at) => znodes.find(at));
}

function quotaPath(path: string, name: string): string | undefined {
  if (!path.endsWith(name) || !path.startsWith(`${ROOT_OF_QUOTAS}/`)) return undefined;
  const limited = path.slice(ROOT_OF_QUOTAS.length, -name.length);
  return limited === '' ? undefined : limited;
}

/** An exceeded limit, formatted for the warning. */
interface Excess {
  readonly isHard: boolean;
  /** `count=3` */
  readonly usage: string;
  /** `hardCountLimit=2` */
  readonly limit: string;
}

/** The limit that a write would exceed. The hard limit overrides the soft one; without either there is no limit. */
function excessOf(
  what: 'count' | 'bytes',
  used: number,
  limits: ReadonlyMap<string, number>,
  added: number,
): Excess | undefined {
  if (added === 0) return undefined;
  const hard = numberIn(limits, what === 'count' ? 'countHardLimit' : 'byteHardLimit');
  const isHard = hard > NO_NUMBER;
  const limit = isHard ? hard : numberIn(limits, what);
  const next = used + added;
  if (limit <= NO_NUMBER || next <= limit) return undefined;
  const name = `${isHard ? 'hard' : 'soft'}${what === 'count' ? 'Count' : 'Byte'}Limit`;
  return { isHard, usage: `${what}=${next}`, limit: `${name}=${limit}` };
}

/** Means that no number is set. */
const NO_NUMBER = -1;

const numberIn = (numbers: ReadonlyMap<string, number>, name: string): number => numbers.get(name) ?? NO_NUMBER;

/**
 * Reads `count=5,bytes=-1=;byteHardLimit=-1;countHardLimit=10`, or undefined if it is malformed.
 * @returns the numbers by name; one without a value is -1
 */
export function readQuotaText(text: string): Map<string, number> | undefined {
  const numbers = new Map<string, number>();
  if (text === '') return numbers;
  const pairs = text.split(/[,;]+/);
  if (pairs.at(-1) === '') pairs.pop();
  for (const pair of pairs) {
    const [name = '', value, ...rest] = pair.split('=');
    // A name followed only by `=` signs is malformed. An empty value followed by more text means -1.
    if (value === undefined || (value === '' && rest.every((part) => part === ''))) return undefined;
    if (value !== '' && !/^[+-]?\d+$/.test(value)) return undefined;
    numbers.set(name, value === '' ? NO_NUMBER : Number(value));
  }
  return numbers;
}

/**
 * Formats a quota: count first, then bytes, the others by name. The lone `=` in front of the others keeps parsers
 * before 3.7 from reading on.
 */
export function quotaText(numbers: ReadonlyMap<string, number>): string {
  const others = [...numbers.keys()].filter((name) => name !== 'count' && name !== 'bytes').sort();
  const text = `count=${numberIn(numbers, 'count')},bytes=${numberIn(numbers, 'bytes')}`;
  return others.reduce(
    (all, name) => `${all};${name}=${numberIn(numbers, name)}`,
    others.length > 0 ? `${text}=` : text,
  );
}
