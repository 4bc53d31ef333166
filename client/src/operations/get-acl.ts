/** getACL: reads a znode's ACL (Curator's `GetACLBuilder`). */

import type { Acl, Stat } from 'zookeeper-protocol-ts';
import { checkOptions } from '../checks/option-checks.ts';
import { CALLER } from '../zookeeper/call.ts';
import { type OperationOptions, operationOptionNames } from './operation-options.ts';
import type { OperationScope } from './operation-scope.ts';

/** A znode's ACL and `Stat`, read atomically. */
export interface ZnodeAcl {
  readonly acl: readonly Acl[];
  readonly stat: Stat;
}

export interface GetAclOptions extends OperationOptions {}

const OPTIONS = operationOptionNames<keyof GetAclOptions>({});

/** Needs the READ or ADMIN permission. Without ADMIN, password hashes are masked. */
export async function getZnodeAcl(scope: OperationScope, path: string, options: GetAclOptions): Promise<ZnodeAcl> {
  checkOptions('getACL(path, options)', options, OPTIONS);
  const target = scope.namespace.toServer(path);
  return await scope.call((zk, caller) => zk.getACL(target, { [CALLER]: caller }), options);
}

/** Fluent form of {@link GetAclOptions}; `forPath` runs it. */
export class GetAclBuilder<Result = readonly Acl[]> {
  readonly #scope: OperationScope;
  readonly #toResult: (read: ZnodeAcl) => Result;
  #options: GetAclOptions;

  constructor(scope: OperationScope, toResult: (read: ZnodeAcl) => Result, options: GetAclOptions = {}) {
    this.#scope = scope;
    this.#toResult = toResult;
    this.#options = options;
  }

  withSignal(signal: AbortSignal): this {
    this.#options = { signal };
    return this;
  }

  /** `forPath` then resolves to the znode's `Stat` as well: its `aversion` is what `setACL` takes. */
  storingStat(): GetAclBuilder<ZnodeAcl> {
    return new GetAclBuilder(this.#scope, (read) => read, this.#options);
  }

  async forPath(path: string): Promise<Result> {
    return this.#toResult(await getZnodeAcl(this.#scope, path, this.#options));
  }
}
