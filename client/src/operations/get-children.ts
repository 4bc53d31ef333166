/** getChildren: the names of a znode's children (Curator's `GetChildrenBuilder`). */
import { type Stat, WatcherType } from 'zookeeper-protocol-ts';
import { checkOptions, optionNames } from '../usage-warnings.ts';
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

const OPTIONS = optionNames<keyof GetChildrenOptions | 'storingStat'>({
  replyBytesMax: true,
  watcher: true,
  watched: 'flag',
  storingStat: 'flag',
  signal: true,
});

/** Rejects with `NoNodeError`, and sets no watch, if there is no such znode. */
export async function getZnodeChildren(
  scope: OperationScope,
  path: string,
  options: GetChildrenOptions,
): Promise<ZnodeChildren> {
  checkOptions('getChildren(path, options)', options, OPTIONS);
  const target = { path: scope.namespace.toServer(path), type: WatcherType.Children };
  scope.schemaSet?.checkWatch(path, isWatching(options));
  const { replyBytesMax } = options;
  return await readZnode(scope, target, options, (zk, { watcher, signal }) =>
    zk.getChildren(target.path, { watcher, signal, replyBytesMax }),
  );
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

  async forPath(path: string): Promise<Result> {
    return this.#toResult(await getZnodeChildren(this.scope, path, this.options));
  }
}
