import type { Watcher } from '../session/watch-registry.ts';
import { CallModifiers } from './modifiers.ts';
import type { OperationScope } from './operation-scope.ts';
import type { ReadOptions } from './read-options.ts';

/** The base of the read builders. It collects options, including a watcher and a signal. */
export abstract class ReadBuilder<Options extends ReadOptions> extends CallModifiers<Options | ReadOptions> {
  protected readonly scope: OperationScope;
  declare protected options: Options;

  constructor(scope: OperationScope, options: Options) {
    super(options);
    this.scope = scope;
  }

  watched(): this {
    return this.with({ watched: true });
  }

  usingWatcher(watcher: Watcher): this {
    return this.with({ watcher });
  }
}
