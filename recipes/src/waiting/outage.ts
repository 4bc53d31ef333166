/** For a recipe that has to write, a read-only server is as good as none. */
import type { CuratorFramework } from 'zookeeper-client-ts';

/** Whether the client is connected to a server with a quorum. */
export const canWrite = ({ connected, state }: CuratorFramework): boolean => connected && state !== 'READ_ONLY';
