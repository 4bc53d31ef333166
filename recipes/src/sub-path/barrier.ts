export { DistributedBarrier } from '../barrier/barrier.ts';
