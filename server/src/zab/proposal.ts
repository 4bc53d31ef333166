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

/**
 * The default memory for the recent proposals, whatever `commitLogCount` says. Half of it is in use after recovery, and
 * after the oldest proposals were dropped. Apache ZooKeeper has no such limit.
 */
export const RECENT_BYTES_MAX = 64 * 1024 * 1024;

/** The memory that transactions take. A learner gets each in a batch of its own, which is larger than a small one. */
export const memoryOf = (txnBytes: number, count = 1): number => txnBytes + 256 * count;
