import { OpCode, type Txn, toXid } from 'zookeeper-protocol-ts';

/**
 * Closes a session that has too many ephemerals for one transaction. Multis delete them in groups first, and
 * closeSession deletes the rest.
 *
 * Invariant: once such a multi commits, the session will end. If the leader fails midway, the next one finds the mark
 * {@link SESSION_ENDS} and continues. Otherwise the client could reconnect and believe that it still holds a lock.
 */

/** The cxid of such a multi. No client numbers its requests like that. */
export const SESSION_ENDS = toXid(-0x8000_0000);

/** Whether a transaction deletes ephemerals of a session that is about to end. */
export const endsSession = ({ header }: Txn): boolean => header.type === OpCode.multi && header.cxid === SESSION_ENDS;

/**
 * Returns the groups of ephemerals to delete before closeSession, usually none. Each group, and the remainder, has at
 * most `bytesMax` bytes of paths.
 */
export function excessEphemerals(paths: readonly string[], bytesMax: number): string[][] {
  let left = paths.reduce((sum, path) => sum + bytesOf(path), 0);
  const groups: string[][] = [];
  let group: string[] = [];
  let bytes = 0;
  for (const path of paths) {
    if (left <= bytesMax) break;
    if (bytes + bytesOf(path) > bytesMax || group.length === 0) {
      group = [];
      groups.push(group);
      bytes = 0;
    }
    group.push(path);
    bytes += bytesOf(path);
    left -= bytesOf(path);
  }
  return groups;
}

/** The size of a delete in a multi: type, length, path length and path. A path in closeSession takes less. */
const bytesOf = (path: string): number => 12 + Buffer.byteLength(path);
