export { type Arithmetic, DistributedAtomicNumber } from '../value/atomic-number.ts';
