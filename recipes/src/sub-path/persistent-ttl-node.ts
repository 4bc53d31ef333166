export { PersistentTtlNode, type PersistentTtlNodeOptions } from '../znode/persistent-ttl-node.ts';
