export { DistributedDelayQueue } from '../queue/delay-queue.ts';
