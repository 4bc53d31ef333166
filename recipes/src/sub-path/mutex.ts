export { InterProcessMutex, type MutexOptions } from '../lock/mutex.ts';
