export { DistributedDoubleBarrier } from '../barrier/double-barrier.ts';
