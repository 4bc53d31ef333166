export { DistributedAtomicLong } from '../value/atomic-long.ts';
