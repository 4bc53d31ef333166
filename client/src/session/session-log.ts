/** A session's log lines: one line when an outage begins, with its reason, and one when it ends. */
import { KeeperState, keeperStateName, type SessionId, toHex } from 'zookeeper-protocol-ts';
import { toReasons } from '../errors/errors.ts';
import { describeError, type Logger, type LogLevel, log } from '../telemetry/logger.ts';

/** The session, as it is after the change. */
interface LoggedSession {
  readonly sessionId: SessionId;
  readonly sessionTimeoutMs: number;
  readonly server: string | undefined;
  readonly authFailure: Error | undefined;
  readonly connectFailures: ReadonlyMap<string, Error>;
}

export function logSessionState(logger: Logger, state: KeeperState, zookeeper: LoggedSession): void {
  const session = `session ${toHex(zookeeper.sessionId)}`;
  const fields = { session: toHex(zookeeper.sessionId), server: zookeeper.server, state: keeperStateName(state) };
  switch (state) {
    case KeeperState.SyncConnected:
    case KeeperState.ConnectedReadOnly: {
      const readOnly = state === KeeperState.ConnectedReadOnly ? ' (read-only)' : '';
      const { server, sessionTimeoutMs } = zookeeper;
      return log(
        logger,
        'info',
        `connected to ${server}${readOnly}, ${session}, timeout ${sessionTimeoutMs} ms`,
        fields,
      );
    }
    case KeeperState.Disconnected:
      return log(logger, 'warn', `no connection, ${session}${toReasons(zookeeper.connectFailures)}`, fields);
    case KeeperState.AuthFailed:
      return log(
        logger,
        'warn',
        `${zookeeper.authFailure?.message ?? 'the server did not accept the credentials'}, ${session}`,
        fields,
      );
    case KeeperState.Expired:
      return log(logger, 'warn', `${session} is over`, fields);
    default:
      return log(logger, 'info', `${session} is closed`, fields);
  }
}

export function logConnectionFailure(
  logger: Logger,
  sessionId: SessionId,
  server: string,
  error: Error,
  level: LogLevel,
): void {
  log(logger, level, `${server}: ${describeError(error)}`, { session: toHex(sessionId), server });
}
