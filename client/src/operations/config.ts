/**
 * Reads and changes the configuration of the ensemble (Curator's `GetConfigBuilder`, `ReconfigBuilder`). No namespace
 * applies.
 */

import { WatcherType } from 'zookeeper-protocol-ts';
import { checkOptions } from '../checks/option-checks.ts';
import { NOT_APPLIED, UNKNOWN, type Write } from '../resend/lost-writes.ts';
import type { Reconfiguration } from '../zookeeper/arguments.ts';
import { CALLER, ON_UNANSWERED } from '../zookeeper/call.ts';
import { CONFIG_PATH } from '../zookeeper/zookeeper.ts';
import type { ZnodeData } from './get-data.ts';
import { lookIfLost } from './lost-reply.ts';
import { CallModifiers } from './modifiers.ts';
import { type OperationOptions, operationOptionNames } from './operation-options.ts';
import { callToWrite, type OperationScope } from './operation-scope.ts';
import { ReadBuilder } from './read-builder.ts';
import { type ReadOptions, readZnode } from './read-options.ts';

const READ_OPTIONS = operationOptionNames<keyof ReadOptions>({ watcher: true, watched: 'flag' });

/** The text of the configuration, and its `Stat`. */
export async function getEnsembleConfig(scope: OperationScope, options: ReadOptions): Promise<ZnodeData> {
  checkOptions('getConfig(options)', options, READ_OPTIONS);
  const target = { path: CONFIG_PATH, type: WatcherType.Data };
  return await readZnode(scope, target, options, (zk, watcher, caller) => zk.getConfig({ watcher, [CALLER]: caller }));
}

/** How to change the members of the ensemble. */
export interface ReconfigOptions extends Reconfiguration, OperationOptions {}

const OPTIONS = operationOptionNames<keyof ReconfigOptions>({
  joining: true,
  leaving: true,
  newMembers: true,
  fromConfig: true,
});

const RECONFIG: Write<never> = {
  name: 'reconfig',
  path: undefined,
  look: async (evidence) => (evidence.isOld((await evidence.zk.getConfig()).stat.mzxid) ? NOT_APPLIED : UNKNOWN),
};

/** Changes the members of the ensemble; resolves to the new configuration. */
export async function reconfigEnsemble(scope: OperationScope, options: ReconfigOptions): Promise<ZnodeData> {
  checkOptions('reconfig(options)', options, OPTIONS);
  const { joining, leaving, newMembers, fromConfig } = options;
  const change = { joining: copyOf(joining), leaving: copyOf(leaving), newMembers: copyOf(newMembers), fromConfig };
  return await callToWrite(
    scope,
    (zk, caller) =>
      zk.reconfig({ ...change, [CALLER]: caller, [ON_UNANSWERED]: lookIfLost(zk, caller, RECONFIG, options) }),
    options,
  );
}

const copyOf = (servers: readonly string[] | undefined) => (Array.isArray(servers) ? [...servers] : servers);

/** Fluent form of {@link ReadOptions} for the configuration; `forEnsemble` runs it. */
export class GetConfigBuilder<Result = Buffer> extends ReadBuilder<ReadOptions> {
  readonly #toResult: (read: ZnodeData) => Result;

  constructor(scope: OperationScope, toResult: (read: ZnodeData) => Result, options: ReadOptions = {}) {
    super(scope, options);
    this.#toResult = toResult;
  }

  /** `forEnsemble` then resolves to the `Stat` as well. */
  storingStat(): GetConfigBuilder<ZnodeData> {
    return new GetConfigBuilder(this.scope, (read) => read, this.options);
  }

  async forEnsemble(): Promise<Result> {
    return this.#toResult(await getEnsembleConfig(this.scope, this.options));
  }
}

/** Fluent form of {@link ReconfigOptions}; `forEnsemble` runs it. */
export class ReconfigBuilder<Result = Buffer> extends CallModifiers<ReconfigOptions> {
  readonly #scope: OperationScope;
  readonly #toResult: (read: ZnodeData) => Result;

  constructor(scope: OperationScope, toResult: (read: ZnodeData) => Result, options: ReconfigOptions = {}) {
    super(options);
    this.#scope = scope;
    this.#toResult = toResult;
  }

  joining(...joining: string[]): this {
    return this.with({ joining });
  }

  leaving(...leaving: string[]): this {
    return this.with({ leaving });
  }

  withNewMembers(...newMembers: string[]): this {
    return this.with({ newMembers });
  }

  fromConfig(fromConfig: bigint): this {
    return this.with({ fromConfig });
  }

  /** `forEnsemble` then resolves to the `Stat` as well. */
  storingStat(): ReconfigBuilder<ZnodeData> {
    return new ReconfigBuilder(this.#scope, (read) => read, this.options);
  }

  /** Resolves to the text of the new configuration. */
  async forEnsemble(): Promise<Result> {
    return this.#toResult(await reconfigEnsemble(this.#scope, this.options));
  }
}
