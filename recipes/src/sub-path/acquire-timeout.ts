export {
  type AcquireOptions,
  AcquireTimeoutError,
  /** @deprecated Not meant for programs. @hidden */
  checkAcquireOptions,
  /** @deprecated Not meant for programs. @hidden */
  checkTimeout,
  type FirstInLine,
  /** @deprecated Not meant for programs. @hidden */
  withinTime,
} from '../acquire-timeout.ts';
