export { DistributedIdQueue, type IdQueueOptions } from '../queue/id-queue.ts';
