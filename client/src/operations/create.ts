/** create: creates a znode (Curator's `CreateBuilder`). */

import {
  type Acl,
  CreateMode,
  type CreateModeName,
  isEphemeral,
  isSequential,
  parentOf,
  type Stat,
} from 'zookeeper-protocol-ts';
import { checkFlag, checkOptions, optionNames } from '../checks/option-checks.ts';
import { hasCode, InvalidArgumentError, type NodeExistsError } from '../errors/errors.ts';
import { isRefused } from '../errors/failure-table.ts';
import type { Evidence } from '../resend/evidence.ts';
import { NOT_APPLIED, UNKNOWN, type Write, type WriteFinding } from '../resend/lost-writes.ts';
import { checkAcl, checkMode, checkNewData, checkTtl, checkVersion } from '../zookeeper/arguments.ts';
import { CALLER, type Caller, ON_UNANSWERED } from '../zookeeper/call.ts';
import { ANY_VERSION } from '../zookeeper/counters.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { aclFor } from './acl-provider.ts';
import { PROTECTED_ID } from './call-fate.ts';
import { toGiven, toStored } from './compression.ts';
import { createPath, PARENT_ATTEMPTS } from './create-path.ts';
import { applyAcl, hasWantedOwner, prepareForData, type WantedZnode } from './existing-znode.ts';
import { lookIfLost } from './lost-reply.ts';
import { CreateModifiers, type NewZnodeOptions } from './modifiers.ts';
import { type OperationOptions, operationOptionNames, type RetryingCaller } from './operation-options.ts';
import type { OperationScope } from './operation-scope.ts';
import { deleteIfExists, deleteProtected, findProtected, randomUuid, toProtectedPath } from './protection.ts';
import { findSetData } from './set-data.ts';

/** How to create a znode. */
export interface CreateOptions extends NewZnodeOptions, OperationOptions {
  /** Applies `acl` to created parents too. By default they get the ACL provider's ACL (CURATOR-362). */
  readonly applyAclToParents?: boolean | undefined;
  /** Create missing parents too, as persistent znodes. Tried only when the server says that the parent is missing. */
  readonly parents?: boolean | undefined;
  /** As `parents`, but as containers, which the server deletes when their last child has gone. */
  readonly containers?: boolean | undefined;
  /**
   * Put `_c_<uuid>-` in front of the name, so that the client recognizes the znode after a lost reply.
   * If the call finally fails or is aborted, the znode is deleted in the background.
   */
  readonly protect?: boolean | undefined;
  /** @internal */
  readonly [PROTECTED_ID]?: string | undefined;
  /**
   * If the znode exists, sets its data instead. With a version, the znode must have that version. The result has the
   * updated `Stat`. The znode first gets the `acl`, if one is given. The call rejects with `NodeExistsError` unless the znode
   * is ephemeral exactly if the mode is, and then belongs to this session.
   */
  readonly orSetData?: boolean | { readonly version: number } | undefined;
  /**
   * Succeeds if the znode exists with the same data at version 0, also after a lost reply. Mode and `acl` count as with
   * `orSetData`, which takes precedence. Success does not prove that this call created the znode.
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

export async function createZnode<Result>(
  scope: OperationScope,
  path: string,
  options: CreateOptions,
  toResult: (created: CreatedZnode) => Result,
): Promise<Result> {
  checkOptions('create(path, options)', options, OPTIONS);
  const mode = toCreateMode(options.mode);
  const given = scope.namespace.toServer(path, { sequential: isSequential(mode) });
  // Validate now, so that an invalid call does not wait for a connection first.
  const ttlMs = checkTtl(mode, options.ttlMs);
  const setsVersion = checkOrSetData(options);
  const acl = options.acl === undefined ? undefined : checkAcl(options.acl);
  scope.schemaSet?.checkCreate(
    { path, data: toGiven(scope, options.data), acl: acl ?? aclFor(scope.aclProvider, given) },
    mode,
  );
  const { applyAclToParents, parents, containers, idempotent = false } = options;
  const id = options.protect ? (options[PROTECTED_ID] ?? randomUuid(scope.random)) : undefined;
  const target = id === undefined ? given : toProtectedPath(given, id);
  const stored = toStored(scope, path, options);
  // An ephemeral znode would end with the session anyway.
  const endWrite = isEphemeral(mode) ? undefined : scope.addWrite(options);
  let protection: ProtectedCreate | undefined;
  try {
    const creation = new Creation(scope, path, {
      kind: 'create',
      path: target,
      mode,
      ttlMs,
      acl: acl ?? aclFor(scope.aclProvider, target),
      isAclGiven: acl !== undefined,
      aclOfParents: applyAclToParents ? acl : undefined,
      parents,
      containers,
      setsVersion,
      idempotent,
      options,
      data: stored instanceof Uint8Array ? stored : await stored,
    });
    protection = id === undefined ? undefined : new ProtectedCreate(scope, creation, id);
    const created = await scope.call(
      (zk, caller) => protection?.attempt(zk, caller) ?? creation.attempt(zk, caller),
      options,
      creation.request.data.length,
    );
    return toResult({ path: scope.namespace.toUser(created.path), stat: created.stat });
  } catch (error) {
    protection?.undo();
    throw error;
  } finally {
    endWrite?.();
  }
}

const OR_SET_DATA_OPTIONS = optionNames<'version'>({ version: true });

/** Returns the version that an existing znode must have for its data to be set. Undefined without `orSetData`. */
function checkOrSetData(options: CreateOptions): number | undefined {
  const { orSetData } = options;
  if (orSetData && 'data' in options) checkNewData(options.data);
  if (typeof orSetData !== 'object' || orSetData === null) {
    checkFlag('create(path, options)', 'orSetData', orSetData);
    return orSetData ? ANY_VERSION : undefined;
  }
  checkOptions('orSetData', orSetData, OR_SET_DATA_OPTIONS);
  return checkVersion(orSetData.version, 'orSetData.version');
}

/** What the options were at the call. The caller may use its object again while the call waits. */
interface CreateRequest extends WantedZnode {
  readonly kind: 'create';
  /** As the session receives it. */
  readonly path: string;
  readonly ttlMs: number | undefined;
  readonly aclOfParents: readonly Acl[] | undefined;
  readonly parents: boolean | undefined;
  readonly containers: boolean | undefined;
  /** See {@link checkOrSetData}. */
  readonly setsVersion: number | undefined;
  readonly idempotent: boolean;
  /** Only for what recipes put there. */
  readonly options: CreateOptions;
}

/** @throws InvalidArgumentError for an unknown mode */
export function toCreateMode(mode: CreateMode | CreateModeName = CreateMode.PERSISTENT): CreateMode {
  if (typeof mode === 'number') return checkMode(mode);
  if (Object.hasOwn(CreateMode, mode)) return CreateMode[mode];
  throw new InvalidArgumentError('mode', `${String(mode)} is not a CreateMode`);
}

/** One call, over all its attempts. */
class Creation implements Write<CreatedZnode> {
  readonly name = 'create';
  readonly path: string;
  readonly request: CreateRequest;
  readonly #scope: OperationScope;

  constructor(scope: OperationScope, path: string, request: CreateRequest) {
    this.#scope = scope;
    this.path = path;
    this.request = request;
  }

  /** Only a refusal costs more than one request. */
  attempt(zk: ZooKeeper, caller: RetryingCaller): Promise<CreatedZnode> {
    const onUnanswered = lookIfLost(zk, caller, this, this.request.options);
    return this.send(zk, caller, onUnanswered).catch((error) => this.overcome(zk, caller, onUnanswered, error));
  }

  send(zk: ZooKeeper, caller: Caller | undefined, onUnanswered: OnUnanswered): Promise<CreatedZnode> {
    const { path, acl, ttlMs, mode, data } = this.request;
    return zk.create(path, {
      acl,
      ttlMs,
      mode,
      data,
      [CALLER]: caller,
      [ON_UNANSWERED]: onUnanswered,
    });
  }

  /** Goes on after a create has failed: makes missing parents, or uses the existing znode, as far as the options allow. */
  async overcome(
    zk: ZooKeeper,
    caller: RetryingCaller | undefined,
    onUnanswered: OnUnanswered,
    firstError: unknown,
  ): Promise<CreatedZnode> {
    const scope = this.#scope;
    const { path, aclOfParents, parents, containers } = this.request;
    const parent = parentOf(path);
    // The namespace's own znode is a container: it may have been deleted since the client made it.
    const isInNamespaceRoot = parent === scope.namespace.root;
    let attempts = parents || containers || isInNamespaceRoot ? PARENT_ATTEMPTS : 0;
    for (let error = firstError; ;) {
      // The second create, after the parents, can also find the znode (CURATOR-719).
      if (hasCode<NodeExistsError>(error, 'NODE_EXISTS')) {
        const stat = await this.#useExisting(zk, caller, error);
        if (stat !== undefined) return { path, stat };
      } else {
        if (!hasCode(error, 'NO_NODE') || attempts-- === 0) throw error;
        await createPath(zk, parent, {
          containers: (containers || isInNamespaceRoot) && scope.containers,
          aclOf: (ancestor) => aclOfParents ?? aclFor(scope.aclProvider, ancestor),
          caller,
        });
      }
      try {
        return await this.send(zk, caller, onUnanswered);
      } catch (nextError) {
        error = nextError;
      }
    }
  }

  async look(evidence: Evidence): Promise<WriteFinding<CreatedZnode>> {
    const { request } = this;
    const { path, mode, setsVersion, idempotent } = request;
    if (isEphemeral(mode)) {
      if (evidence.isSessionOver) return NOT_APPLIED;
      evidence.noteCreates([request]);
      const created = await evidence.findEphemeral(request);
      if (created !== undefined) return { kind: 'applied', result: created };
    }
    if (await evidence.lacks([request])) return NOT_APPLIED;
    if (isSequential(mode) || !(idempotent || setsVersion === ANY_VERSION)) return UNKNOWN;
    const stat = await this.#acceptEqual(evidence.zk, undefined);
    return stat === undefined ? UNKNOWN : { kind: 'applied', result: { path, stat } };
  }

  /**
   * Applies `orSetData` or `idempotent` to an existing znode. Returns undefined if it has been deleted meanwhile.
   * @throws the refusal, if the existing znode is not acceptable
   */
  async #useExisting(
    zk: ZooKeeper,
    caller: RetryingCaller | undefined,
    refusal: NodeExistsError,
  ): Promise<Stat | undefined> {
    const { setsVersion, idempotent } = this.request;
    try {
      if (setsVersion !== undefined) return await this.#setData(zk, caller, setsVersion);
      const stat = idempotent ? await this.#acceptEqual(zk, caller) : undefined;
      if (stat !== undefined) return stat;
    } catch (error) {
      if (hasCode(error, 'NO_NODE')) return undefined;
      throw error;
    }
    throw refusal;
  }

  async #setData(zk: ZooKeeper, caller: RetryingCaller | undefined, version: number): Promise<Stat | undefined> {
    const { path, data, idempotent, options } = this.request;
    if (!(await prepareForData(zk, path, this.request, { version, caller }))) return undefined;
    const write: Write<CreatedZnode> = {
      name: this.name,
      path: this.path,
      look: async (evidence) => {
        const operation = { kind: 'setData', path, data, version } as const;
        const finding = await findSetData(evidence, operation, idempotent || version === ANY_VERSION);
        return finding.kind === 'applied' ? { kind: 'applied', result: { path, stat: finding.result } } : finding;
      },
    };
    const onUnanswered = caller && lookIfLost(zk, caller, write, options);
    return await zk.setData(path, data, { version, [CALLER]: caller, [ON_UNANSWERED]: onUnanswered });
  }

  /** Undefined unless the znode is as this create would have made it. */
  async #acceptEqual(zk: ZooKeeper, caller: Caller | undefined): Promise<Stat | undefined> {
    const { request } = this;
    const { data, stat } = await zk.getData(request.path, { [CALLER]: caller });
    if (stat.version !== 0 || !hasWantedOwner(zk, request, stat) || !data.equals(request.data)) return undefined;
    return (await applyAcl(zk, request.path, request, { caller })) ?? stat;
  }
}

type OnUnanswered = (() => void) | undefined;

/**
 * Creates a znode whose name carries an id. The id is fixed before the first attempt (CURATOR-489). Once a create was
 * sent and its outcome is unknown, each further attempt looks for the znode first. An ephemeral znode of an earlier
 * session would vanish with that session, so it is deleted and not reused (CURATOR-498).
 */
class ProtectedCreate implements Write<CreatedZnode> {
  readonly name = 'create';
  readonly path: string;
  readonly #scope: OperationScope;
  readonly #creation: Creation;
  readonly #id: string;
  readonly #parent: string;
  #latest: Promise<CreatedZnode> | undefined;
  #isOutcomeUnknown = false;

  constructor(scope: OperationScope, creation: Creation, id: string) {
    this.path = creation.path;
    this.#scope = scope;
    this.#creation = creation;
    this.#id = id;
    this.#parent = parentOf(creation.request.path);
  }

  attempt(zk: ZooKeeper, caller: RetryingCaller): Promise<CreatedZnode> {
    if (!this.#isOutcomeUnknown) return this.#create(zk, caller);
    return this.#findOurs(zk, caller).then((ours) => ours ?? this.#create(zk, caller));
  }

  /** Only for a persistent znode. If that is missing, a consumer may have taken it. */
  async look(evidence: Evidence): Promise<WriteFinding<CreatedZnode>> {
    const ours = await this.#findOurs(evidence.zk, undefined);
    if (ours !== undefined) return { kind: 'applied', result: ours };
    return (await evidence.keepsChildren(this.#parent)) ? NOT_APPLIED : UNKNOWN;
  }

  /** After the call has failed: deletes what it may have created, in the background. */
  undo(): void {
    if (!this.#isOutcomeUnknown) return;
    const scope = this.#scope;
    const deleteCreated = ({ path }: CreatedZnode) => scope.guarantee((zk) => deleteIfExists(zk, path));
    const search = () => this.#isOutcomeUnknown && deleteProtected(scope, this.#parent, this.#id);
    this.#latest?.then(deleteCreated, search);
  }

  #create(zk: ZooKeeper, caller: RetryingCaller): Promise<CreatedZnode> {
    if (caller.givenUp !== undefined) throw caller.givenUp.reason;
    const { mode, options } = this.#creation.request;
    const onUnanswered = isEphemeral(mode) ? undefined : lookIfLost(zk, caller, this, options);
    const wasUnknown = this.#isOutcomeUnknown;
    // No caller is named: the reply is needed even after an abort, because it names the znode to delete.
    const sent = this.#creation.send(zk, undefined, onUnanswered);
    this.#isOutcomeUnknown = true;
    this.#latest = sent.catch(async (firstError: unknown) => {
      try {
        return await this.#creation.overcome(zk, undefined, onUnanswered, firstError);
      } catch (error) {
        if (isRefused(error)) this.#isOutcomeUnknown = wasUnknown;
        throw error;
      }
    });
    return this.#latest;
  }

  async #findOurs(zk: ZooKeeper, caller: Caller | undefined): Promise<CreatedZnode | undefined> {
    const { mode } = this.#creation.request;
    const found = await findProtected(zk, this.#parent, this.#id, caller);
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
  forPath(path: string, ...given: [data?: Uint8Array | string | undefined]): Promise<Result> {
    const options = given.length === 0 ? this.options : { ...this.options, data: given[0] };
    return createZnode(this.#scope, path, options, this.#toResult);
  }
}
