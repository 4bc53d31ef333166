/**
 * transaction: several writes and checks that are applied together, or not at all (Curator's `CuratorMultiTransaction`,
 * and `inTransaction()` for the fluent form).
 */

import { type Acl, isSequential, parentOf } from 'zookeeper-protocol-ts';
import { checkOptions, optionNames } from '../checks/option-checks.ts';
import { hasCode, InvalidArgumentError } from '../errors/errors.ts';
import type { Write } from '../resend/lost-writes.ts';
import { checkAcl, checkNewData, checkTtl, checkVersion, toBytes, toOwnBytes } from '../zookeeper/arguments.ts';
import { CALLER, type Caller, ON_UNANSWERED } from '../zookeeper/call.ts';
import type { MultiOperation, MultiResult } from '../zookeeper/multi.ts';
import { bytesOfOperations } from '../zookeeper/multi.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { aclFor } from './acl-provider.ts';
import { toGiven } from './compression.ts';
import { toCreateMode } from './create.ts';
import { findMissing, lookIfLost } from './lost-reply.ts';
import { findMeant, isMeant } from './meant-znodes.ts';
import {
  CreateModifiers,
  Modifiers,
  type NewDataOptions,
  type NewZnodeOptions,
  SetDataModifiers,
} from './modifiers.ts';
import { OPERATION_OPTIONS, type OperationOptions } from './operation-options.ts';
import type { OperationScope } from './operation-scope.ts';

/** How to create a znode in a transaction. Its parent must exist, or be created by an earlier operation. */
export interface TransactionCreateOptions extends NewZnodeOptions {}

const CREATE_OPTIONS = optionNames<keyof TransactionCreateOptions>({
  mode: true,
  data: true,
  acl: true,
  ttlMs: true,
  compressed: 'flag',
});
const SET_DATA_OPTIONS = optionNames<'version' | 'compressed'>({ version: true, compressed: 'flag' });
const VERSION_OPTIONS = optionNames<'version'>({ version: true });

/** The key under which an invalid operation carries its error. All copies of this package share it. */
const MISTAKE = Symbol.for('curator-ts.mistake');

/** Defers a validation error, so that the transaction rejects and nothing throws synchronously. */
function checked<Options extends object>(call: string, options: Options, names: ReadonlySet<string>): Options {
  try {
    checkOptions(`op.${call}`, options, names);
    return options;
  } catch (error) {
    return { [MISTAKE]: error } as unknown as Options;
  }
}

/** It copies bytes, because the caller may fill its buffer again for the next operation. */
function toOp(options: object, given: TransactionOp): TransactionOp {
  // V8 has no fast path for an object literal that adds properties after a spread.
  const op = Object.assign({}, options, given);
  return 'data' in op && op.data instanceof Uint8Array ? Object.assign(op, { data: toOwnBytes(op.data) }) : op;
}

/** One operation of a transaction. Made by `client.op`. Paths are the user's. */
export type TransactionOp =
  | ({ readonly kind: 'create'; readonly path: string } & TransactionCreateOptions)
  | {
      readonly kind: 'setData';
      readonly path: string;
      readonly data?: Uint8Array | string | undefined;
      readonly version?: number | undefined;
      readonly compressed?: boolean | undefined;
    }
  | { readonly kind: 'delete' | 'check'; readonly path: string; readonly version?: number | undefined };

/**
 * Makes the operations of a transaction. They belong to no client: the one that runs them adds namespace and defaults.
 */
export const transactionOp = {
  create: (path: string, options: TransactionCreateOptions = {}): TransactionOp =>
    toOp(checked('create(path, options)', options, CREATE_OPTIONS), { kind: 'create', path }),
  /** Without data, the client's default data is written. */
  setData: (
    path: string,
    ...given: [data?: Uint8Array | string, options?: NewDataOptions | undefined]
  ): TransactionOp => toSetData(path, given, given[1]),
  delete: (path: string, options: { readonly version?: number | undefined } = {}): TransactionOp =>
    toOp(checked('delete(path, options)', options, VERSION_OPTIONS), { kind: 'delete', path }),
  /** Fails the transaction unless the znode exists, and has this version if one is given. */
  check: (path: string, options: { readonly version?: number | undefined } = {}): TransactionOp =>
    toOp(checked('check(path, options)', options, VERSION_OPTIONS), { kind: 'check', path }),
} as const;

/** Only an operation without the property `data` writes the client's default data. */
const toSetData = (
  path: string,
  given: readonly [data?: Uint8Array | string, ...unknown[]],
  options: NewDataOptions = {},
): TransactionOp =>
  toOp(checked('setData(path, data, options)', options, SET_DATA_OPTIONS), {
    kind: 'setData',
    path,
    ...(given.length > 0 && { data: given[0] }),
  });

/**
 * Applies all operations or none. Resolves to the result of each, in their order. Rejects with the error of the one
 * that failed, whose `operationCodes` hold the server's code for each operation.
 * @throws InvalidArgumentError if there are no operations
 */
export async function runTransaction(
  scope: OperationScope,
  ops: readonly TransactionOp[],
  options: OperationOptions,
): Promise<MultiResult[]> {
  checkOptions('transaction(ops, options)', options, OPERATION_OPTIONS);
  if (!Array.isArray(ops)) throw new InvalidArgumentError('ops', 'not a list of operations');
  if (ops.length === 0) throw new InvalidArgumentError('ops', 'a transaction needs at least one operation');
  const multi: MultiOperation[] = [];
  const compressing: (() => Promise<void>)[] = [];
  for (const [index, op] of ops.entries()) {
    if (typeof op === 'object' && op !== null && MISTAKE in op) throw op[MISTAKE];
    const operation = toMultiOperation(scope, op, `ops[${index}]`);
    multi.push(operation);
    if (!isCompressed(scope, op) || !('data' in operation)) continue;
    const { path } = op;
    compressing.push(async () => {
      multi[index] = { ...operation, data: await scope.compression.provider.compress(path, toBytes(operation.data)) };
    });
  }
  const hasMeant = ops.some(isMeant);
  const write: Write<never> = {
    name: 'a transaction',
    path: undefined,
    look: (evidence) => {
      if (hasMeant) return findMeant(evidence, ops, multi);
      evidence.noteCreates(multi);
      return findMissing(evidence, multi);
    },
  };
  const endWrite = scope.addWrite(options);
  try {
    // Only now, because the caller may change its list and its buffers during a wait.
    for (const compress of compressing) await compress();
    const results = await scope.call(
      (zk, caller) =>
        multiInNamespace(scope, zk, multi, caller, lookIfLost(zk, caller, write, hasMeant ? {} : options)),
      options,
      bytesOfOperations(multi),
    );
    return results.map((result) =>
      result.kind === 'create' ? { ...result, path: scope.namespace.toUser(result.path) } : result,
    );
  } finally {
    endWrite?.();
  }
}

/** Recreates the namespace if a create directly below it fails because the server has removed the empty container. */
async function multiInNamespace(
  scope: OperationScope,
  zk: ZooKeeper,
  multi: readonly MultiOperation[],
  caller: Caller,
  onUnanswered: (() => void) | undefined,
): Promise<MultiResult[]> {
  const options = { [CALLER]: caller, [ON_UNANSWERED]: onUnanswered };
  try {
    return await zk.multi(multi, options);
  } catch (error) {
    const failed = hasCode(error, 'NO_NODE') ? multi[error.operationCodes?.indexOf('NO_NODE') ?? -1] : undefined;
    if (failed?.kind !== 'create' || parentOf(failed.path) !== scope.namespace.root) throw error;
    await scope.restoreNamespace(zk, caller);
    return await zk.multi(multi, options);
  }
}

const isCompressed = (scope: OperationScope, op: TransactionOp): boolean =>
  ('compressed' in op ? op.compressed : undefined) ?? scope.compression.isDefault;

/** Resolves the server path, and the bytes before any compression. */
function toMultiOperation(scope: OperationScope, op: TransactionOp, at: string): MultiOperation {
  switch (op?.kind) {
    case 'create': {
      const mode = toCreateMode(op.mode);
      const path = scope.namespace.toServer(op.path, { sequential: isSequential(mode) });
      const acl = checkAcl(op.acl ?? aclFor(scope.aclProvider, path), `${at}.acl`);
      checkTtl(mode, op.ttlMs, `${at}.ttlMs`);
      const data = toGiven(scope, op.data);
      scope.schemaSet?.checkCreate({ path: op.path, data, acl }, mode);
      return {
        kind: 'create',
        path,
        mode,
        acl,
        data,
        ttlMs: op.ttlMs,
      };
    }
    case 'setData': {
      const path = scope.namespace.toServer(op.path);
      checkVersion(op.version, `${at}.version`);
      const data = toGiven(scope, 'data' in op ? checkNewData(op.data, `${at}.data`) : undefined);
      scope.schemaSet?.checkWrite({ path: op.path, data, acl: undefined });
      return { kind: 'setData', path, data, version: op.version };
    }
    case 'delete':
    case 'check': {
      const path = scope.namespace.toServer(op.path);
      checkVersion(op.version, `${at}.version`);
      if (op.kind === 'delete') scope.schemaSet?.checkDelete(op.path);
      return { kind: op.kind, path, version: op.version };
    }
    default:
      throw new InvalidArgumentError(`${at}.kind`, 'no operation that a transaction can hold');
  }
}

/**
 * Fluent form:
 * `client.transaction().create().forPath('/a').and().delete().forPath('/b').and().commit()`. Each `forPath` adds an
 * operation; nothing is sent before `commit`.
 */
export class TransactionBuilder {
  readonly #scope: OperationScope;
  readonly #ops: TransactionOp[] = [];
  #committed = false;

  constructor(scope: OperationScope) {
    this.#scope = scope;
  }

  create(): TransactionCreateBuilder {
    return new TransactionCreateBuilder((op) => this.#add(op));
  }

  setData(): TransactionSetDataBuilder {
    return new TransactionSetDataBuilder((op) => this.#add(op));
  }

  delete(): TransactionVersionBuilder {
    return new TransactionVersionBuilder('delete', (op) => this.#add(op));
  }

  check(): TransactionVersionBuilder {
    return new TransactionVersionBuilder('check', (op) => this.#add(op));
  }

  /** Does nothing. It only makes a chain easier to read. */
  and(): this {
    return this;
  }

  /** Applies all operations or none. May be called only once. */
  async commit(options: OperationOptions = {}): Promise<MultiResult[]> {
    this.#assertOpen();
    this.#committed = true;
    return runTransaction(this.#scope, this.#ops, options);
  }

  #add(op: TransactionOp): this {
    this.#assertOpen();
    this.#ops.push(op);
    return this;
  }

  #assertOpen(): void {
    if (this.#committed) throw new InvalidArgumentError('transaction', 'it was committed before');
  }
}

type Add = (op: TransactionOp) => TransactionBuilder;

/** A create in a transaction; `forPath` adds it. */
export class TransactionCreateBuilder extends CreateModifiers<TransactionCreateOptions> {
  readonly #add: Add;

  constructor(add: Add) {
    super({});
    this.#add = add;
  }

  withACL(acl: readonly Acl[]): this {
    return this.with({ acl });
  }

  forPath(path: string, data?: Uint8Array | string): TransactionBuilder {
    return this.#add(transactionOp.create(path, { ...this.options, data }));
  }
}

/** A setData in a transaction; `forPath` adds it. */
export class TransactionSetDataBuilder extends SetDataModifiers<NewDataOptions> {
  readonly #add: Add;

  constructor(add: Add) {
    super({});
    this.#add = add;
  }

  forPath(path: string, ...data: [data?: Uint8Array | string]): TransactionBuilder {
    return this.#add(toSetData(path, data, this.options));
  }
}

/** A delete or a check in a transaction; `forPath` adds it. */
export class TransactionVersionBuilder extends Modifiers<{ readonly version?: number }> {
  readonly #kind: 'delete' | 'check';
  readonly #add: Add;

  constructor(kind: 'delete' | 'check', add: Add) {
    super({});
    this.#kind = kind;
    this.#add = add;
  }

  withVersion(version: number): this {
    return this.with({ version });
  }

  forPath(path: string): TransactionBuilder {
    return this.#add(transactionOp[this.#kind](path, this.options));
  }
}
