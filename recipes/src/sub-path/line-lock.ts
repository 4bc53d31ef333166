export {
  /** @deprecated Not meant for programs. */
  checkLockOptions,
  FairLock,
  /** @deprecated Use `FairLock`. */
  LineLock,
  type LockAcquireOptions,
  type LockEvents,
  type LockOptions,
  /** @deprecated Not meant for programs. */
  scopesOf,
} from '../lock/fair-lock.ts';
