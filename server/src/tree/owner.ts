import { type SessionId, toSessionId } from 'zookeeper-protocol-ts';

/**
 * The stored field `ephemeralOwner` also encodes the type of a znode (Apache ZooKeeper's `EphemeralType`, extended
 * types enabled). It is 0 for a persistent znode, a session id for an ephemeral one, and the smallest 64-bit number for
 * a container. A TTL znode has the top byte 0xff and its time to live in the low 40 bits. Clients see session ids only.
 *
 * The sessions of a server with the number 255 have that top byte, too. They differ in the next 16 bits, which hold the
 * time.
 */

/** Owner of a persistent znode. */
export const NO_OWNER = 0n;

/** Owner of a container. */
export const CONTAINER_OWNER = -0x8000_0000_0000_0000n;

/** The longest time to live, 40 bits: about 34 years. */
export const TTL_MS_MAX = 0xff_ffff_ffff;

/** Top byte 0xff and the 16 bits of the sub-type 0, read as a signed number. */
const TTL_MARK = -0x100_0000_0000_0000n;
const TTL_MS_BITS = 40n;
const TTL_OWNER_MAX = TTL_MARK + BigInt(TTL_MS_MAX);

/**
 * The owner field of a TTL znode.
 * @param ttlMs 1 … {@link TTL_MS_MAX}
 */
export const ttlOwner = (ttlMs: number): bigint => TTL_MARK | BigInt(ttlMs);

/** The time to live in ms, or undefined if the owner isn't that of a TTL znode. */
export function ttlOf(owner: bigint): number | undefined {
  return isTtlOwner(owner) ? Number(BigInt.asUintN(Number(TTL_MS_BITS), owner)) : undefined;
}

/** Whether the owner is the TTL mark followed by any 40 bits. Comparing allocates nothing, unlike shifting. */
const isTtlOwner = (owner: bigint): boolean => owner >= TTL_MARK && owner <= TTL_OWNER_MAX;

/** Whether the owner is a session, whose end deletes the znode. */
export const isEphemeralOwner = (owner: bigint): boolean =>
  owner !== NO_OWNER && owner !== CONTAINER_OWNER && !isTtlOwner(owner);

/** The session that clients are shown as a znode's owner: 0 for containers and TTL znodes too. */
export const ownerSeenByClients = (owner: bigint): SessionId => toSessionId(isEphemeralOwner(owner) ? owner : NO_OWNER);
