export { CachedAtomicInteger, CachedAtomicLong } from '../value/cached-atomic-number.ts';
