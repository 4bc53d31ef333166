/**
 * A client's log lines, with their fields: one line when an outage begins, one when it ends, and one if the session is
 * lost. Without a logger, only losses are printed, and that no server has been reached yet.
 */
import { NO_SESSION, toHex } from 'zookeeper-protocol-ts';
import { toReasons } from '../errors/errors.ts';
import { type ConnectionState, type ConnectionStateInput, isConnectedState } from '../session/connection-state.ts';
import type { Clock, Timer } from '../session/ports.ts';
import { debugLogger, type LogEntry, type Logger, type LogLevel, log } from '../telemetry/logger.ts';
import { startOwnTimer } from '../test-time/keep-alive-clock.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { type Loss, LossLines } from './loss-lines.ts';

/** The client's handle and state when a line is logged. */
interface Present {
  readonly handle: ZooKeeper | undefined;
  readonly state: ConnectionState | undefined;
}

/** After the first failure, the other servers and the next attempt get this long. */
const UNREACHED_MS = 2000;

export class ConnectionLog {
  readonly #logger: Logger;
  readonly #clock: Clock;
  /** Absent with a logger, which gets a line for each state and each lock, and after the close. */
  #losses: LossLines | undefined;
  readonly #present: () => Present;
  /** The server of the latest connection. The lines of an outage name it. */
  #server: string | undefined;
  #hasConnected = false;
  #loss: LogEntry = { line: 'LOST' };
  /** Runs from the first failure of a client without a logger, until it connects or says that it has not. */
  #unreachedTimer: Timer | undefined;

  constructor(logger: Logger | undefined, clock: Clock, present: () => Present) {
    this.#logger = logger ?? debugLogger('zookeeper:framework');
    this.#clock = clock;
    this.#losses = logger === undefined ? new LossLines(clock) : undefined;
    this.#present = present;
  }

  write(level: LogLevel, { line, ...fields }: LogEntry): void {
    const { handle, state } = this.#present();
    this.#server = handle?.server ?? this.#server;
    log(this.#logger, level, line, {
      session: toHex(handle?.sessionId ?? NO_SESSION),
      server: this.#server,
      state,
      ...fields,
    });
  }

  /** Must be called while the client still has the lost session. It has the next one when it delivers LOST. */
  noteSessionLoss(cause: ConnectionStateInput['kind']): void {
    const { handle } = this.#present();
    if (handle === undefined) return;
    const why = describeLoss(handle, cause);
    this.#loss = { line: `LOST: ${why}`, session: toHex(handle.sessionId) };
    if (this.#hasConnected) this.#losses?.addSession(why);
  }

  noteLoss(loss: Loss): void {
    this.#losses?.add(loss);
  }

  close(): void {
    this.#stopTimer();
    this.#losses?.print();
    this.#losses = undefined;
  }

  writeState(state: ConnectionState): void {
    const { handle } = this.#present();
    if (handle === undefined) return;
    switch (state) {
      case 'SUSPENDED':
        if (this.#losses !== undefined && !this.#hasConnected)
          this.#unreachedTimer ??= startOwnTimer(this.#clock, UNREACHED_MS, () => this.#writeUnreached());
        return this.write('warn', { line: `SUSPENDED${toReasons(handle.connectFailures)}`, state });
      case 'LOST':
        // A short session is lost before the timer, and the program may exit then.
        this.#writeUnreached();
        return this.write('warn', { ...this.#loss, state });
      default:
        this.#hasConnected = true;
        this.#stopTimer();
        return this.write('info', {
          line: `${state}: ${handle.server ?? handle.connectString}, session ${toHex(handle.sessionId)}`,
          state,
        });
    }
  }

  /** Recipes wait for a connection without a limit, so nothing else would show a wrong address. */
  #writeUnreached(): void {
    if (this.#unreachedTimer === undefined) return;
    this.#stopTimer();
    const { handle, state } = this.#present();
    // A circuit breaker may hold CONNECTED back. Refused credentials are reported as an error.
    if (handle === undefined || isConnectedState(state) || handle.state === 'AUTH_FAILED') return;
    const line = `no session could be opened yet${toReasons(handle.connectFailures)}; the client keeps trying`;
    log(debugLogger('zookeeper:framework', 'warn'), 'warn', line);
  }

  #stopTimer(): void {
    this.#unreachedTimer?.cancel();
    this.#unreachedTimer = undefined;
  }
}

function describeLoss(handle: ZooKeeper, cause: ConnectionStateInput['kind']): string {
  const { sessionId, sessionTimeoutMs, leaseEnd, clock } = handle;
  const reasons = toReasons(handle.connectFailures);
  if (handle.authFailure !== undefined) return handle.authFailure.message;
  if (sessionId === NO_SESSION) return `no session could be opened${reasons}`;
  const session = `session ${toHex(sessionId)}`;
  if (handle.state === 'AUTH_FAILED') return `${session} has ended: the server did not accept the credentials`;
  if (cause === 'connected') return `the former session has ended, and the client goes on with ${session}`;
  if (cause === 'expired' && handle.state === 'CLOSED') return `${session} has ended on the servers`;
  if (cause !== 'leaseEnded' || !Number.isFinite(leaseEnd)) return `${session} has ended`;
  const silentMs = Math.round(clock.now() - (leaseEnd - sessionTimeoutMs));
  return `${session} is over, or may be: nothing heard for ${silentMs} ms, its timeout is ${sessionTimeoutMs} ms${reasons}`;
}
