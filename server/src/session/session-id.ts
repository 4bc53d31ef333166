import { type ServerId, type SessionId, toSessionId } from 'zookeeper-protocol-ts';

/**
 * Session ids have Apache ZooKeeper's layout (`SessionTrackerImpl`), because the members of a mixed ensemble share
 * them.
 */

/**
 * Returns the first session id after a start. Later ids count up from it. The top byte is the server id, followed by 40
 * bits of time. The low 16 bits allow 65 536 ids per millisecond.
 * @param serverId its low 8 bits count
 * @param wallMs ms since 1970; two starts within one millisecond would give the same ids
 */
export function firstSessionId(serverId: ServerId, wallMs: number): SessionId {
  const time = BigInt.asUintN(64, BigInt(Math.trunc(wallMs)) << 24n) >> 8n;
  return usable(toSessionId(time | (BigInt(serverId & 0xff) << 56n)));
}

/** Whether this server made the id. */
export const isIssuedBy = (id: SessionId, serverId: number): boolean =>
  Number((id >> 56n) & 0xffn) === (serverId & 0xff);

export const nextSessionId = (id: SessionId): SessionId => usable(toSessionId(id + 1n));

const usable = (id: SessionId): SessionId => (id === CONTAINER_OWNER ? toSessionId(id + 1n) : id);

/** The one number that, as the owner of a znode, would mean a container (`tree/owner.ts`). */
const CONTAINER_OWNER = toSessionId(1n << 63n);

/**
 * Whether the session's password comes from the secret. The id itself says so, because logs and snapshots have no other
 * place for it that survives a Java member, or the loss of the secret.
 */
export const isProtected = (id: SessionId): boolean => (id & MARK_BITS) === MARK;

/** The id with or without the mark of a protected session. */
export function withProtection(id: SessionId, protect: boolean): SessionId {
  if (protect === isProtected(id)) return id;
  return toSessionId((id & ~MARK_BITS) | (protect ? MARK : MARK - (1n << 48n)));
}

/** The top byte of the time. Clocks gave it the value of the mark for 50 days in 2017, and will again in 2052. */
const MARK_BITS = 0xffn << 48n;
const MARK = 0x5en << 48n;
