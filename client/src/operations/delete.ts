/** delete: removes a znode (Curator's `DeleteBuilder`). */

import { NO_SESSION, type Stat } from 'zookeeper-protocol-ts';
import { checkOptions } from '../checks/option-checks.ts';
import { ConnectionLossError, hasCode } from '../errors/errors.ts';
import { isRefused, isTransient } from '../errors/failure-table.ts';
import type { Evidence } from '../resend/evidence.ts';
import { findOut, type LostWrite, NOT_APPLIED, UNKNOWN, type Write, type WriteFinding } from '../resend/lost-writes.ts';
import { checkVersion } from '../zookeeper/arguments.ts';
import { CALLER, ON_UNANSWERED } from '../zookeeper/call.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { FATE, IS_OURS } from './call-fate.ts';
import { TreeDeletion } from './delete-tree.ts';
import { CallModifiers } from './modifiers.ts';
import { type OperationOptions, operationOptionNames, type RetryingCaller } from './operation-options.ts';
import { callToWrite, type OperationScope } from './operation-scope.ts';

/** How to delete a znode. */
export interface DeleteOptions extends OperationOptions {
  /** The version that its data must have; −1, the default, for any. */
  readonly version?: number | undefined;
  /** Deletes what is below it too. Up to 1,000 znodes go in one transaction. For more, see {@link PartlyDeletedError}. */
  readonly children?: boolean | undefined;
  /** Succeeds if the znode does not exist, also after a lost reply. */
  readonly quietly?: boolean | undefined;
  /**
   * If the call fails without a reply or is aborted, the client keeps trying in the background. It stops when the znode
   * is gone, the server refuses (an `error` event) or the client closes. The call itself still rejects. A znode
   * that may be a successor stays, with an `error` event.
   */
  readonly guaranteed?: boolean | undefined;
  /** @internal */
  readonly [IS_OURS]?: ((stat: Stat) => boolean) | undefined;
}

const OPTIONS = operationOptionNames<keyof DeleteOptions>({
  version: true,
  children: 'flag',
  quietly: 'flag',
  guaranteed: 'flag',
});

export async function deleteZnode(scope: OperationScope, path: string, options: DeleteOptions): Promise<void> {
  checkOptions('delete(path, options)', options, OPTIONS);
  const { quietly, guaranteed } = options;
  const deletion = new Deletion(scope, path, options);
  scope.schemaSet?.checkDelete(path);
  try {
    await callToWrite(scope, (zk, caller) => deletion.attempt(zk, caller), options);
  } catch (error) {
    if (quietly && hasCode(error, 'NO_NODE')) return;
    // A call that was bound to a session must not go on in the next.
    const isFinal = isRefused(error) ? !isTransient(error) : hasCode(error, 'SESSION_FAILED');
    if (guaranteed && !isFinal) deletion.finishLater();
    throw deletion.toOutcome(error);
  }
}

/** One call, over its attempts and in the background. */
class Deletion implements Write<void> {
  readonly name = 'delete';
  readonly path: string;
  readonly #scope: OperationScope;
  readonly #target: string;
  readonly #version: number;
  readonly #tree: TreeDeletion | undefined;
  readonly #looks: boolean;
  readonly #isOurs: ((stat: Stat) => boolean) | undefined;
  #isQuiet: boolean;
  /** The latest request that got no reply. */
  #lost: LostWrite | undefined;

  constructor(scope: OperationScope, path: string, options: DeleteOptions) {
    this.#scope = scope;
    this.path = path;
    this.#target = scope.namespace.toServer(path);
    this.#version = checkVersion(options.version);
    this.#tree = options.children ? new TreeDeletion(scope, this.#target, this.#version) : undefined;
    this.#looks = options[FATE] === undefined;
    this.#isOurs = options[IS_OURS];
    this.#isQuiet = options.quietly ?? false;
  }

  attempt(zk: ZooKeeper, caller: RetryingCaller | undefined): Promise<void> {
    const isOurs = this.#isOurs;
    if (isOurs === undefined) return this.#send(zk, caller);
    return zk
      .exists(this.#target, { [CALLER]: caller })
      .then((stat) => (stat !== undefined && isOurs(stat) ? this.#send(zk, caller) : undefined));
  }

  #send(zk: ZooKeeper, caller: RetryingCaller | undefined): Promise<void> {
    const onUnanswered = () => {
      this.#lost = { write: this, ...zk.loss };
      caller?.lookFirst(this.#lost);
    };
    const options = {
      version: this.#version,
      [CALLER]: caller,
      [ON_UNANSWERED]: this.#looks ? onUnanswered : undefined,
    };
    const deleted = zk.delete(this.#target, options);
    const tree = this.#tree;
    if (tree === undefined) return deleted;
    return deleted.catch((error: unknown) => {
      if (!hasCode(error, 'NOT_EMPTY')) throw error;
      return tree.attempt(zk, { [CALLER]: caller, [ON_UNANSWERED]: options[ON_UNANSWERED] });
    });
  }

  /** A missing znode is no proof: another client may have deleted it first, and take that for its claim. */
  async look(evidence: Evidence): Promise<WriteFinding<void>> {
    if (await evidence.lacks([{ kind: 'delete', path: this.#target }])) return NOT_APPLIED;
    const isDone = this.#isQuiet && (await evidence.zk.exists(this.#target)) === undefined;
    return isDone ? { kind: 'applied', result: undefined } : UNKNOWN;
  }

  /** The version still applies, and a missing znode counts as success. */
  finishLater(): void {
    // The call has said so already, and another look would find no more.
    if (this.#lost?.finding?.kind === 'unknown') return;
    this.#isQuiet = true;
    this.#scope.guarantee(async (zk) => {
      try {
        const finding = await this.#lookLater(zk);
        if (finding.kind === 'unknown') this.#scope.report(this.#successorStays());
        if (finding.kind === 'not applied') await this.attempt(zk, undefined);
      } catch (error) {
        if (!hasCode(error, 'NO_NODE')) throw isTransient(error) ? error : this.toOutcome(error);
      }
    });
  }

  async #lookLater(zk: ZooKeeper): Promise<WriteFinding> {
    // A server that lags could still show our znode.
    if (this.#isOurs !== undefined) await zk.catchUp();
    if (!this.#looks) return NOT_APPLIED;
    if (this.#lost !== undefined) return (await findOut(zk, [this.#lost]))[0] ?? UNKNOWN;
    // Nothing was sent. But our own ephemeral may have ended with its session, and another client may have taken its path.
    const owner = (await zk.exists(this.#target))?.ephemeralOwner ?? NO_SESSION;
    return owner === NO_SESSION || owner === zk.sessionId ? NOT_APPLIED : UNKNOWN;
  }

  #successorStays(): ConnectionLossError {
    const { path } = this;
    return new ConnectionLossError(
      `a guaranteed delete leaves ${path}, because another client may have made it during the outage`,
      { path },
    );
  }

  toOutcome(error: unknown): unknown {
    return this.#tree === undefined ? error : this.#tree.toOutcome(error);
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
