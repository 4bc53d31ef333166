export {
  ServiceCache,
  type ServiceCacheEvents,
  /** @deprecated Not meant for programs. @hidden */
  type ServiceCacheParts,
} from '../../discovery/service-cache.ts';
