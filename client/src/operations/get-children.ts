import { type Stat, WatcherType } from 'zookeeper-protocol-ts';
import { checkOptions } from '../checks/option-checks.ts';
import { CALLER } from '../zookeeper/call.ts';
import { operationOptionNames } from './operation-options.ts';
import type { OperationScope } from './operation-scope.ts';
import { ReadBuilder } from './read-builder.ts';
import { isWatching, type ReadOptions, readZnode } from './read-options.ts';

/** A znode's children and its own `Stat`, read atomically. */
export interface ZnodeChildren {
  /** Names, not paths, in no order. */
  readonly children: string[];
  readonly stat: Stat;
}

/** How to list children. */
export interface GetChildrenOptions extends ReadOptions {
  /** Accepts a list of up to so many bytes, even if the client's own `replyBytesMax` is lower. */
  readonly replyBytesMax?: number | undefined;
}

const OPTIONS = operationOptionNames<keyof GetChildrenOptions | 'storingStat'>({
  replyBytesMax: true,
  watcher: true,
  watched: 'flag',
  storingStat: 'flag',
});

/** Rejects with `NoNodeError`, and sets no watch, if there is no such znode. */
export async function getZnodeChildren<Result>(
  scope: OperationScope,
  path: string,
  options: GetChildrenOptions,
  toResult: (read: ZnodeChildren) => Result,
): Promise<Result> {
  checkOptions('getChildren(path, options)', options, OPTIONS);
  const target = { path: scope.namespace.toServer(path), type: WatcherType.Children };
  scope.schemaSet?.checkWatch(path, isWatching(options));
  const { replyBytesMax } = options;
  const read = await readZnode(scope, target, options, (zk, watcher, caller) =>
    zk.getChildren(target.path, { watcher, replyBytesMax, [CALLER]: caller }),
  );
  return toResult(read);
}

/** Fluent form of {@link ReadOptions} for getChildren; `forPath` runs it. */
export class GetChildrenBuilder<Result = string[]> extends ReadBuilder<ReadOptions> {
  readonly #toResult: (read: ZnodeChildren) => Result;

  constructor(scope: OperationScope, toResult: (read: ZnodeChildren) => Result, options: ReadOptions = {}) {
    super(scope, options);
    this.#toResult = toResult;
  }

  /** `forPath` then resolves to the znode's own `Stat` as well. */
  storingStat(): GetChildrenBuilder<ZnodeChildren> {
    return new GetChildrenBuilder(this.scope, (read) => read, this.options);
  }

  forPath(path: string): Promise<Result> {
    return getZnodeChildren(this.scope, path, this.options, this.#toResult);
  }
}
