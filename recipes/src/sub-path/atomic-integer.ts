export { DistributedAtomicInteger } from '../value/atomic-integer.ts';
