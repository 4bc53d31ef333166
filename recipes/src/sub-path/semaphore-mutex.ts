export { InterProcessSemaphoreMutex } from '../lock/semaphore-mutex.ts';
