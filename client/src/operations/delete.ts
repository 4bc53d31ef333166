/** delete: removes a znode (Curator's `DeleteBuilder`). */

import { joinPath } from 'zookeeper-protocol-ts';
import { hasCode } from '../errors.ts';
import { isRefused, isTransient } from '../failure-table.ts';
import type { SchemaViolationError } from '../schema/schema-set.ts';
import { LONGEST_REPLY_BYTES } from '../session/request/reply-reader.ts';
import { checkOptions } from '../usage-warnings.ts';
import { checkVersion } from '../zookeeper/arguments.ts';
import { CALLER, type Caller } from '../zookeeper/call.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { CallModifiers } from './modifiers.ts';
import { type OperationOptions, operationOptionNames } from './operation-options.ts';
import type { OperationScope } from './operation-scope.ts';

/** How to delete a znode. */
export interface DeleteOptions extends OperationOptions {
  /** The version that its data must have; −1, the default, for any. */
  readonly version?: number | undefined;
  /** Delete what is below it first. */
  readonly children?: boolean | undefined;
  /** Succeeds if the znode does not exist. */
  readonly quietly?: boolean | undefined;
  /**
   * If the call fails without a reply or is aborted, the client keeps trying in the background. It stops when the znode
   * is gone, the server refuses (an `error` event) or the client closes. The call itself still rejects. Give a version
   * if the path may be reused, or a late delete may remove another client's new znode.
   */
  readonly guaranteed?: boolean | undefined;
}

const OPTIONS = operationOptionNames<keyof DeleteOptions>({
  version: true,
  children: 'flag',
  quietly: 'flag',
  guaranteed: 'flag',
});

/**
 * Deletes a znode. After a lost answer the retry may find it gone and reject with `NoNodeError`, unless `quietly` is
 * set.
 */
export async function deleteZnode(scope: OperationScope, path: string, options: DeleteOptions): Promise<void> {
  checkOptions('delete(path, options)', options, OPTIONS);
  const target = scope.namespace.toServer(path);
  checkVersion(options.version);
  scope.schemaSet?.checkDelete(path);
  try {
    await scope.call((zk, caller) => deleteOnce(scope, zk, target, options, caller), options);
  } catch (error) {
    if (options.quietly && hasCode(error, 'NO_NODE')) return;
    // A call that was bound to a session must not go on in the next.
    const isFinal = isRefused(error) ? !isTransient(error) : hasCode(error, 'SESSION_FAILED');
    if (options.guaranteed && !isFinal) scope.guarantee((zk) => deleteLater(scope, zk, target, options));
    throw error;
  }
}

function deleteOnce(
  scope: OperationScope,
  zk: ZooKeeper,
  path: string,
  { version = -1, children = false }: DeleteOptions,
  caller: Caller | undefined,
): Promise<void> {
  const deleted = zk.delete(path, { version, [CALLER]: caller });
  if (!children) return deleted;
  return deleted.catch(async (error: unknown) => {
    if (!hasCode(error, 'NOT_EMPTY')) throw error;
    if (scope.schemaSet?.schemas.some(({ canBeDeleted }) => canBeDeleted === false)) {
      await checkTree(scope, zk, path, caller);
    }
    await deleteTree(scope, zk, path, version, caller);
  });
}

/** Repeats the delete in the background. The version still applies, and a missing znode counts as success. */
async function deleteLater(scope: OperationScope, zk: ZooKeeper, path: string, options: DeleteOptions): Promise<void> {
  try {
    await deleteOnce(scope, zk, path, options, undefined);
  } catch (error) {
    if (!hasCode(error, 'NO_NODE')) throw error;
  }
}

/** @throws SchemaViolationError if the tree holds a znode that must not be deleted */
async function checkTree(
  scope: OperationScope,
  zk: ZooKeeper,
  path: string,
  caller: Caller | undefined,
): Promise<void> {
  checkUnprotected(scope, path);
  try {
    const { children } = await zk.getChildren(path, { replyBytesMax: LONGEST_REPLY_BYTES, [CALLER]: caller });
    for (const child of children) await checkTree(scope, zk, joinPath(path, child), caller);
  } catch (error) {
    if (!hasCode(error, 'NO_NODE')) throw error;
  }
}

function checkUnprotected({ schemaSet, namespace }: OperationScope, path: string): void {
  try {
    schemaSet?.checkDelete(namespace.toUser(path));
  } catch (error) {
    // A znode without a schema is deleted with its parent, just as parents are created without one.
    if (!hasCode<SchemaViolationError>(error, 'SCHEMA_VIOLATION') || error.schema !== undefined) throw error;
  }
}

/**
 * Deletes the descendants and then the znode, and repeats while others add children. Ignores znodes that are already
 * gone.
 */
async function deleteTree(
  scope: OperationScope,
  zk: ZooKeeper,
  path: string,
  version: number,
  caller: Caller | undefined,
): Promise<void> {
  // A protected znode may have been created since the tree was checked.
  checkUnprotected(scope, path);
  for (;;) {
    try {
      const { children } = await zk.getChildren(path, { replyBytesMax: LONGEST_REPLY_BYTES, [CALLER]: caller });
      for (const child of children) await deleteTree(scope, zk, joinPath(path, child), -1, caller);
      await zk.delete(path, { version, [CALLER]: caller });
      return;
    } catch (error) {
      if (hasCode(error, 'NO_NODE')) return;
      if (!hasCode(error, 'NOT_EMPTY')) throw error;
    }
  }
}

/** Fluent form of {@link DeleteOptions}; `forPath` runs it. */
export class DeleteBuilder extends CallModifiers<DeleteOptions> {
  readonly #scope: OperationScope;

  constructor(scope: OperationScope) {
    super({});
    this.#scope = scope;
  }

  guaranteed(): this {
    return this.with({ guaranteed: true });
  }

  quietly(): this {
    return this.with({ quietly: true });
  }

  /** Another word for {@link quietly}, as in Curator. */
  idempotent(): this {
    return this.quietly();
  }

  deletingChildrenIfNeeded(): this {
    return this.with({ children: true });
  }

  withVersion(version: number): this {
    return this.with({ version });
  }

  forPath(path: string): Promise<void> {
    return deleteZnode(this.#scope, path, this.options);
  }
}
