export { PersistentNode, type PersistentNodeEvents, type PersistentNodeOptions } from '../znode/persistent-node.ts';
