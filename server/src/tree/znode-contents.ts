import { type Acl, JuteWriter, type Zxid } from 'zookeeper-protocol-ts';
import { ByteRange } from '../byte-range.ts';
import { PERSISTED_STAT_BYTES } from './znode.ts';
import type { ZnodePath } from './znode-path.ts';

/** The contents of a znode that a transaction creates or a snapshot restores. */

/** What `DataTree.create` needs to know. */
export interface NewZnode {
  readonly path: string;
  readonly data: Uint8Array | null;
  /** Null for the open ACL. */
  readonly acl: readonly Acl[] | null;
  /** The raw owner field, see `owner.ts`. */
  readonly owner: bigint;
  /** The parent's stored cversion afterwards; -1 for one more than it has. */
  readonly parentCversion: number;
  readonly zxid: Zxid;
  /** The leader's wall clock, ms since 1970. */
  readonly time: number;
}

/** The stat fields that a snapshot has, with their stored values. */
export interface PersistedStat {
  readonly czxid: Zxid;
  readonly mzxid: Zxid;
  readonly ctime: number;
  readonly mtime: number;
  readonly version: number;
  /** The stored cversion, which counts creates only. */
  readonly cversion: number;
  readonly aversion: number;
  /** The raw field, see `owner.ts`. */
  readonly owner: bigint;
  readonly pzxid: Zxid;
}

/** A znode as a snapshot has it. */
export interface RestoredZnode {
  readonly path: string;
  readonly data: Uint8Array | null;
  /** An id in the ACL table, or -1. */
  readonly aclId: number;
  readonly stat: PersistedStat;
}

/** {@link NewZnode} as a transaction has it, read in place. */
export interface CreateFields extends Pick<NewZnode, 'acl' | 'parentCversion'> {
  readonly path: ZnodePath;
  readonly data: ByteRange;
}

export function encodeStat(stat: PersistedStat): ByteRange {
  const writer = new JuteWriter(PERSISTED_STAT_BYTES);
  for (const zxid of [stat.czxid, stat.mzxid]) writer.writeLong(zxid);
  for (const time of [stat.ctime, stat.mtime]) writer.writeLongFromNumber(time);
  for (const version of [stat.version, stat.cversion, stat.aversion]) writer.writeInt(version);
  writer.writeLong(stat.owner);
  writer.writeLong(stat.pzxid);
  return ByteRange.of(writer.take());
}
