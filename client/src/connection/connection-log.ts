/**
 * A client's log lines, with their fields: one line when an outage begins, one when it ends, and one if the session is
 * lost.
 */
import { NO_SESSION, toHex } from 'zookeeper-protocol-ts';
import type { ConnectionState, ConnectionStateInput } from '../connection-state.ts';
import { toReasons } from '../errors.ts';
import { debugLogger, type LogEntry, type Logger, type LogLevel, log } from '../logger.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';

/** The client's handle and state when a line is logged. */
interface Present {
  readonly handle: ZooKeeper | undefined;
  readonly state: ConnectionState | undefined;
}

export class ConnectionLog {
  readonly #logger: Logger;
  /** Its warnings reach a program without a logger too. */
  readonly #alerts: Logger;
  readonly #present: () => Present;
  /** The server of the latest connection. The lines of an outage name it. */
  #server: string | undefined;
  #loss: LogEntry = { line: 'LOST' };

  constructor(logger: Logger | undefined, present: () => Present) {
    this.#logger = logger ?? debugLogger('zookeeper:framework');
    this.#alerts = logger ?? debugLogger('zookeeper:framework', 'warn');
    this.#present = present;
  }

  write(level: LogLevel, { line, ...fields }: LogEntry, logger = this.#logger): void {
    const { handle, state } = this.#present();
    this.#server = handle?.server ?? this.#server;
    log(logger, level, line, {
      session: toHex(handle?.sessionId ?? NO_SESSION),
      server: this.#server,
      state,
      ...fields,
    });
  }

  /** Must be called while the client still has the lost session. It has the next one when it delivers LOST. */
  noteLoss(cause: ConnectionStateInput['kind']): void {
    const { handle } = this.#present();
    if (handle !== undefined)
      this.#loss = { line: `LOST: ${describeLoss(handle, cause)}`, session: toHex(handle.sessionId) };
  }

  writeState(state: ConnectionState): void {
    const { handle } = this.#present();
    if (handle === undefined) return;
    switch (state) {
      case 'SUSPENDED':
        return this.write('warn', { line: `SUSPENDED${toReasons(handle.connectFailures)}`, state });
      case 'LOST': {
        // Recipes wait for a connection without a limit, so nothing else would show a wrong address.
        const hasReachedNone = this.#server === undefined && handle.state !== 'AUTH_FAILED';
        return this.write('warn', { ...this.#loss, state }, hasReachedNone ? this.#alerts : this.#logger);
      }
      default:
        return this.write('info', {
          line: `${state}: ${handle.server ?? handle.connectString}, session ${toHex(handle.sessionId)}`,
          state,
        });
    }
  }
}

function describeLoss(handle: ZooKeeper, cause: ConnectionStateInput['kind']): string {
  const { sessionId, sessionTimeoutMs, leaseEnd, clock } = handle;
  const reasons = toReasons(handle.connectFailures);
  if (handle.authFailure !== undefined) return handle.authFailure.message;
  if (sessionId === NO_SESSION) return `no session could be opened${reasons}`;
  const session = `session ${toHex(sessionId)}`;
  if (handle.state === 'AUTH_FAILED') return `${session} has ended: the server did not accept the credentials`;
  if (cause === 'connected') return `${session} has replaced the former one`;
  if (cause !== 'leaseEnded' || !Number.isFinite(leaseEnd)) return `${session} has ended`;
  const silentMs = Math.round(clock.now() - (leaseEnd - sessionTimeoutMs));
  return `${session} is over, or may be: nothing heard for ${silentMs} ms, its timeout is ${sessionTimeoutMs} ms${reasons}`;
}
