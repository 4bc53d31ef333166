/**
 * A failed command produces one line and an exit code. The line uses Apache ZooKeeper's wording, if it has any
 * (`CliException`, `CliWrapperException`, `KeeperException.getMessage`).
 */
import { type ConnectionLossError, hasCode, isZooKeeperError, type ZooKeeperError } from 'zookeeper-client-ts';

/** Apache ZooKeeper's exit codes (`ExitCode`, `CliException`). */
export const ExitCode = { OK: 0, FAILED: 1, BAD_INVOCATION: 2, COMMAND_NOT_FOUND: 127 } as const;
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

/** A command that can't be done as it was typed. Its message is what the user sees. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  readonly code: string;
  readonly path: string | undefined;
  readonly exitCode: ExitCode;

  constructor(
    message: string,
    { exitCode = ExitCode.FAILED, code = 'COMMAND', path }: Partial<Omit<Failure, 'message'>> = {},
  ) {
    super(message);
    this.code = code;
    this.path = path;
    this.exitCode = exitCode;
  }
}

/** A failure, ready to print. */
export interface Failure {
  /** The code of a {@link ZooKeeperError}, or `COMMAND` for invalid input. */
  readonly code: string;
  readonly message: string;
  readonly path?: string;
  readonly exitCode: ExitCode;
}

/** Converts a command's error for printing. Rethrows unexpected errors. */
export function toFailure(error: unknown): Failure {
  if (error instanceof CommandError) {
    const { code, message, path, exitCode } = error;
    return { code, message, ...(path !== undefined && { path }), exitCode };
  }
  if (!isZooKeeperError(error)) throw error;
  const { code, path } = error;
  return { code, message: lineOf(error), ...(path !== undefined && { path }), exitCode: ExitCode.FAILED };
}

function lineOf(error: ZooKeeperError): string {
  const { code, path } = error;
  const words = SENTENCES.get(code);
  if (words !== undefined) return path === undefined ? words : `${words}: ${path}`;
  const name = NAMES.get(code);
  if (name === undefined) return error.message;
  const line = `KeeperErrorCode = ${name}${path === undefined ? '' : ` for ${path}`}`;
  // Apache ZooKeeper only logs why no server could be reached.
  const reasons = hasCode<ConnectionLossError>(error, 'CONNECTION_LOSS') ? [...error.failures] : [];
  return reasons.length === 0
    ? line
    : `${line} (${reasons.map(([host, { message }]) => `${host}: ${message}`).join('; ')})`;
}

/** Codes that Apache ZooKeeper prints as a sentence, followed by the path. */
const SENTENCES: ReadonlyMap<string, string> = new Map([
  ['NO_NODE', 'Node does not exist'],
  ['NO_CHILDREN_FOR_EPHEMERALS', 'Ephemerals cannot have children'],
  ['NODE_EXISTS', 'Node already exists'],
  ['NOT_EMPTY', 'Node not empty'],
  ['NOT_READ_ONLY', 'Not a read-only call'],
  ['INVALID_ACL', 'Acl is not valid '],
  ['NO_AUTH', 'Insufficient permission '],
  ['BAD_ARGUMENTS', 'Arguments are not valid '],
  ['BAD_VERSION', 'version No is not valid '],
  ['QUOTA_EXCEEDED', 'Quota has exceeded '],
  ['EPHEMERAL_ON_LOCAL_SESSION', 'Unable to create ephemeral node on a local session'],
]);

/** Codes that Apache ZooKeeper names. */
const NAMES: ReadonlyMap<string, string> = new Map([
  ['SYSTEM_ERROR', 'SystemError'],
  ['RUNTIME_INCONSISTENCY', 'RuntimeInconsistency'],
  ['CONNECTION_LOSS', 'ConnectionLoss'],
  ['MARSHALLING_ERROR', 'MarshallingError'],
  ['UNIMPLEMENTED', 'Unimplemented'],
  ['OPERATION_TIMEOUT', 'OperationTimeout'],
  ['AUTH_FAILED', 'AuthFailed'],
  ['SESSION_EXPIRED', 'Session expired'],
  ['SESSION_MOVED', 'Session moved'],
  ['NO_WATCHER', 'No such watcher'],
  ['RECONFIG_DISABLED', 'Reconfig is disabled'],
  ['THROTTLED_OP', 'Op throttled due to high load'],
]);
