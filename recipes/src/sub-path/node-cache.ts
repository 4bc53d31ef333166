export { NodeCache, type NodeCacheEvents, type NodeCacheOptions } from '../cache/node-cache.ts';
