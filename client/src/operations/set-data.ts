/** setData: replaces a znode's data (Curator's `SetDataBuilder`). */

import type { Stat } from 'zookeeper-protocol-ts';
import { checkOptions } from '../checks/option-checks.ts';
import { hasCode } from '../errors/errors.ts';
import type { Evidence } from '../resend/evidence.ts';
import { NOT_APPLIED, UNKNOWN, type Write, type WriteFinding } from '../resend/lost-writes.ts';
import { checkNewData, checkVersion } from '../zookeeper/arguments.ts';
import { CALLER, ON_UNANSWERED } from '../zookeeper/call.ts';
import { ANY_VERSION, counterAfter } from '../zookeeper/counters.ts';
import { toGiven, toStored } from './compression.ts';
import { lookIfLost } from './lost-reply.ts';
import { type NewDataOptions, SetDataModifiers } from './modifiers.ts';
import { type CallAttempt, type OperationOptions, operationOptionNames } from './operation-options.ts';
import type { OperationScope } from './operation-scope.ts';

/** How to replace a znode's data. */
export interface SetDataOptions extends NewDataOptions, OperationOptions {
  /**
   * Succeeds after a lost reply if the znode has this data. With a version, it succeeds whenever the znode has this data at
   * the next version. Success then does not prove that this call wrote the data.
   */
  readonly idempotent?: boolean | undefined;
}

const OPTIONS = operationOptionNames<keyof SetDataOptions>({
  version: true,
  compressed: 'flag',
  idempotent: 'flag',
});

/** Replaces a znode's data; never creates the znode. */
export async function setZnodeData(
  scope: OperationScope,
  path: string,
  data: Uint8Array | string | undefined,
  options: SetDataOptions,
): Promise<Stat> {
  checkOptions('setData(path, data, options)', options, OPTIONS);
  const { compressed, idempotent = false } = options;
  const target = scope.namespace.toServer(path);
  const version = checkVersion(options.version);
  checkNewData(data);
  scope.schemaSet?.checkWrite({ path, data: toGiven(scope, data), acl: undefined });
  const stored = toStored(scope, path, { data, compressed });
  const endWrite = scope.addWrite(options);
  try {
    const bytes = stored instanceof Uint8Array ? stored : await stored;
    const operation = { kind: 'setData', path: target, data: bytes, version } as const;
    return await scope.call(toAttempt(path, operation, { idempotent, options }), options, bytes.length);
  } finally {
    endWrite?.();
  }
}

function toAttempt(
  path: string,
  operation: SetData,
  { idempotent, options }: { readonly idempotent: boolean; readonly options: SetDataOptions },
): CallAttempt<Stat> {
  const { path: target, data: bytes, version } = operation;
  const write: Write<Stat> = {
    name: 'setData',
    path,
    look: (evidence) => findSetData(evidence, operation, idempotent),
  };
  return (zk, caller) => {
    const onUnanswered = lookIfLost(zk, caller, write, options);
    const written = zk.setData(target, bytes, { version, [CALLER]: caller, [ON_UNANSWERED]: onUnanswered });
    if (!idempotent) return written;
    return written.catch(async (error: unknown) => {
      if (!hasCode(error, 'BAD_VERSION')) throw error;
      const found = await zk.getData(target, { [CALLER]: caller });
      if (looksWritten(operation, found)) return found.stat;
      throw error;
    });
  };
}

interface SetData {
  readonly kind: 'setData';
  readonly path: string;
  readonly data: Uint8Array;
  readonly version: number;
}

/** What has become of a setData whose reply was lost. */
export async function findSetData(
  evidence: Evidence,
  operation: SetData,
  idempotent: boolean,
): Promise<WriteFinding<Stat>> {
  if (await evidence.lacks([operation])) return NOT_APPLIED;
  const found = idempotent ? await evidence.read(operation.path) : undefined;
  return found !== undefined && looksWritten(operation, found) ? { kind: 'applied', result: found.stat } : UNKNOWN;
}

const looksWritten = ({ data, version }: SetData, found: { data: Buffer; stat: Stat }): boolean =>
  (version === ANY_VERSION || found.stat.version === counterAfter(version)) && found.data.equals(data);

/** Fluent form of {@link SetDataOptions}; `forPath` runs it. */
export class SetDataBuilder extends SetDataModifiers<SetDataOptions> {
  readonly #scope: OperationScope;

  constructor(scope: OperationScope) {
    super({});
    this.#scope = scope;
  }

  idempotent(): this {
    return this.with({ idempotent: true });
  }

  withSignal(signal: AbortSignal): this {
    return this.with({ signal });
  }

  /** Resolves to the znode's new `Stat`. Without data, the client's default data is written. */
  forPath(path: string, ...data: [data?: Uint8Array | string]): Promise<Stat> {
    return setZnodeData(this.#scope, path, data.length === 0 ? this.#scope.defaultData : data[0], this.options);
  }
}
