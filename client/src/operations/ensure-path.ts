/** ensurePath: creates what is missing of a path (Curator's `ZKPaths.mkdirs`, `mkdirp` of node-zookeeper-client). */

import { type Acl, CreateMode } from 'zookeeper-protocol-ts';
import { checkOptions } from '../checks/option-checks.ts';
import { checkAcl, EMPTY } from '../zookeeper/arguments.ts';
import { aclFor } from './acl-provider.ts';
import { createPath } from './create-path.ts';
import { type OperationOptions, operationOptionNames } from './operation-options.ts';
import { callToWrite, type OperationScope } from './operation-scope.ts';

/** How to create the missing znodes of a path. */
export interface EnsurePathOptions extends OperationOptions {
  /** The ACL of every created znode. By default, the client's ACL provider supplies it. */
  readonly acl?: readonly Acl[] | undefined;
  /** Aborting rejects with the signal's reason. Znodes that were created stay. */
  readonly signal?: AbortSignal | undefined;
}

const OPTIONS = operationOptionNames<keyof EnsurePathOptions>({ acl: true });

/** New znodes are persistent and empty; existing ones stay as they are. Safe to repeat. */
export async function ensurePath(scope: OperationScope, path: string, options: EnsurePathOptions): Promise<void> {
  checkOptions('ensurePath(path, options)', options, OPTIONS);
  const target = scope.namespace.toServer(path);
  const acl = options.acl === undefined ? undefined : checkAcl(options.acl);
  const aclOf = (znode: string) => acl ?? aclFor(scope.aclProvider, znode);
  scope.schemaSet?.checkCreate({ path, data: EMPTY, acl: aclOf(target) }, CreateMode.PERSISTENT);
  await callToWrite(scope, (zk, caller) => createPath(zk, target, { containers: false, aclOf, caller }), options);
}
