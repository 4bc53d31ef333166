export { DistributedPriorityQueue, type PriorityQueueOptions } from '../queue/priority-queue.ts';
