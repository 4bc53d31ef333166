export { InterProcessReadWriteLock, LockUpgradeError } from '../lock/read-write-lock.ts';
