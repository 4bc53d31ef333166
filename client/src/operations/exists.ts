import { type Acl, parentOf, type Stat, WatcherType } from 'zookeeper-protocol-ts';
import { checkOptions } from '../checks/option-checks.ts';
import { checkAcl } from '../zookeeper/arguments.ts';
import { CALLER } from '../zookeeper/call.ts';
import { aclFor } from './acl-provider.ts';
import { createPath } from './create-path.ts';
import { operationOptionNames } from './operation-options.ts';
import type { OperationScope } from './operation-scope.ts';
import { ReadBuilder } from './read-builder.ts';
import { isWatching, type ReadOptions, readZnode } from './read-options.ts';

/** How to look for a znode. */
export interface ExistsOptions extends ReadOptions {
  /** First creates missing parents as persistent znodes. Useful for a watch that waits for the znode itself. */
  readonly parents?: boolean | undefined;
  /** As `parents`, but as containers. */
  readonly containers?: boolean | undefined;
  /** The ACL of created parents. By default, the client's ACL provider supplies it. */
  readonly acl?: readonly Acl[] | undefined;
}

const OPTIONS = operationOptionNames<keyof ExistsOptions>({
  watcher: true,
  watched: 'flag',
  parents: 'flag',
  containers: 'flag',
  acl: true,
});

/** Its `Stat`, or undefined if there is no such znode. A watcher is set in both cases. */
export async function existsZnode(
  scope: OperationScope,
  path: string,
  options: ExistsOptions,
): Promise<Stat | undefined> {
  checkOptions('checkExists(path, options)', options, OPTIONS);
  const target = { path: scope.namespace.toServer(path), type: WatcherType.Data };
  scope.schemaSet?.checkWatch(path, isWatching(options));
  const { parents = false, containers = false, acl } = options;
  if (acl !== undefined) checkAcl(acl);
  return await readZnode(scope, target, options, (zk, watcher, caller) => {
    const look = () => zk.exists(target.path, { watcher, [CALLER]: caller });
    if (!parents && !containers) return look();
    return createPath(zk, parentOf(target.path), {
      containers: containers && scope.containers,
      aclOf: (ancestor) => acl ?? aclFor(scope.aclProvider, ancestor),
      caller,
    }).then(look);
  });
}

/** Fluent form of {@link ExistsOptions}; `forPath` runs it. */
export class ExistsBuilder extends ReadBuilder<ExistsOptions> {
  constructor(scope: OperationScope) {
    super(scope, {});
  }

  creatingParentsIfNeeded(): this {
    return this.with({ parents: true });
  }

  creatingParentContainersIfNeeded(): this {
    return this.with({ containers: true });
  }

  /** Sets the ACL of created parents. */
  withACL(acl: readonly Acl[]): this {
    return this.with({ acl });
  }

  /** Resolves to the znode's `Stat`, or to undefined if there is none. */
  forPath(path: string): Promise<Stat | undefined> {
    return existsZnode(this.scope, path, this.options);
  }
}
