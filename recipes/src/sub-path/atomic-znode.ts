export {
  type AtomicCallOptions,
  type AtomicOptions,
  type AtomicResult,
  type AtomicStats,
  AtomicZnode,
  type PromotedToLock,
} from '../value/atomic-znode.ts';
export {
  /** @deprecated Not meant for programs. */
  takeTurn,
} from '../waiting/take-turn.ts';
