export {
  type ChildData,
  CuratorCache,
  type CuratorCacheEvents,
  type CuratorCacheOptions,
} from '../cache/curator-cache.ts';
