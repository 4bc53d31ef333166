/** Reads who owns the keys of `shards`. `docs/internals/znodes.md` describes the znodes. */
import { hasCode, isRetryable, joinPath, type ZooKeeper } from 'zookeeper-client-ts';
import { toHex, toSessionId } from 'zookeeper-client-ts/internal';
import { unescaped } from '../wording.ts';
import { ownerOf, readProblemOf } from '../znode/summary.ts';
import { inBatches } from '../znode/walk.ts';
import { groupNames } from './child-names.ts';
import { toLabel } from './site.ts';

/** An instance, as its member's znode or its locks name it. */
export interface Identity {
  readonly label: string;
  readonly session: string;
}

export interface ShardsMember extends Identity {
  /** The name of its key list. */
  readonly list: string;
  readonly knownKeys: number;
}

export interface Contender extends Identity {
  readonly token: string;
  readonly joinedAt: number;
}

export interface KeyLine {
  /** Of the key's znode. */
  readonly name: string;
  /** The owner first. */
  readonly contenders: readonly Contender[];
  readonly problem?: string;
}

const MEMBER = /^[0-9a-f-]{36}_([0-9a-f]{1,16})_((\d{1,9})-[0-9a-f]{12})_(.+)$/s;
const FINGERPRINT_BYTES = 6;

export function toMember(name: string): ShardsMember | undefined {
  const [, hex, list, count, id] = MEMBER.exec(name) ?? [];
  if (list === undefined || id === undefined) return undefined;
  const session = toHex(toSessionId(BigInt.asIntN(64, BigInt(`0x${hex}`))));
  // A lock stores the id as UTF-8, which has no lone surrogates.
  return { ...toIdentity(Buffer.from(unescaped(id)), session), list, knownKeys: Number(count) };
}

const toIdentity = (id: Buffer, session: string): Identity => ({
  label: toLabel(id.toString()) || `session ${session}`,
  session,
});

/** Repeated counts of one path. Contenders and key lists never change, so each is read once. */
export class Census {
  readonly #zk: ZooKeeper;
  readonly #path: string;
  /** By path. */
  #contenders = new Map<string, Contender>();
  #known = { lists: '', count: 0 };

  constructor(zk: ZooKeeper, path: string) {
    this.#zk = zk;
    this.#path = path;
  }

  async readMembers(): Promise<(ShardsMember & { readonly path: string })[]> {
    const folder = joinPath(this.#path, 'members');
    return (await this.#list(folder)).flatMap((name) => {
      const member = toMember(name);
      return member === undefined ? [] : [{ ...member, path: joinPath(folder, name) }];
    });
  }

  /** How many keys the members know together. */
  async countKeys(members: Awaited<ReturnType<Census['readMembers']>>): Promise<number> {
    const sources = new Map(members.map((member) => [member.list, member]));
    if (sources.size <= 1) return members[0]?.knownKeys ?? 0;
    const lists = [...sources.keys()].sort().join();
    if (lists === this.#known.lists) return this.#known.count;
    const keys = new Set<number>();
    let isWhole = true;
    for (const { path } of sources.values()) {
      const { data = Buffer.alloc(0) } = (await unlessGone(this.#zk.getData(path))) ?? {};
      isWhole &&= data.length > 0;
      for (let at = 0; at + FINGERPRINT_BYTES <= data.length; at += FINGERPRINT_BYTES)
        keys.add(data.readUIntBE(at, FINGERPRINT_BYTES));
    }
    if (isWhole) this.#known = { lists, count: keys.size };
    return keys.size;
  }

  /** Leaves out empty lines: the container of a removed key stays for a while. */
  async readLines(signal: AbortSignal): Promise<KeyLine[]> {
    const lines: KeyLine[] = [];
    const present = new Map<string, Contender>();
    await inBatches(await this.#list(joinPath(this.#path, 'keys')), async (name) => {
      signal.throwIfAborted();
      const line = await this.readLine(name, present);
      if (line.contenders.length > 0 || line.problem !== undefined) lines.push(line);
    });
    this.#contenders = present;
    return lines;
  }

  /** @param present gets the contenders, by path */
  async readLine(name: string, present?: Map<string, Contender>): Promise<KeyLine> {
    const folder = joinPath(joinPath(this.#path, 'keys'), name);
    const read = async (child: string): Promise<Contender[]> => {
      const path = joinPath(folder, child);
      const contender = this.#contenders.get(path) ?? (await this.#readContender(path));
      if (contender === undefined) return [];
      present?.set(path, contender);
      return [contender];
    };
    try {
      const { contenders } = groupNames(await this.#list(folder));
      return { name, contenders: (await Promise.all(contenders.map(read))).flat() };
    } catch (error) {
      if (isRetryable(error)) throw error;
      return { name, contenders: [], problem: readProblemOf(error) };
    }
  }

  async #readContender(path: string): Promise<Contender | undefined> {
    const { data, stat } = (await unlessGone(this.#zk.getData(path))) ?? {};
    if (data === undefined || stat === undefined) return undefined;
    return { ...toIdentity(data, ownerOf(stat) ?? 'none'), token: String(stat.czxid), joinedAt: stat.ctime };
  }

  async #list(path: string): Promise<string[]> {
    return (await unlessGone(this.#zk.getChildren(path)))?.children ?? [];
  }
}

export const unlessGone = <T>(read: Promise<T>): Promise<T | undefined> =>
  read.catch((error: unknown) => {
    if (!hasCode(error, 'NO_NODE')) throw error;
    return undefined;
  });
