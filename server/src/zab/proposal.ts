import type { Zxid } from 'zookeeper-protocol-ts';

/** A transaction as ZAB sees it: a zxid and opaque bytes. */
export interface Proposal {
  readonly zxid: Zxid;
  /** Header, body and digest, encoded once: the same bytes go into the log and to the other servers. */
  readonly bytes: Uint8Array;
}

/**
 * The largest transaction, in bytes, that every server accepts from its leader and its log. It is `jute.maxbuffer` plus
 * the same amount for growth (`jute.maxbuffer.extrasize`, at least 1024).
 */
export const proposalBytesMax = (frameBytesMax: number): number => frameBytesMax + Math.max(frameBytesMax, 1024);
