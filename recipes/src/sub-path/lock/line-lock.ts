export {
  /** @deprecated Not meant for programs. @hidden */
  checkLockOptions,
  FairLock,
  /** @deprecated Use `FairLock`. @hidden */
  LineLock,
  type LockAcquireOptions,
  type LockEvents,
  type LockOptions,
  /** @deprecated Not meant for programs. @hidden */
  scopesOf,
} from '../../lock/fair-lock.ts';
