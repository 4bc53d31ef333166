/** Deletes a znode with its descendants. A small tree goes in one transaction, so a refusal leaves all of it. */
import { joinPath } from 'zookeeper-protocol-ts';
import { hasCode, isZooKeeperError, PartlyDeletedError } from '../errors/errors.ts';
import { isRefused } from '../errors/failure-table.ts';
import type { SchemaViolationError } from '../schema/schema-set.ts';
import { LONGEST_REPLY_BYTES } from '../session/request/reply-reader.ts';
import { CALLER, type CallOptions } from '../zookeeper/call.ts';
import { ANY_VERSION } from '../zookeeper/counters.ts';
import type { MultiOperation } from '../zookeeper/multi.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import type { OperationScope } from './operation-scope.ts';

/** The znodes of one transaction, and the requests that are under way at once. */
const ZNODES_MAX = 1000;

/** A tree that changes during so many transactions is deleted znode by znode. */
const TRANSACTIONS_MAX = 3;

/** One call, over all its attempts. */
export class TreeDeletion {
  readonly #scope: OperationScope;
  readonly #root: string;
  readonly #version: number;
  #mayBePartlyGone = false;

  constructor(scope: OperationScope, root: string, version: number) {
    this.#scope = scope;
    this.#root = root;
    this.#version = version;
  }

  /**
   * Repeats while others add children. It succeeds if another client deletes the tree meanwhile.
   * @param ofRoot the options of the request that deletes the root
   */
  async attempt(zk: ZooKeeper, ofRoot: CallOptions): Promise<void> {
    const options = { [CALLER]: ofRoot[CALLER] };
    for (let round = 0; ; round++) {
      const descendants = await this.#list(zk, options);
      if (descendants === undefined) return;
      try {
        const isSmall = descendants.length < ZNODES_MAX && round < TRANSACTIONS_MAX;
        if (isSmall && (await this.#deleteAll(zk, descendants, ofRoot))) return;
        await this.#deleteEach(zk, descendants, options);
        return await zk.delete(this.#root, { ...ofRoot, version: this.#version });
      } catch (error) {
        if (!hasCode(error, 'NO_NODE', 'NOT_EMPTY')) throw error;
      }
    }
  }

  /** A refusal would say that nothing was deleted. */
  toOutcome(error: unknown): unknown {
    if (!this.#mayBePartlyGone || !isZooKeeperError(error) || !isRefused(error)) return error;
    const path = this.#scope.namespace.toUser(this.#root);
    return new PartlyDeletedError(`a part of the tree ${path} is gone, and the rest stays: ${error.message}`, {
      path,
      cause: error,
    });
  }

  /** Returns false if they don't fit into a request. */
  async #deleteAll(zk: ZooKeeper, descendants: readonly string[], options: CallOptions): Promise<boolean> {
    try {
      await zk.multi([...descendants.map(toDelete), { ...toDelete(this.#root), version: this.#version }], options);
      return true;
    } catch (error) {
      if (hasCode(error, 'FRAME_TOO_LARGE')) return false;
      throw error;
    }
  }

  /** It stops as soon as the root has another version. */
  async #deleteEach(zk: ZooKeeper, descendants: readonly string[], options: CallOptions): Promise<void> {
    const check = { kind: 'check', path: this.#root, version: this.#version } as const;
    await inGroups(descendants, async (path) => {
      try {
        await (this.#version === ANY_VERSION ? zk.delete(path, options) : zk.multi([check, toDelete(path)], options));
        this.#mayBePartlyGone = true;
      } catch (error) {
        this.#mayBePartlyGone ||= !isRefused(error);
        if (!hasCode(error, 'NO_NODE', 'NOT_EMPTY')) throw error;
      }
    });
  }

  /**
   * The descendants, each before its parent. Undefined if the root is gone.
   * @throws SchemaViolationError if one of them must not be deleted
   */
  async #list(zk: ZooKeeper, options: CallOptions): Promise<string[] | undefined> {
    const childrenOf = async (path: string): Promise<string[] | undefined> => {
      try {
        const { children } = await zk.getChildren(path, { ...options, replyBytesMax: LONGEST_REPLY_BYTES });
        return children.map((child) => joinPath(path, child));
      } catch (error) {
        if (hasCode(error, 'NO_NODE')) return undefined;
        throw error;
      }
    };
    let level = await childrenOf(this.#root);
    if (level === undefined) return undefined;
    const levels: string[][] = [];
    while (level.length > 0) {
      for (const path of level) this.#checkUnprotected(path);
      levels.unshift(level);
      level = (await inGroups(level, childrenOf)).flatMap((children): string[] => children ?? []);
    }
    return levels.flat();
  }

  #checkUnprotected(path: string): void {
    const { schemaSet, namespace } = this.#scope;
    try {
      schemaSet?.checkDelete(namespace.toUser(path));
    } catch (error) {
      // A znode without a schema is deleted with its parent, just as parents are created without one.
      if (!hasCode<SchemaViolationError>(error, 'SCHEMA_VIOLATION') || error.schema !== undefined) throw error;
    }
  }
}

const toDelete = (path: string): MultiOperation & { kind: 'delete' } => ({ kind: 'delete', path });

/** After a failure it waits for the rest of that group, so that nothing happens after the call has ended. */
async function inGroups<Result>(paths: readonly string[], send: (path: string) => Promise<Result>): Promise<Result[]> {
  const results: Result[] = [];
  for (let start = 0; start < paths.length; start += ZNODES_MAX) {
    for (const each of await Promise.allSettled(paths.slice(start, start + ZNODES_MAX).map(send))) {
      if (each.status === 'rejected') throw each.reason;
      results.push(each.value);
    }
  }
  return results;
}
