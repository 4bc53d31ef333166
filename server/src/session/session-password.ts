/**
 * The 16 bytes that a client presents to continue its session. Servers compute them from the session id and store none.
 *
 * The id says which of two kinds a session has, for its whole life (`session-id.ts`). A protected session's password is
 * an HMAC with the ensemble's secret. Any other has Apache ZooKeeper's, which anybody can compute
 * (`ZooKeeperServer.generatePasswd`).
 */
import { NO_SESSION, PASSWORD_BYTES, type SessionId } from 'zookeeper-protocol-ts';
import type { Hash } from '../ports.ts';
import { isProtected } from './session-id.ts';

export interface PasswordKey {
  /** At most 64 bytes. */
  readonly secret: Uint8Array;
  readonly hash: Hash;
}

export function passwordOf(id: SessionId, key: PasswordKey): Uint8Array {
  if (!isProtected(id)) return constantPasswordOf(id);
  const message = Buffer.alloc(8);
  message.writeBigUInt64BE(BigInt.asUintN(64, id));
  return hmac(key, message).subarray(0, PASSWORD_BYTES);
}

/** Compares all bytes, so that the time it takes reveals nothing. */
export function isPasswordOf(id: SessionId, bytes: Uint8Array | null, key: PasswordKey): boolean {
  if (id === NO_SESSION || bytes === null || bytes.length !== PASSWORD_BYTES) return false;
  const password = passwordOf(id, key);
  let difference = 0;
  for (let i = 0; i < PASSWORD_BYTES; i++) difference |= (password[i] ?? 0) ^ (bytes[i] ?? 0);
  return difference === 0;
}

/** `java.util.Random`, seeded with the session id and a published constant. */
export function constantPasswordOf(id: SessionId): Uint8Array {
  const password = new DataView(new ArrayBuffer(PASSWORD_BYTES));
  let state = (id ^ CONSTANT ^ MULTIPLIER) & MASK_48;
  for (let at = 0; at < PASSWORD_BYTES; at += 4) {
    state = (state * MULTIPLIER + 0xbn) & MASK_48;
    password.setUint32(at, Number(state >> 16n), true);
  }
  return new Uint8Array(password.buffer);
}

/** RFC 2104, on the one hash that the port offers. */
function hmac({ secret, hash }: PasswordKey, message: Uint8Array): Uint8Array {
  const padded = (pad: number) => new Uint8Array(SHA1_BLOCK_BYTES).map((_, i) => (secret[i] ?? 0) ^ pad);
  return hash.sha1(Buffer.concat([padded(0x5c), hash.sha1(Buffer.concat([padded(0x36), message]))]));
}

const SHA1_BLOCK_BYTES = 64;
const CONSTANT = 0xb3415c00n;
/** The multiplier of `java.util.Random`, which also scrambles its seed with it. */
const MULTIPLIER = 0x5deece66dn;
const MASK_48 = 0xffff_ffff_ffffn;
