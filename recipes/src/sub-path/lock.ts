export {
  /** @deprecated Not meant for programs. */
  grantedInTime,
  type Held,
  type InterProcessLock,
  /** @deprecated Not meant for programs. */
  runAndRelease,
} from '../lock/lock.ts';
