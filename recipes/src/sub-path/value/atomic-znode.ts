export {
  type AtomicCallOptions,
  type AtomicOptions,
  type AtomicResult,
  type AtomicStats,
  AtomicZnode,
  type PromotedToLock,
  /** @deprecated Not meant for programs. */
  takeTurn,
} from '../../value/atomic-znode.ts';
