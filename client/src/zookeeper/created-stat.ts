/** The stat of a new znode, for a server whose reply to a create has none. */
import { NO_SESSION, type SessionId, type Stat, type Zxid } from 'zookeeper-protocol-ts';
import { withJson } from 'zookeeper-protocol-ts/internal';

/** Marks the options of a create whose caller ignores the stat. It then costs one round trip on every server. */
export const IGNORES_STAT = Symbol.for('curator-ts.ignores-stat');

interface Creation {
  /** That of the reply. */
  readonly zxid: Zxid;
  /** By the client's clock. */
  readonly time: number;
  /** Undefined unless the znode is ephemeral. */
  readonly owner: SessionId | undefined;
  readonly dataLength: number;
}

/** A delete and another create take two zxids. The czxid of that znode would be somebody else's fencing token. */
const isCreatedBy = (zxid: Zxid, found: Stat): boolean => found.czxid < zxid + 2n;

/** The czxid of {@link toCreatedStat}. */
export const toCreatedZxid = (zxid: Zxid, found: Stat): Zxid => (isCreatedBy(zxid, found) ? found.czxid : zxid);

/**
 * The stat as it was at the creation, whatever others have done to the znode since.
 * @param found what a later read has found at its path
 */
export function toCreatedStat({ zxid, time, owner, dataLength }: Creation, found: Stat | undefined): Stat {
  const { czxid, ctime } = found !== undefined && isCreatedBy(zxid, found) ? found : { czxid: zxid, ctime: time };
  return withJson({
    czxid,
    mzxid: czxid,
    ctime,
    mtime: ctime,
    version: 0,
    cversion: 0,
    aversion: 0,
    ephemeralOwner: owner ?? NO_SESSION,
    dataLength,
    numChildren: 0,
    pzxid: czxid,
  });
}
