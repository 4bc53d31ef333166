/** The modifiers that the fluent forms of operations share. Each one sets an option; their order doesn't matter. */
import type { Acl, CreateMode, CreateModeName } from 'zookeeper-protocol-ts';

/** Collects options, call by call. */
export abstract class Modifiers<Options extends object> {
  protected options: Options;

  constructor(options: Options) {
    this.options = options;
  }

  protected with(options: Partial<Options>): this {
    this.options = { ...this.options, ...options };
    return this;
  }
}

/** The modifiers of a call of its own, which a signal can end. */
export abstract class CallModifiers<Options extends object> extends Modifiers<Options | CallOptions> {
  declare protected options: Options;

  withSignal(signal: AbortSignal): this {
    return this.with({ signal });
  }
}

interface CallOptions {
  readonly signal?: AbortSignal | undefined;
}

interface DataOptions {
  /** Write the data compressed. False by default, unless compression is enabled for the whole client. */
  readonly compressed?: boolean | undefined;
}

/** The options of every create, alone or in a transaction. */
export interface NewZnodeOptions extends DataOptions {
  /** PERSISTENT by default. */
  readonly mode?: CreateMode | CreateModeName | undefined;
  /** Strings are written in UTF-8. The client's default data when absent. */
  readonly data?: Uint8Array | string | undefined;
  /**
   * The ACL of the znode itself. By default, the client's ACL provider supplies it, and the default provider allows
   * everything.
   */
  readonly acl?: readonly Acl[] | undefined;
  /** For the modes with a time to live, ms. */
  readonly ttlMs?: number | undefined;
}

/** The options of every setData, alone or in a transaction. */
export interface NewDataOptions extends DataOptions {
  /** The version that its data must have; −1, the default, for any. */
  readonly version?: number | undefined;
}

abstract class DataModifiers<Options extends object> extends Modifiers<Options | DataOptions> {
  compressed(): this {
    return this.with({ compressed: true });
  }

  uncompressed(): this {
    return this.with({ compressed: false });
  }
}

export abstract class CreateModifiers<Options extends object> extends DataModifiers<Options | NewZnodeOptions> {
  withMode(mode: CreateMode | CreateModeName): this {
    return this.with({ mode });
  }

  withTtl(ttlMs: number): this {
    return this.with({ ttlMs });
  }
}

export abstract class SetDataModifiers<Options extends object> extends DataModifiers<Options | NewDataOptions> {
  withVersion(version: number): this {
    return this.with({ version });
  }
}
