export {
  /** @deprecated Not meant for programs. @hidden */
  grantedInTime,
  type Held,
  type InterProcessLock,
  /** @deprecated Not meant for programs. @hidden */
  runAndRelease,
} from '../../lock/lock.ts';
