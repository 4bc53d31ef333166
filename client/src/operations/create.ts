/** create: creates a znode (Curator's `CreateBuilder`). */

import {
  type Acl,
  CreateMode,
  type CreateModeName,
  isEphemeral,
  isSequential,
  NO_SESSION,
  parentOf,
  type Stat,
} from 'zookeeper-protocol-ts';
import { hasCode, InvalidArgumentError, type NodeExistsError } from '../errors.ts';
import { isRefused } from '../failure-table.ts';
import { checkFlag, checkOptions, optionNames, warnOfMistake } from '../usage-warnings.ts';
import { checkAcl, checkMode, checkTtl, checkVersion } from '../zookeeper/arguments.ts';
import { CALLER, type Caller } from '../zookeeper/call.ts';
import { CREATOR } from '../zookeeper/ephemeral-writes.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { aclFor } from './acl-provider.ts';
import { PROTECTED_ID } from './call-fate.ts';
import { toGiven, toStored } from './compression.ts';
import { createPath, PARENT_ATTEMPTS } from './create-path.ts';
import { CreateModifiers, type NewZnodeOptions } from './modifiers.ts';
import { type OperationOptions, operationOptionNames } from './operation-options.ts';
import type { OperationScope } from './operation-scope.ts';
import { deleteIfExists, deleteProtected, findProtected, randomUuid, toProtectedPath } from './protection.ts';

/** How to create a znode. */
export interface CreateOptions extends NewZnodeOptions, OperationOptions {
  /** Applies `acl` to created parents too. By default they get the ACL provider's ACL (CURATOR-362). */
  readonly applyAclToParents?: boolean | undefined;
  /** Create missing parents too, as persistent znodes. Tried only when the server says that the parent is missing. */
  readonly parents?: boolean | undefined;
  /** As `parents`, but as containers, which the server deletes when their last child has gone. */
  readonly containers?: boolean | undefined;
  /**
   * Put `_c_<uuid>-` in front of the name, so that a lost answer can't leave an unknown znode behind. A retry looks for
   * the znode first. If the call finally fails or is aborted, the znode is deleted in the background.
   */
  readonly protect?: boolean | undefined;
  /** @internal */
  readonly [PROTECTED_ID]?: string | undefined;
  /**
   * If the znode exists, sets its data instead. With a version, the znode must have that version. The result has the
   * updated `Stat`. It also writes to an ephemeral of another session, and warns that the znode ends with its owner.
   */
  readonly orSetData?: boolean | { readonly version: number } | undefined;
  /**
   * Succeeds if the znode exists with the same data at version 0, so that a retry does not fail on its own first
   * attempt. An ephemeral znode must belong to this session. Success does not prove that this call created the znode.
   * `orSetData` takes precedence.
   */
  readonly idempotent?: boolean | undefined;
  /** Aborting rejects with the signal's reason. A request already sent is not undone, unless `protect` is set. */
  readonly signal?: AbortSignal | undefined;
}

const OPTIONS = operationOptionNames<keyof CreateOptions | 'storingStat'>({
  mode: true,
  data: true,
  compressed: 'flag',
  acl: true,
  applyAclToParents: 'flag',
  parents: 'flag',
  containers: 'flag',
  protect: 'flag',
  orSetData: true,
  idempotent: 'flag',
  ttlMs: true,
  storingStat: 'flag',
});

/** A znode that this attempt or an earlier one has created. */
export interface CreatedZnode {
  /** Includes the protection prefix and the sequence number, if requested. */
  readonly path: string;
  readonly stat: Stat;
}

/**
 * Creates a znode. Without `protect`, a retry after a lost reply may create a second sequential znode or fail with
 * `NodeExistsError`, as in Curator.
 */
export async function createZnode<Result>(
  scope: OperationScope,
  path: string,
  options: CreateOptions,
  toResult: (created: CreatedZnode) => Result,
): Promise<Result> {
  checkOptions('create(path, options)', options, OPTIONS);
  const mode = toCreateMode(options.mode);
  const target = scope.namespace.toServer(path, { sequential: isSequential(mode) });
  // Validate now, so that an invalid call does not wait for a connection first.
  checkTtl(mode, options.ttlMs);
  checkOrSetData(options.orSetData);
  if (options.acl !== undefined) checkAcl(options.acl);
  scope.schemaSet?.checkCreate(
    { path, data: toGiven(scope, options.data), acl: options.acl ?? aclFor(scope.aclProvider, target) },
    mode,
  );
  const stored = toStored(scope, path, options);
  const request = { options, mode, data: stored instanceof Uint8Array ? stored : await stored };
  const protection = options.protect ? new ProtectedCreate(scope, target, request) : undefined;
  try {
    const created = await scope.call(
      (zk, caller) => protection?.attempt(zk, caller) ?? createOnce(scope, zk, target, request, caller),
      options,
      request.data.length,
    );
    return toResult({ path: scope.namespace.toUser(created.path), stat: created.stat });
  } catch (error) {
    protection?.undo();
    throw error;
  }
}

const OR_SET_DATA_OPTIONS = optionNames<'version'>({ version: true });

function checkOrSetData(orSetData: CreateOptions['orSetData']): void {
  if (typeof orSetData !== 'object' || orSetData === null)
    return checkFlag('create(path, options)', 'orSetData', orSetData);
  checkOptions('orSetData', orSetData, OR_SET_DATA_OPTIONS);
  checkVersion(orSetData.version, 'orSetData.version');
}

/**
 * The resolved mode and data, shared by all attempts. They are not spread into a copy of the options. An object that
 * defines `data` twice is slow to build and lives long, which cost a third of a create's CPU time.
 */
interface CreateRequest {
  readonly mode: CreateMode;
  readonly data: Uint8Array;
  readonly options: CreateOptions;
}

/** @throws InvalidArgumentError for an unknown mode */
export function toCreateMode(mode: CreateMode | CreateModeName = CreateMode.PERSISTENT): CreateMode {
  if (typeof mode === 'number') return checkMode(mode);
  if (Object.hasOwn(CreateMode, mode)) return CreateMode[mode];
  throw new InvalidArgumentError('mode', `${String(mode)} is not a CreateMode`);
}

/** One attempt. Only a refusal costs more than one request. */
function createOnce(
  scope: OperationScope,
  zk: ZooKeeper,
  path: string,
  request: CreateRequest,
  caller: Caller | undefined,
): Promise<CreatedZnode> {
  return send(scope, zk, path, request, caller).catch((error) => overcome(scope, zk, path, request, caller, error));
}

function send(
  scope: OperationScope,
  zk: ZooKeeper,
  path: string,
  { mode, data, options }: CreateRequest,
  caller: Caller | undefined,
): Promise<CreatedZnode> {
  const acl = options.acl ?? aclFor(scope.aclProvider, path);
  return zk.create(path, { acl, ttlMs: options.ttlMs, mode, data, [CREATOR]: options[CREATOR], [CALLER]: caller });
}

/** Goes on after a create has failed: makes missing parents, or uses the existing znode, as far as the options allow. */
async function overcome(
  scope: OperationScope,
  zk: ZooKeeper,
  path: string,
  request: CreateRequest,
  caller: Caller | undefined,
  firstError: unknown,
): Promise<CreatedZnode> {
  const { acl, applyAclToParents, parents, containers } = request.options;
  const parent = parentOf(path);
  // The namespace's own znode is a container: it may have been deleted since the client made it.
  const isInNamespaceRoot = parent === scope.namespace.root;
  let attempts = parents || containers || isInNamespaceRoot ? PARENT_ATTEMPTS : 0;
  for (let error = firstError; ;) {
    // The second create, after the parents, can also find the znode (CURATOR-719).
    if (hasCode<NodeExistsError>(error, 'NODE_EXISTS')) {
      const existing = await useExisting(zk, path, request, caller, error);
      if (existing !== undefined) return existing;
    } else {
      if (!hasCode(error, 'NO_NODE') || attempts-- === 0) throw error;
      await createPath(zk, parent, {
        containers: (containers || isInNamespaceRoot) && scope.containers,
        aclOf: (ancestor) => (applyAclToParents ? acl : undefined) ?? aclFor(scope.aclProvider, ancestor),
        caller,
      });
    }
    try {
      return await send(scope, zk, path, request, caller);
    } catch (nextError) {
      error = nextError;
    }
  }
}

/**
 * Applies `orSetData` or `idempotent` to an existing znode. Returns undefined if it has been deleted meanwhile.
 * @throws the refusal, if the existing znode is not acceptable
 */
async function useExisting(
  zk: ZooKeeper,
  path: string,
  { mode, data, options }: CreateRequest,
  caller: Caller | undefined,
  refusal: NodeExistsError,
): Promise<CreatedZnode | undefined> {
  const { orSetData, idempotent } = options;
  try {
    if (orSetData) {
      const version = typeof orSetData === 'object' ? orSetData.version : -1;
      const stat = await zk.setData(path, data, { version, [CALLER]: caller });
      if (stat.ephemeralOwner !== NO_SESSION && stat.ephemeralOwner !== zk.sessionId) {
        warnOfMistake(`orSetData wrote to ${path}, an ephemeral znode of another session: it ends with its owner`);
      }
      return { path, stat };
    }
    if (idempotent) {
      const existing = await zk.getData(path, { [CALLER]: caller });
      const owner = isEphemeral(mode) ? zk.sessionId : NO_SESSION;
      const { version, ephemeralOwner } = existing.stat;
      if (version === 0 && ephemeralOwner === owner && existing.data.equals(data)) return { path, stat: existing.stat };
    }
  } catch (error) {
    if (hasCode(error, 'NO_NODE')) return undefined;
    throw error;
  }
  throw refusal;
}

/**
 * Creates a znode whose name carries an id. The id is fixed before the first attempt (CURATOR-489). Once a create was
 * sent and its outcome is unknown, each further attempt looks for the znode first. An ephemeral znode of an earlier
 * session would vanish with that session, so it is deleted and not reused (CURATOR-498).
 */
class ProtectedCreate {
  readonly #scope: OperationScope;
  readonly #request: CreateRequest;
  readonly #id: string;
  readonly #target: string;
  #latest: Promise<CreatedZnode> | undefined;
  #isOutcomeUnknown = false;

  constructor(scope: OperationScope, path: string, request: CreateRequest) {
    this.#scope = scope;
    this.#request = request;
    this.#id = request.options[PROTECTED_ID] ?? randomUuid(scope.random);
    this.#target = toProtectedPath(path, this.#id);
  }

  attempt(zk: ZooKeeper, caller: Caller): Promise<CreatedZnode> {
    if (!this.#isOutcomeUnknown) return this.#create(zk, caller);
    return this.#findOurs(zk, caller).then((ours) => ours ?? this.#create(zk, caller));
  }

  /** After the call has failed: deletes what it may have created, in the background. */
  undo(): void {
    if (!this.#isOutcomeUnknown) return;
    const scope = this.#scope;
    const deleteCreated = ({ path }: CreatedZnode) => scope.guarantee((zk) => deleteIfExists(zk, path));
    const search = () => this.#isOutcomeUnknown && deleteProtected(scope, parentOf(this.#target), this.#id);
    this.#latest?.then(deleteCreated, search);
  }

  #create(zk: ZooKeeper, caller: Caller): Promise<CreatedZnode> {
    if (caller.givenUp !== undefined) throw caller.givenUp.reason;
    const path = this.#target;
    const wasUnknown = this.#isOutcomeUnknown;
    // No caller is named: the reply is needed even after an abort, because it names the znode to delete.
    const sent = send(this.#scope, zk, path, this.#request, undefined);
    this.#isOutcomeUnknown = true;
    this.#latest = sent.catch(async (firstError: unknown) => {
      try {
        return await overcome(this.#scope, zk, path, this.#request, undefined, firstError);
      } catch (error) {
        if (isRefused(error)) this.#isOutcomeUnknown = wasUnknown;
        throw error;
      }
    });
    return this.#latest;
  }

  async #findOurs(zk: ZooKeeper, caller: Caller): Promise<CreatedZnode | undefined> {
    const { mode } = this.#request;
    const found = await findProtected(zk, parentOf(this.#target), this.#id, caller);
    const isOurs = ({ stat }: CreatedZnode) => !isEphemeral(mode) || stat.ephemeralOwner === zk.sessionId;
    for (const stale of found.filter((znode) => !isOurs(znode))) {
      this.#scope.guarantee((handle) => deleteIfExists(handle, stale.path));
    }
    return found.find(isOurs);
  }
}

/** Fluent form of {@link CreateOptions}; `forPath` runs it. The order of the modifiers doesn't matter. */
export class CreateBuilder<Result = string> extends CreateModifiers<CreateOptions> {
  readonly #scope: OperationScope;
  readonly #toResult: (created: CreatedZnode) => Result;

  constructor(scope: OperationScope, toResult: (created: CreatedZnode) => Result, options: CreateOptions = {}) {
    super(options);
    this.#scope = scope;
    this.#toResult = toResult;
  }

  /** @param applyToParents also applies the ACL to created parents */
  withACL(acl: readonly Acl[], applyToParents = false): this {
    return this.with({ acl, applyAclToParents: applyToParents });
  }

  /** @param version the version that the existing znode must have; any by default */
  orSetData(version?: number): this {
    return this.with({ orSetData: version === undefined ? true : { version } });
  }

  idempotent(): this {
    return this.with({ idempotent: true });
  }

  withProtection(): this {
    return this.with({ protect: true });
  }

  creatingParentsIfNeeded(): this {
    return this.with({ parents: true });
  }

  creatingParentContainersIfNeeded(): this {
    return this.with({ containers: true });
  }

  withSignal(signal: AbortSignal): this {
    return this.with({ signal });
  }

  /** `forPath` then resolves to the path and the znode's `Stat`. */
  storingStat(): CreateBuilder<CreatedZnode> {
    return new CreateBuilder(this.#scope, (created) => created, this.options);
  }

  /** Creates the znode. Resolves to its path, including any sequence number. */
  forPath(path: string, data?: Uint8Array | string): Promise<Result> {
    const options = data === undefined ? this.options : { ...this.options, data };
    return createZnode(this.#scope, path, options, this.#toResult);
  }
}
