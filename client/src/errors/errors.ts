/**
 * The errors of the client. `instanceof` and `code` both work; the codes are the names of `ErrorCode` (`'NO_NODE'`),
 * and a few of the client's own. Callers must distinguish three families:
 *
 * - **Refused**: the server answered, and nothing happened (`NoNodeError`, `BadVersionError`, …); or the client refused
 *   before anything was sent (`InvalidArgumentError`, `InvalidConnectStringError`).
 * - **Outcome unknown**: no answer came. The request may have been applied, may still be, or may never be
 *   (`ConnectionLossError`, `OperationTimeoutError`, an aborted signal). A read can be repeated; a write only if it is
 *   conditional, or if its effect can be looked up.
 * - **The session is over** (`SessionExpiredError`, `ClientClosedError`, `AuthFailedError`): its ephemerals and watches
 *   are gone or will go. For calls that were under way, the outcome is unknown as well.
 *
 * ZooKeeper's `KeeperException`.
 */
import { ErrorCode, type ErrorCodeName, errorCodeName } from 'zookeeper-protocol-ts';
import { shareClasses } from 'zookeeper-protocol-ts/internal';

export interface ErrorDetails {
  /** The path as the caller gave it: without the chroot. */
  readonly path?: string | undefined;
  readonly cause?: unknown;
  readonly code?: string | undefined;
  readonly operationCodes?: readonly string[] | undefined;
}

/** The base class of this package's errors. It is thrown directly only for a code that has no subclass. */
export class ZooKeeperError extends Error {
  override readonly name: string = 'ZooKeeperError';
  /** A name of `ErrorCode`, one of the client's own, or the number of an unknown code. */
  readonly code: string;
  readonly path: string | undefined;
  /**
   * For a refused multi, the server's code for each operation, in order. Operations before the failed one have `'OK'`,
   * and those after it `'RUNTIME_INCONSISTENCY'`. None of them was applied.
   */
  readonly operationCodes: readonly string[] | undefined;

  constructor(message: string, { path, cause, code = 'UNKNOWN', operationCodes }: ErrorDetails = {}) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
    this.path = path;
    this.operationCodes = operationCodes;
  }
}

// Refused by the server.

/** The znode does not exist; for create, its parent. */
export class NoNodeError extends ZooKeeperError {
  override readonly name = 'NoNodeError';
  override readonly code = 'NO_NODE';
}

/** The znode to be created exists. */
export class NodeExistsError extends ZooKeeperError {
  override readonly name = 'NodeExistsError';
  override readonly code = 'NODE_EXISTS';
}

/** The znode's version differs from the expected one. */
export class BadVersionError extends ZooKeeperError {
  override readonly name = 'BadVersionError';
  override readonly code = 'BAD_VERSION';
}

/** The znode to be deleted has children. */
export class NotEmptyError extends ZooKeeperError {
  override readonly name = 'NotEmptyError';
  override readonly code = 'NOT_EMPTY';
}

/** The ACL does not allow the operation for any identity of this connection. */
export class NoAuthError extends ZooKeeperError {
  override readonly name = 'NoAuthError';
  override readonly code = 'NO_AUTH';
}

/** An ephemeral znode can't have children. */
export class NoChildrenForEphemeralsError extends ZooKeeperError {
  override readonly name = 'NoChildrenForEphemeralsError';
  override readonly code = 'NO_CHILDREN_FOR_EPHEMERALS';
}

/** The ACL is empty, or names an identity that the server can't check. */
export class InvalidAclError extends ZooKeeperError {
  override readonly name = 'InvalidAclError';
  override readonly code = 'INVALID_ACL';
}

/** The server does not know the operation, or it is switched off there (TTL znodes by default). */
export class UnimplementedError extends ZooKeeperError {
  override readonly name = 'UnimplementedError';
  override readonly code = 'UNIMPLEMENTED';
}

/** The server rejected an argument as invalid. */
export class BadArgumentsError extends ZooKeeperError {
  override readonly name = 'BadArgumentsError';
  override readonly code = 'BAD_ARGUMENTS';
}

/** A message is malformed: the server refused the request, or the client could not read the reply. */
export class MarshallingFailedError extends ZooKeeperError {
  override readonly name = 'MarshallingFailedError';
  override readonly code = 'MARSHALLING_ERROR';
}

/** In a failed multi: an operation after the one that failed. */
export class RuntimeInconsistencyError extends ZooKeeperError {
  override readonly name = 'RuntimeInconsistencyError';
  override readonly code = 'RUNTIME_INCONSISTENCY';
}

/** The server has lost its quorum and only answers reads. */
export class NotReadOnlyError extends ZooKeeperError {
  override readonly name = 'NotReadOnlyError';
  override readonly code = 'NOT_READ_ONLY';
}

/** A local session can't own ephemerals. */
export class EphemeralOnLocalSessionError extends ZooKeeperError {
  override readonly name = 'EphemeralOnLocalSessionError';
  override readonly code = 'EPHEMERAL_ON_LOCAL_SESSION';
}

/** This connection has no such watch. */
export class NoWatcherError extends ZooKeeperError {
  override readonly name = 'NoWatcherError';
  override readonly code = 'NO_WATCHER';
}

/** A write would exceed a hard quota on the path, or the servers' memory limit. Or a watch exceeds their limit for watches. */
export class QuotaExceededError extends ZooKeeperError {
  override readonly name = 'QuotaExceededError';
  override readonly code = 'QUOTA_EXCEEDED';
}

/** The request was not executed: the server is overloaded, or too many calls of this client wait to be sent. */
export class ThrottledOpError extends ZooKeeperError {
  override readonly name = 'ThrottledOpError';
  override readonly code = 'THROTTLED_OP';
}

/** The servers are not set up to be reconfigured. */
export class ReconfigDisabledError extends ZooKeeperError {
  override readonly name = 'ReconfigDisabledError';
  override readonly code = 'RECONFIG_DISABLED';
}

/** Another reconfiguration is under way. */
export class ReconfigInProgressError extends ZooKeeperError {
  override readonly name = 'ReconfigInProgressError';
  override readonly code = 'RECONFIG_IN_PROGRESS';
}

/** The new configuration would have no quorum that is connected and up to date. */
export class NewConfigNoQuorumError extends ZooKeeperError {
  override readonly name = 'NewConfigNoQuorumError';
  override readonly code = 'NEW_CONFIG_NO_QUORUM';
}

/** The session has moved to another connection. The request was not executed. */
export class SessionMovedError extends ZooKeeperError {
  override readonly name = 'SessionMovedError';
  override readonly code = 'SESSION_MOVED';
}

// Refused by the client: nothing was sent.

/** An argument that can't be sent. */
export class InvalidArgumentError extends ZooKeeperError {
  override readonly name = 'InvalidArgumentError';
  override readonly code = 'INVALID_ARGUMENT';
  /** The name of the argument in the method's signature. */
  readonly argument: string;

  constructor(argument: string, problem: string, details: ErrorDetails = {}) {
    super(`${argument}: ${problem}`, details);
    this.argument = argument;
  }
}

/** A connect string without hosts, or with one that can't be read. */
export class InvalidConnectStringError extends ZooKeeperError {
  override readonly name = 'InvalidConnectStringError';
  override readonly code = 'INVALID_CONNECT_STRING';
}

/**
 * A request or reply exceeds its size limit. Nothing was written: a transaction whose reply would be too large is
 * not sent. The same call fails again until the limit is raised.
 */
export class FrameTooLargeError extends ZooKeeperError {
  override readonly name = 'FrameTooLargeError';
  override readonly code = 'FRAME_TOO_LARGE';
}

/**
 * An ephemeral znode was not created, because Apache's servers could not read the end of its session then. The
 * paths of a session's ephemeral znodes may have about twice `frameBytesMax`. There is room again when some are deleted.
 */
export class EphemeralLimitError extends ZooKeeperError {
  override readonly name = 'EphemeralLimitError';
  override readonly code = 'EPHEMERAL_LIMIT';
}

// Outcome unknown.

export interface ConnectionLossDetails extends ErrorDetails {
  /** `host:port` → why it could not be reached, or why its connection was lost. */
  readonly failures?: ReadonlyMap<string, Error> | undefined;
}

/**
 * No server could be reached, or a reply was lost and the znodes don't show whether the write was applied. Read them before
 * you write again.
 */
export class ConnectionLossError extends ZooKeeperError {
  override readonly name = 'ConnectionLossError';
  override readonly code = 'CONNECTION_LOSS';
  /** `host:port` → why it could not be reached, or why its connection was lost. */
  readonly failures: ReadonlyMap<string, Error>;

  constructor(message: string, { failures = new Map(), ...details }: ConnectionLossDetails = {}) {
    super(message + toReasons(failures), details);
    this.failures = failures;
  }
}

/** Formats each host and its failure as a suffix for a message. Empty if there are none. */
export const toReasons = (failures: ReadonlyMap<string, Error>): string =>
  failures.size === 0 ? '' : ` (${[...failures].map(([host, { message }]) => `${host}: ${message}`).join('; ')})`;

/** The call's own `timeoutMs` ran out. A request that was sent may still be applied. */
export class OperationTimeoutError extends ZooKeeperError {
  override readonly name = 'OperationTimeoutError';
  override readonly code = 'OPERATION_TIMEOUT';
}

/**
 * A recursive delete was refused after it had deleted a part of the tree. `cause` is the refusal. Only a tree of more than
 * 1,000 znodes, or one that keeps changing, is deleted in parts.
 */
export class PartlyDeletedError extends ZooKeeperError {
  override readonly name = 'PartlyDeletedError';
  override readonly code = 'PARTLY_DELETED';
}

// The session is over.

/** The server has ended the session, or it was given up. Its ephemerals and watches are gone, or will be. */
export class SessionExpiredError extends ZooKeeperError {
  override readonly name = 'SessionExpiredError';
  override readonly code = 'SESSION_EXPIRED';
}

/** The client was closed by its user. */
export class ClientClosedError extends ZooKeeperError {
  override readonly name = 'ClientClosedError';
  override readonly code = 'CLIENT_CLOSED';
}

/** The error for what was still waiting when its client was closed. */
export const closedMeanwhile = (): ClientClosedError => new ClientClosedError('the client was closed');

/** The server did not accept the credentials. Final for this session. */
export class AuthFailedError extends ZooKeeperError {
  override readonly name = 'AuthFailedError';
  override readonly code = 'AUTH_FAILED';
}

/**
 * The folder of a `file:` connect string is damaged, full, forbidden, shared with other machines, or was deleted. `connect`
 * rejects with it. A started client emits it as an `error` event, and keeps trying.
 *
 * It is also thrown if a session must outlast its process, which can no longer write to its `crashFolder`.
 */
export class FolderError extends ZooKeeperError {
  override readonly name = 'FolderError';
  override readonly code = 'FOLDER_UNUSABLE';
}

/** The client refused a server's certificate, or a server refused the TLS handshake. The message names the certificate, host name or date. */
export class TlsError extends ZooKeeperError {
  override readonly name = 'TlsError';
  override readonly code = 'TLS_FAILED';
}

shareClasses({
  ZooKeeperError,
  NoNodeError,
  NodeExistsError,
  BadVersionError,
  NotEmptyError,
  NoAuthError,
  NoChildrenForEphemeralsError,
  InvalidAclError,
  UnimplementedError,
  BadArgumentsError,
  MarshallingFailedError,
  RuntimeInconsistencyError,
  NotReadOnlyError,
  EphemeralOnLocalSessionError,
  NoWatcherError,
  QuotaExceededError,
  ThrottledOpError,
  ReconfigDisabledError,
  ReconfigInProgressError,
  NewConfigNoQuorumError,
  SessionMovedError,
  InvalidArgumentError,
  InvalidConnectStringError,
  FrameTooLargeError,
  EphemeralLimitError,
  ConnectionLossError,
  OperationTimeoutError,
  PartlyDeletedError,
  SessionExpiredError,
  ClientClosedError,
  AuthFailedError,
  FolderError,
  TlsError,
});

/** The codes of this package's errors. */
export type FailureCode =
  | ErrorCodeName
  | 'INVALID_ARGUMENT'
  | 'INVALID_CONNECT_STRING'
  | 'FRAME_TOO_LARGE'
  | 'EPHEMERAL_LIMIT'
  | 'PARTLY_DELETED'
  | 'SCHEMA_VIOLATION'
  | 'ILLEGAL_STATE'
  | 'SESSION_FAILED'
  | 'TLS_FAILED'
  | 'FOLDER_UNUSABLE'
  | 'CLIENT_CLOSED';

/**
 * Whether the value is a {@link ZooKeeperError} from any copy or version of this package. Only those have
 * `operationCodes`.
 */
export const isZooKeeperError = (error: unknown): error is ZooKeeperError => {
  try {
    return typeof error === 'object' && error !== null && 'operationCodes' in error && 'code' in error;
  } catch {
    // A program may throw a proxy that refuses every question.
    return false;
  }
};

/**
 * Whether it is a {@link ZooKeeperError} with one of these codes. `hasCode<DeserializationError>(error,
 * 'DESERIALIZATION')` is for the classes of other packages.
 */
export const hasCode = <Failure extends ZooKeeperError = ZooKeeperError & { readonly code: FailureCode }>(
  error: unknown,
  ...codes: readonly Failure['code'][]
): error is Failure => isZooKeeperError(error) && codes.includes(error.code);

type ErrorClass = new (message: string, details?: ErrorDetails) => ZooKeeperError;

/** Wire code → class and message. Codes that are used only between servers are left to {@link ZooKeeperError}. */
const refusals = new Map<number, readonly [ErrorClass, string]>([
  [ErrorCode.RUNTIME_INCONSISTENCY, [RuntimeInconsistencyError, 'not executed, because another operation failed']],
  [ErrorCode.CONNECTION_LOSS, [ConnectionLossError, 'connection lost']],
  [ErrorCode.MARSHALLING_ERROR, [MarshallingFailedError, 'the server could not read the request']],
  [ErrorCode.UNIMPLEMENTED, [UnimplementedError, 'the server does not offer this operation']],
  [ErrorCode.OPERATION_TIMEOUT, [OperationTimeoutError, 'operation timed out']],
  [ErrorCode.BAD_ARGUMENTS, [BadArgumentsError, 'bad arguments']],
  [ErrorCode.NO_NODE, [NoNodeError, 'no such znode']],
  [ErrorCode.NO_AUTH, [NoAuthError, 'not permitted']],
  [ErrorCode.BAD_VERSION, [BadVersionError, 'the znode has another version']],
  [ErrorCode.NO_CHILDREN_FOR_EPHEMERALS, [NoChildrenForEphemeralsError, 'an ephemeral znode has no children']],
  [ErrorCode.NODE_EXISTS, [NodeExistsError, 'the znode exists']],
  [ErrorCode.NOT_EMPTY, [NotEmptyError, 'the znode has children']],
  [ErrorCode.SESSION_EXPIRED, [SessionExpiredError, 'the session has expired']],
  [ErrorCode.INVALID_ACL, [InvalidAclError, 'invalid ACL']],
  [ErrorCode.AUTH_FAILED, [AuthFailedError, 'authentication failed']],
  [ErrorCode.SESSION_MOVED, [SessionMovedError, 'the session has moved to another connection']],
  [ErrorCode.NOT_READ_ONLY, [NotReadOnlyError, 'the server is read-only']],
  [ErrorCode.EPHEMERAL_ON_LOCAL_SESSION, [EphemeralOnLocalSessionError, 'a local session has no ephemerals']],
  [ErrorCode.NO_WATCHER, [NoWatcherError, 'no such watch']],
  [ErrorCode.QUOTA_EXCEEDED, [QuotaExceededError, "a hard quota, or the servers' memory, is full"]],
  [ErrorCode.RECONFIG_DISABLED, [ReconfigDisabledError, 'the servers do not allow reconfiguration']],
  [ErrorCode.RECONFIG_IN_PROGRESS, [ReconfigInProgressError, 'another reconfiguration is under way']],
  [ErrorCode.NEW_CONFIG_NO_QUORUM, [NewConfigNoQuorumError, 'the new configuration has no quorum']],
  [ErrorCode.THROTTLED_OP, [ThrottledOpError, 'the server is overloaded']],
]);

/**
 * The error for a code on the wire. Codes that this version doesn't know become a plain {@link ZooKeeperError} with the
 * number.
 */
export function errorFromCode(code: number, path?: string, operationCodes?: readonly string[]): ZooKeeperError {
  const where = path === undefined ? '' : `: ${path}`;
  const refusal = refusals.get(code);
  if (refusal !== undefined) {
    const [ErrorOfCode, text] = refusal;
    return new ErrorOfCode(`${text}${where}`, { path, operationCodes });
  }
  const name = errorCodeName(code) ?? String(code);
  return new ZooKeeperError(`error ${name}${where}`, { path, code: name, operationCodes });
}
