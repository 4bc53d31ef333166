export { InterProcessMultiLock, type MultiLockOptions } from '../lock/multi-lock.ts';
