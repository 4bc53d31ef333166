/**
 * For locks: creates or deletes the ephemeral znodes of several folders in one transaction, and the folders with them.
 * A folder is treated as the parents of `create` are: it is an empty container, and no schema applies to it.
 *
 * The scope may be that of a client from another copy of this package. So its options have keys that all copies share.
 *
 * What must always hold: a creation that rejects leaves no ephemeral znode behind.
 */
import { CreateMode, parentOf, type SessionId, type Zxid } from 'zookeeper-protocol-ts';
import { hasCode } from '../errors/errors.ts';
import { isRefused } from '../errors/failure-table.ts';
import { CALLER, type Caller } from '../zookeeper/call.ts';
import { CREATOR } from '../zookeeper/ephemeral-writes.ts';
import { bytesOfOperations, type MultiOperation } from '../zookeeper/multi.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { aclFor } from './acl-provider.ts';
import { ONE_ATTEMPT } from './call-fate.ts';
import { toGiven, toStored } from './compression.ts';
import { createPath, PARENT_ATTEMPTS } from './create-path.ts';
import type { OperationScope } from './operation-scope.ts';
import { deleteProtected } from './protection.ts';

/** A protected, ephemeral and sequential znode to create. */
export interface NewChild {
  readonly folder: string;
  /** The transaction is refused if this is wrong: with `NODE_EXISTS` or `NO_NODE`. */
  readonly makesFolder: boolean;
  /** As unique as a random UUID. */
  readonly id: string;
  /** What follows `_c_<id>-`. */
  readonly name: string;
  readonly data: Uint8Array | string | undefined;
  /** Its znodes leave room in the session for others. */
  readonly creator?: 'shards' | undefined;
}

export interface CreatedBatch {
  /** In the order of the children. */
  readonly paths: readonly string[];
  /** All znodes of a transaction have the same. */
  readonly stat: { readonly czxid: Zxid; readonly ephemeralOwner: SessionId };
}

type Create = MultiOperation & { readonly kind: 'create' };

export class EphemeralBatches {
  readonly #scope: OperationScope;

  constructor(scope: OperationScope) {
    this.#scope = scope;
  }

  /** A program that wants no containers expects its folders to stay. */
  get mayDeleteFolders(): boolean {
    return this.#scope.containers;
  }

  /** One attempt, which also makes the parents of a new folder. */
  async create(children: readonly NewChild[]): Promise<CreatedBatch> {
    const scope = this.#scope;
    const creates: Create[] = [];
    for (const { folder, makesFolder, id, name, data, creator } of children) {
      const parent = scope.namespace.toServer(folder);
      if (makesFolder) creates.push(this.#toFolder(parent));
      const given = `${folder}/${name}`;
      const mode = CreateMode.EPHEMERAL_SEQUENTIAL;
      const path = `${parent}/_c_${id}-${name}`;
      const acl = aclFor(scope.aclProvider, path);
      scope.schemaSet?.checkCreate({ path: given, data: toGiven(scope, data), acl }, mode);
      const stored = toStored(scope, given, { data });
      creates.push({
        kind: 'create',
        path,
        mode,
        acl,
        [CREATOR]: creator,
        data: stored instanceof Uint8Array ? stored : await stored,
      });
    }
    let isSent = false;
    try {
      const attempt = (zk: ZooKeeper, caller: Caller) => {
        isSent = true;
        return this.#create(zk, creates, caller);
      };
      return await scope.call(attempt, { [ONE_ATTEMPT]: true }, bytesOfOperations(creates));
    } catch (error) {
      if (isSent && !isRefused(error) && !hasCode(error, 'SESSION_FAILED')) {
        for (const { folder, id } of children) deleteProtected(scope, scope.namespace.toServer(folder), id);
      }
      throw error;
    }
  }

  /** One attempt to delete all or none: first the znodes, then the folders. */
  async delete(znodes: readonly string[], folders: readonly string[], timeoutMs: number | undefined): Promise<void> {
    const { schemaSet, namespace } = this.#scope;
    if (schemaSet !== undefined) for (const path of znodes) schemaSet.checkDelete(path);
    const deletes = [...znodes, ...folders].map((path) => ({ kind: 'delete', path: namespace.root + path }) as const);
    const options = { [ONE_ATTEMPT]: true, ...(timeoutMs !== undefined && { timeoutMs }) };
    await this.#scope.call((zk, caller) => zk.multi(deletes, { [CALLER]: caller }), options);
  }

  #toFolder(path: string): Create {
    const { containers, aclProvider } = this.#scope;
    const mode = containers ? CreateMode.CONTAINER : CreateMode.PERSISTENT;
    return { kind: 'create', path, mode, acl: aclFor(aclProvider, path) };
  }

  async #create(zk: ZooKeeper, planned: readonly Create[], caller: Caller): Promise<CreatedBatch> {
    const { namespace, containers, aclProvider } = this.#scope;
    for (let creates = planned, attempt = 1; ; attempt++) {
      try {
        const { results, zxid } = await zk.multiWithZxid(creates, { [CALLER]: caller });
        const paths: string[] = [];
        for (const [index, result] of results.entries()) {
          if (result.kind === 'create' && isChild(creates[index])) paths.push(namespace.toUser(result.path));
        }
        return { paths, stat: { czxid: zxid, ephemeralOwner: zk.sessionId } };
      } catch (error) {
        if (hasCode(error, 'UNIMPLEMENTED') && creates.some(isContainer)) {
          creates = creates.map((each) => (isContainer(each) ? { ...each, mode: CreateMode.PERSISTENT } : each));
          continue;
        }
        const orphan = hasCode(error, 'NO_NODE') ? creates[error.operationCodes?.indexOf('NO_NODE') ?? -1] : undefined;
        if (orphan === undefined || isChild(orphan) || attempt > PARENT_ATTEMPTS) throw error;
        await createPath(zk, parentOf(orphan.path), { containers, aclOf: (path) => aclFor(aclProvider, path), caller });
      }
    }
  }
}

const isChild = (create: Create | undefined): boolean => create?.mode === CreateMode.EPHEMERAL_SEQUENTIAL;

const isContainer = ({ mode }: Create): boolean => mode === CreateMode.CONTAINER;
