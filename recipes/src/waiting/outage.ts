/** For a recipe that has to write, a read-only server is as good as none. */
import { type CuratorFramework, hasCode, isRetryable } from 'zookeeper-client-ts';

/** Whether the client is connected to a server with a quorum. */
export const canWrite = ({ connected, state }: CuratorFramework): boolean => connected && state !== 'READ_ONLY';

/** Whether the call may succeed once the client has a server with a quorum. */
export const isOutage = (error: unknown): boolean => isRetryable(error) || hasCode(error, 'NOT_READ_ONLY');
