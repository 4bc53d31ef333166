/**
 * Turns our server's answers about znodes into those of ClickHouse Keeper.
 *
 * - There is `/keeper`, and no `/zookeeper`.
 * - A write to a child's data raises the parent's `cversion`. A child's deletion leaves the parent's `pzxid` as it is
 *   (ClickHouse/ClickHouse#115457). All clients must use the relay, because it counts the writes that it sees.
 * - Absent data are empty data.
 */
import {
  ErrorCode,
  JuteReader,
  nameOf,
  OpCode,
  parentOf,
  STAT_BYTES,
  type Stat,
  stat,
  type Zxid,
} from 'zookeeper-protocol-ts';
import type { KeeperProfile } from './keeper-profiles.ts';

/** The outcome of one operation on a znode, alone or in a multi, with those fields of its body that matter here. */
export interface Answer {
  readonly err: number;
  readonly path?: string;
  readonly data?: Buffer | null;
  readonly children?: readonly string[];
  readonly stat?: Stat;
}

const READS: readonly number[] = [OpCode.exists, OpCode.getData, OpCode.getChildren, OpCode.getChildren2];
const ZERO_STAT = stat.read(new JuteReader(Buffer.alloc(STAT_BYTES)));

export const isAtOrBelow = (path: string, root: string): boolean =>
  root === '/' || path === root || path.startsWith(`${root}/`);

export class KeeperTree {
  readonly #systemZnodes: KeeperProfile['systemZnodes'];
  /** By the path of the parent, since its creation. */
  readonly #childWrites = new Map<string, number>();
  readonly #lastChildCreations = new Map<string, Zxid>();

  constructor({ systemZnodes }: KeeperProfile) {
    this.#systemZnodes = systemZnodes;
  }

  /** Takes each answer once, because it also records the writes. */
  translate({ type, path, zxid }: { type: number; path: string; zxid: Zxid }, answer: Answer): Answer {
    if (READS.includes(type) && isAtOrBelow(path, '/zookeeper')) return { err: ErrorCode.NO_NODE };
    if (READS.includes(type) && isAtOrBelow(path, '/keeper')) return this.#readSystemZnode(path);
    if (answer.err !== ErrorCode.OK) return answer;
    if (type === OpCode.create) this.#onCreated(answer.path ?? path, zxid);
    if (type === OpCode.setData && path !== '/') this.#onWritten(path);
    const { data, children, stat } = answer;
    return {
      ...answer,
      ...(data === null && { data: Buffer.alloc(0) }),
      ...(children && path === '/' && { children: children.map((name) => (name === 'zookeeper' ? 'keeper' : name)) }),
      ...(stat && { stat: this.#translateStat(path, stat) }),
    };
  }

  #readSystemZnode(path: string): Answer {
    const found = { err: ErrorCode.OK, stat: ZERO_STAT };
    if (path === '/keeper') return { ...found, data: Buffer.alloc(0), children: Object.keys(this.#systemZnodes) };
    const data = parentOf(path) === '/keeper' ? this.#systemZnodes[nameOf(path)] : undefined;
    return data === undefined ? { err: ErrorCode.NO_NODE } : { ...found, data, children: [] };
  }

  #onCreated(path: string, zxid: Zxid): void {
    this.#childWrites.delete(path);
    this.#lastChildCreations.delete(path);
    this.#lastChildCreations.set(parentOf(path), zxid);
  }

  #onWritten(path: string): void {
    const parent = parentOf(path);
    this.#childWrites.set(parent, (this.#childWrites.get(parent) ?? 0) + 1);
  }

  #translateStat(path: string, stat: Stat): Stat {
    return {
      ...stat,
      cversion: stat.cversion + (this.#childWrites.get(path) ?? 0),
      pzxid: this.#lastChildCreations.get(path) ?? stat.czxid,
    };
  }
}
