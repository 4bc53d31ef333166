/** Converts the operations and results of `multi` and `multiRead` to and from the wire format. */
import {
  ErrorCode,
  errorCodeName,
  OpCode,
  type Stat,
  type MultiOperation as WireOperation,
  type MultiResult as WireResult,
  type Zxid,
} from 'zookeeper-protocol-ts';
import { errorFromCode, InvalidArgumentError, MarshallingFailedError, type ZooKeeperError } from '../errors/errors.ts';
import type { Chroot } from '../session/chroot.ts';
import {
  checkNewData,
  checkPath,
  checkVersion,
  type SessionCreateOptions,
  toWireCreate,
  type Wiring,
} from './arguments.ts';
import { createRefusal } from './create-refusal.ts';

/** One operation of a multi. The meaning of the fields is that of the method of the same name. */
export type MultiOperation =
  | ({ readonly kind: 'create'; readonly path: string } & SessionCreateOptions)
  | { readonly kind: 'delete'; readonly path: string; readonly version?: number | undefined }
  | {
      readonly kind: 'setData';
      readonly path: string;
      readonly data: Uint8Array | string;
      readonly version?: number | undefined;
    }
  /** Fails the multi unless the znode exists, and has this version if one is given. */
  | { readonly kind: 'check'; readonly path: string; readonly version?: number | undefined };

/** The result of one operation of a multi that was applied. */
export type MultiResult =
  /** Only containers and znodes with a time to live have a stat, and only from servers of 3.8.2 on. */
  | { readonly kind: 'create'; readonly path: string; readonly stat: Stat | undefined }
  | { readonly kind: 'setData'; readonly stat: Stat }
  | { readonly kind: 'delete' | 'check' };

/** @internal */
export interface AppliedMulti {
  readonly results: readonly MultiResult[];
  readonly zxid: Zxid;
}

/** One read of a multiRead. */
export type MultiReadOperation = { readonly kind: 'getData' | 'getChildren'; readonly path: string };

/** The option of a multiRead that tells the server how many bytes are wanted. See `limitedMultiRequest`. */
export const REPLY_LIMIT: unique symbol = Symbol('reply limit');

/** The result of one read of a multiRead. Each read fails independently. */
export type MultiReadResult =
  | { readonly kind: 'getData'; readonly data: Buffer; readonly stat: Stat }
  | { readonly kind: 'getChildren'; readonly children: string[] }
  | { readonly kind: 'error'; readonly error: ZooKeeperError };

/** About how many bytes of paths and data these operations hold. */
export const bytesOfOperations = (operations: readonly (MultiOperation | MultiReadOperation)[]): number =>
  operations.reduce((sum, each) => sum + each.path.length + (('data' in each && each.data?.length) || 0), 0);

/**
 * The most that the result of an operation takes in a reply. A create adds its path, and for a container or a znode with a
 * time to live a stat. `frame` is the reply's header and the end of its results.
 */
export const REPLY_BYTES = { frame: 25, create: 24, stat: 68, setData: 77, delete: 13, check: 13 } as const;

export const replyBytesOf = (operations: readonly WireOperation[]): number =>
  operations.reduce<number>((sum, { type, request }) => {
    if (type === OpCode.setData) return sum + REPLY_BYTES.setData;
    if (type === OpCode.delete || type === OpCode.check) return sum + REPLY_BYTES.delete;
    return sum + REPLY_BYTES.create + Buffer.byteLength(request.path) + (type === OpCode.create ? 0 : REPLY_BYTES.stat);
  }, REPLY_BYTES.frame);

/** @throws InvalidArgumentError naming the operation by its index */
export function toWireOperation(operation: MultiOperation, index: number, wiring: Wiring): WireOperation {
  const { chroot, toData } = wiring;
  const at = `operations[${index}]`;
  switch (operation?.kind) {
    case 'create': {
      const create = toWireCreate(operation.path, operation, wiring, `${at}.`);
      // Never create2: leaders of 3.7.2, 3.8.2 and later log it as it came, and older members then skip the whole
      // multi.
      return create.type === OpCode.create2 ? { type: OpCode.create, request: create.request } : create;
    }
    case 'setData': {
      const path = chroot.toServer(checkPath(operation.path, `${at}.path`));
      const data = toData(checkNewData(operation.data, `${at}.data`), `${at}.data`);
      return {
        type: OpCode.setData,
        request: { path, data, version: checkVersion(operation.version, `${at}.version`) },
      };
    }
    case 'delete':
    case 'check': {
      const path = chroot.toServer(checkPath(operation.path, `${at}.path`));
      return {
        type: OpCode[operation.kind],
        request: { path, version: checkVersion(operation.version, `${at}.version`) },
      };
    }
    default:
      throw new InvalidArgumentError(`${at}.kind`, 'no operation that a multi can hold');
  }
}

/**
 * The results of a multi that was applied.
 * @throws the error of the operation that failed it
 */
export function toMultiResults(
  operations: readonly MultiOperation[],
  results: readonly WireResult[],
  chroot: Chroot,
): MultiResult[] {
  const failed = results.findIndex((result) => result.type === OpCode.error && isFailure(result.err));
  const failure = results[failed];
  if (failure?.type === OpCode.error) {
    const operation = operations[failed];
    const operationCodes = results.map(codeOf);
    throw operation?.kind === 'create'
      ? createRefusal(failure.err, {
          path: operation.path,
          hasTtl: operation.ttlMs !== undefined,
          chroot,
          operationCodes,
        })
      : errorFromCode(failure.err, operation?.path, operationCodes);
  }
  checkResultCount(operations, results);
  return results.map((result) => toMultiResult(result, chroot));
}

/** The operations before the one that failed say OK, those after it RUNTIME_INCONSISTENCY. */
const isFailure = (err: number): boolean => err !== ErrorCode.OK && err !== ErrorCode.RUNTIME_INCONSISTENCY;

const codeOf = (result: WireResult): string => {
  const code = result.type === OpCode.error ? result.err : ErrorCode.OK;
  return errorCodeName(code) ?? String(code);
};

function checkResultCount(operations: readonly unknown[], results: readonly unknown[]): void {
  if (results.length === operations.length) return;
  throw new MarshallingFailedError(`a multi of ${operations.length} operations has ${results.length} results`);
}

/** @throws InvalidArgumentError naming the operation by its index */
export function toWireRead(operation: MultiReadOperation, index: number, chroot: Chroot): WireOperation {
  const { kind, path } = operation ?? {};
  if (kind !== 'getData' && kind !== 'getChildren') {
    throw new InvalidArgumentError(`operations[${index}].kind`, `${String(kind)} is no read that a multiRead can hold`);
  }
  const request = { path: chroot.toServer(checkPath(path, `operations[${index}].path`)), watch: false };
  return { type: OpCode[kind], request };
}

/** The results of a multiRead, those that are errors included. */
export function toMultiReadResults(
  operations: readonly MultiReadOperation[],
  results: readonly WireResult[],
): MultiReadResult[] {
  checkResultCount(operations, results);
  return results.map((result, index): MultiReadResult => {
    switch (result.type) {
      case OpCode.getData:
        // Copy the data, so that it does not keep the larger receive buffer alive.
        return { kind: 'getData', data: Buffer.from(result.data ?? []), stat: result.stat };
      case OpCode.getChildren:
        return { kind: 'getChildren', children: [...result.children] };
      case OpCode.error:
        return { kind: 'error', error: errorFromCode(result.err, operations[index]?.path) };
      default:
        throw new MarshallingFailedError(`a multi of reads has a result of type ${result.type}`);
    }
  });
}

function toMultiResult(result: WireResult, chroot: Chroot): MultiResult {
  switch (result.type) {
    case OpCode.create:
      return { kind: 'create', path: chroot.toClient(result.path), stat: undefined };
    case OpCode.create2:
      return { kind: 'create', path: chroot.toClient(result.path), stat: result.stat };
    case OpCode.setData:
      return { kind: 'setData', stat: result.stat };
    case OpCode.delete:
      return { kind: 'delete' };
    case OpCode.check:
      return { kind: 'check' };
    default:
      throw new MarshallingFailedError(`a multi of writes has a result of type ${result.type}`);
  }
}
