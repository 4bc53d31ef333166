export { type AtomicValueOptions, DistributedAtomicValue } from '../value/atomic-value.ts';
