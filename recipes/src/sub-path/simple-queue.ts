export { SimpleDistributedQueue } from '../queue/simple-queue.ts';
