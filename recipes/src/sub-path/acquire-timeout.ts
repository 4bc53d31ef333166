export {
  type AcquireOptions,
  AcquireTimeoutError,
  /** @deprecated Not meant for programs. */
  checkAcquireOptions,
  /** @deprecated Not meant for programs. */
  checkTimeout,
  type FirstInLine,
  /** @deprecated Not meant for programs. */
  withinTime,
} from '../call/acquire-timeout.ts';
