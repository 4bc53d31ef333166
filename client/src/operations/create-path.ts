import { type Acl, CreateMode, parentOf } from 'zookeeper-protocol-ts';
import { hasCode } from '../errors/errors.ts';
import { CALLER, type Caller } from '../zookeeper/call.ts';
import { IGNORES_STAT } from '../zookeeper/created-stat.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';

/** How missing znodes are created. */
export interface CreatePathOptions {
  readonly containers: boolean;
  /** Called for each znode that is created. */
  readonly aclOf: (path: string) => readonly Acl[];
  readonly caller: Caller | undefined;
}

/**
 * Makes sure that `path` and all its ancestors exist. New ones are empty; with `containers`, they are containers, or
 * persistent if the servers don't know those.
 */
export async function createPath(zk: ZooKeeper, path: string, options: CreatePathOptions): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await createMissing(zk, path, options);
    } catch (error) {
      if (!isParentDeleted(error) || attempt === PARENT_ATTEMPTS) throw error;
    }
  }
}

/** Limit on the attempts to create parents, which others may delete again while they are empty. */
export const PARENT_ATTEMPTS = 10;

/** At the top of the tree the missing parent is the chroot, which no further attempt creates. */
const isParentDeleted = (error: unknown): boolean => hasCode(error, 'NO_NODE') && parentOf(error.path ?? '/') !== '/';

async function createMissing(zk: ZooKeeper, path: string, options: CreatePathOptions): Promise<void> {
  const missing = await missingAncestry(zk, path, options.caller);
  for (const ancestor of missing.reverse()) {
    try {
      await createEmpty(zk, ancestor, options);
    } catch (error) {
      // Somebody else was faster.
      if (!hasCode(error, 'NODE_EXISTS')) throw error;
    }
  }
}

/**
 * `path` and its missing ancestors, leaf first. Searching upwards needs no permissions on higher ancestors
 * (CURATOR-715).
 */
async function missingAncestry(zk: ZooKeeper, path: string, caller: Caller | undefined): Promise<string[]> {
  const missing: string[] = [];
  for (let ancestor = path; ancestor !== '/'; ancestor = parentOf(ancestor)) {
    if ((await zk.exists(ancestor, { [CALLER]: caller })) !== undefined) break;
    missing.push(ancestor);
  }
  return missing;
}

async function createEmpty(
  zk: ZooKeeper,
  path: string,
  { containers, aclOf, caller }: CreatePathOptions,
): Promise<void> {
  // With another round trip, the call that creates a parent would fall behind later calls that find it.
  const options = { acl: aclOf(path), [CALLER]: caller, [IGNORES_STAT]: true };
  if (containers) {
    try {
      await zk.create(path, { ...options, mode: CreateMode.CONTAINER });
      return;
    } catch (error) {
      if (!hasCode(error, 'UNIMPLEMENTED')) throw error;
    }
  }
  await zk.create(path, { ...options, mode: CreateMode.PERSISTENT });
}
