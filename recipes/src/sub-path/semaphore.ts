export { InterProcessSemaphoreV2, type SemaphoreOptions, type SharedCountReader } from '../lock/semaphore.ts';
