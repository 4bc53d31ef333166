export {
  PathChildrenCache,
  type PathChildrenCacheEvents,
  type PathChildrenCacheOptions,
} from '../cache/path-children-cache.ts';
