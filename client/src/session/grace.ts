/**
 * How long a session's ownerships outlast a lost connection, under the error policy `lease`.
 *
 * What must always hold: only a server that has promised leases extends the grace. It ends a third of the timeout before
 * the lease that this server's answers prove. Times are those of the lease's clock.
 */
import { ErrorCode, EventType, OpCode, operations, type WatcherEvent } from 'zookeeper-protocol-ts';
import { LEASES_PATH } from 'zookeeper-protocol-ts/internal';
import { errorFromCode } from '../errors.ts';
import type { SessionRequest } from './session-request.ts';
import { readTimeoutMs } from './timing/reconnect-and-ping-timing.ts';

export class Grace {
  readonly #onNoPromise: () => void;
  /** Whether the server of the present connection states that all members keep leases. */
  #isPromised = false;
  /** The end that the latest answer would give, with the promise. */
  #earnedEnd = Number.NEGATIVE_INFINITY;
  #end = Number.NEGATIVE_INFINITY;

  constructor(onNoPromise: () => void) {
    this.#onNoPromise = onNoPromise;
  }

  get end(): number {
    // A later server may have granted a shorter timeout.
    return Math.min(this.#end, this.#earnedEnd);
  }

  /** The grace of earlier connections lasts until this server has answered the question. */
  onConnected(): void {
    this.#isPromised = false;
  }

  /** The server has answered a request of that time. */
  onContact(sentAt: number, sessionTimeoutMs: number): void {
    this.#earnedEnd = sentAt + readTimeoutMs(sessionTimeoutMs);
    if (this.#isPromised) this.#end = this.#earnedEnd;
  }

  /** @param submit sends a request, if the question must be repeated */
  toQuestion(submit: (request: SessionRequest) => void): SessionRequest {
    return {
      opCode: OpCode.exists,
      path: LEASES_PATH,
      settled: false,
      write: (writer) => operations.exists.request.write(writer, { path: LEASES_PATH, watch: false }),
      onReply: (code) => {
        // That drops the connection, and the next one asks again.
        if (code === ErrorCode.SESSION_MOVED) throw errorFromCode(code);
        if (code === ErrorCode.THROTTLED_OP) submit(this.toQuestion(submit));
        else if (!this.#isPromised) this.#withdraw();
      },
      onFailure: () => undefined,
    };
  }

  /** @returns whether the event is a server's statement, which no watcher gets */
  onEvent({ type, path }: WatcherEvent): boolean {
    if (path !== LEASES_PATH) return false;
    this.#isPromised = type === EventType.NodeCreated;
    if (this.#isPromised) this.#end = this.#earnedEnd;
    else this.#withdraw();
    return true;
  }

  /** A server has lost its data, and may grant what this session holds. */
  cancel(): void {
    this.#end = Number.NEGATIVE_INFINITY;
  }

  #withdraw(): void {
    this.cancel();
    this.#onNoPromise();
  }
}
