export { DistributedQueue } from '../queue/queue.ts';
