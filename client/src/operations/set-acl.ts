/** setACL: replaces a znode's ACL (Curator's `SetACLBuilder`). */

import { type Acl, OPEN_ACL, type Stat } from 'zookeeper-protocol-ts';
import { checkOptions } from '../checks/option-checks.ts';
import { NOT_APPLIED, UNKNOWN, type Write } from '../resend/lost-writes.ts';
import { checkAcl, checkVersion } from '../zookeeper/arguments.ts';
import { CALLER, ON_UNANSWERED } from '../zookeeper/call.ts';
import { lookIfLost } from './lost-reply.ts';
import { CallModifiers } from './modifiers.ts';
import { type OperationOptions, operationOptionNames } from './operation-options.ts';
import { callToWrite, type OperationScope } from './operation-scope.ts';

/** How to replace a znode's ACL. */
export interface SetAclOptions extends OperationOptions {
  /** The version that its ACL must have (`stat.aversion`); −1, the default, for any. */
  readonly version?: number | undefined;
}

const OPTIONS = operationOptionNames<keyof SetAclOptions>({ version: true });

/** Replaces a znode's ACL, of that znode alone: nothing is inherited. Resolves to its new `Stat`. */
export async function setZnodeAcl(
  scope: OperationScope,
  path: string,
  acl: readonly Acl[],
  options: SetAclOptions,
): Promise<Stat> {
  checkOptions('setACL(path, acl, options)', options, OPTIONS);
  const target = scope.namespace.toServer(path);
  const version = checkVersion(options.version);
  const entries = checkAcl(acl);
  scope.schemaSet?.checkWrite({ path, data: undefined, acl });
  const write: Write<never> = {
    name: 'setACL',
    path,
    look: async (evidence) => ((await evidence.lacksSetAcl(target, version)) ? NOT_APPLIED : UNKNOWN),
  };
  return await callToWrite(
    scope,
    (zk, caller) =>
      zk.setACL(target, entries, {
        version,
        [CALLER]: caller,
        [ON_UNANSWERED]: lookIfLost(zk, caller, write, options),
      }),
    options,
  );
}

/** Fluent form of {@link SetAclOptions}; `forPath` runs it. */
export class SetAclBuilder extends CallModifiers<SetAclOptions> {
  readonly #scope: OperationScope;
  #acl: readonly Acl[] = OPEN_ACL;

  constructor(scope: OperationScope) {
    super({});
    this.#scope = scope;
  }

  /** Open to all without it, as in Curator. */
  withACL(acl: readonly Acl[]): this {
    this.#acl = acl;
    return this;
  }

  withVersion(version: number): this {
    return this.with({ version });
  }

  /** Resolves to the znode's new `Stat`. */
  forPath(path: string): Promise<Stat> {
    return setZnodeAcl(this.#scope, path, this.#acl, this.options);
  }
}
