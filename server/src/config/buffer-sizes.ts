const MIB = 1024 * 1024;

/**
 * Each buffer and cache whose size depends on the load: its most in MiB, and the part of the memory limit that it gets.
 * A write exists in several copies on its way, so the parts for writes are the smallest.
 */
const SHARES = {
  logQueuedBytesMax: [64, 1 / 64],
  inboundBytesMax: [256, 1 / 8],
  outboundBytesMax: [256, 1 / 8],
  watchBytesMax: [1024, 1 / 2],
  connectionWatchBytesMax: [384, 1 / 2],
  offersBytesMax: [64, 1 / 16],
  /** Delivered transactions that a learner can get from memory. */
  recentBytesMax: [64, 1 / 32],
  /** What another server has not read yet. */
  peerQueuedBytesMax: [256, 1 / 12],
  /** Transactions that wait on a learner for the end of its synchronization. */
  backlogBytesMax: [128, 1 / 16],
} as const;

export type BufferSizes = Record<keyof typeof SHARES, number>;

export interface MemoryLimits {
  readonly memoryBytesMax?: number | undefined;
  readonly frameBytesMax: number;
  readonly logQueuedBytesMax?: number;
}

/** The default sizes in bytes. However small the limit is, a few of the largest requests fit each. */
export function bufferSizesFor(limits: MemoryLimits): BufferSizes {
  const { memoryBytesMax = Number.POSITIVE_INFINITY, frameBytesMax, logQueuedBytesMax = 0 } = limits;
  const sizeOf = (key: string, [most, share]: readonly [number, number]): number => {
    // A quorum must not be dropped for the writes that wait for it, also if a setting allows more of them.
    const ofWrites = key === 'peerQueuedBytesMax' ? 4 * logQueuedBytesMax : 0;
    return Math.min(most * MIB, Math.max(Math.floor(memoryBytesMax * share), 3 * frameBytesMax, ofWrites));
  };
  return Object.fromEntries(Object.entries(SHARES).map(([key, share]) => [key, sizeOf(key, share)])) as BufferSizes;
}
