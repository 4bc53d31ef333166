export {
  ServiceCache,
  type ServiceCacheEvents,
  /** @deprecated Not meant for programs. */
  type ServiceCacheParts,
} from '../../discovery/service-cache.ts';
