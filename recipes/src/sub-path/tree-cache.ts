export {
  TreeCache,
  type TreeCacheEvents,
  type TreeCacheOptions,
  type TreeCacheSelector,
} from '../cache/tree-cache.ts';
