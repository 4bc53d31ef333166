/**
 * Proves a lease on one connection to a server that promises none, such as Apache's. The argument and its assumptions are
 * in `docs/internals/decisions/0021-the-client-proves-its-lease.md`.
 *
 * What must always hold: a time is confirmed only if it is both renewed and committed.
 * - Renewed: heartbeat A has marked the session in its follower. B is sent a margin after A's answer, so its answer
 *   follows a ping of the leader. C is sent after that, so it follows the ping's reply, which has the mark. C's answer
 *   renews A's time.
 * - Committed: a write of that time or later is answered. So any later leader began after it, and gives the session a
 *   whole timeout. A leader without a quorum still answers `sync`.
 */
import { ErrorCode, type JuteReader, OpCode, operations } from 'zookeeper-protocol-ts';
import { errorFromCode } from '../errors.ts';
import { type CheckedZnode, SYSTEM_PATH } from './checked-znode.ts';
import type { Lease } from './lease.ts';
import type { SessionRequest } from './request/session-request.ts';

const PERIOD_MS_MAX = 1000;
const PERIOD_SHARE = 1 / 16;
const CHECK_PERIOD_SHARE = 1 / 4;
/** For half a tick. If that is longer, the rest is missing from the third of the timeout in which work stops. */
const MARGIN_SHARE = 1 / 10;

/** A check that fails in these ways was committed too, for a living session. */
const HARMLESS: readonly number[] = [ErrorCode.NO_AUTH, ErrorCode.NO_NODE];

/** The session's ephemeral znodes. */
export interface Holdings {
  readonly isEmpty: boolean;
  /** Finds out whether others have deleted them. */
  verify(): void;
}

interface HeartbeatsOptions {
  readonly lease: Lease;
  readonly holdings: Holdings;
  readonly checked: CheckedZnode;
  /** When the handshake was sent, which renews the session in the leader itself. */
  readonly handshakeAt: number;
}

/** Times are those of the lease's clock. */
export class Heartbeats {
  readonly #lease: Lease;
  readonly #holdings: Holdings;
  readonly #checked: CheckedZnode;
  #dueAt = Number.NEGATIVE_INFINITY;
  #underWaySince: number | undefined;
  /** Those that are answered, and not yet known to have renewed the session. Oldest first. */
  readonly #answered: { readonly sentAt: number; readonly answeredAt: number }[] = [];
  #renewedAt: number;
  #committedAt = Number.NEGATIVE_INFINITY;

  constructor({ lease, holdings, checked, handshakeAt }: HeartbeatsOptions) {
    this.#checked = checked;
    this.#lease = lease;
    this.#holdings = holdings;
    this.#renewedAt = handshakeAt;
  }

  /** When the heartbeat without an answer was sent. */
  get underWaySince(): number | undefined {
    return this.#underWaySince;
  }

  get dueAt(): number {
    return this.#underWaySince === undefined ? this.#dueAt : Number.POSITIVE_INFINITY;
  }

  /** The next heartbeat, to be sent now. Undefined while one is under way. */
  next(): SessionRequest | undefined {
    if (this.#underWaySince !== undefined) return undefined;
    const { timeoutMs } = this.#lease;
    const sentAt = this.#lease.now();
    const periodMs = Math.min(PERIOD_MS_MAX, PERIOD_SHARE * timeoutMs);
    const isCheck =
      !this.#holdings.isEmpty && sentAt + periodMs / 2 >= this.#committedAt + CHECK_PERIOD_SHARE * timeoutMs;
    this.#underWaySince = sentAt;
    const path = isCheck ? this.#checked.path : SYSTEM_PATH;
    return {
      opCode: isCheck ? OpCode.multi : OpCode.sync,
      path,
      settled: false,
      write: (writer) =>
        isCheck
          ? operations.multi.request.write(writer, [{ type: OpCode.check, request: { path, version: -1 } }])
          : operations.sync.request.write(writer, { path }),
      onReply: (code, body) => {
        this.#underWaySince = undefined;
        this.#dueAt = sentAt + periodMs;
        // A throttled request may not have left the follower.
        if (code !== ErrorCode.OK) return;
        if (isCheck) this.#onChecked(body);
        else this.#checked.prepare();
        this.#onAnswer(sentAt);
        // After a stall, the grace may not last for the usual pauses.
        if (this.#lease.now() - this.#renewedAt > timeoutMs / 3) this.#dueAt = sentAt + periodMs / 4;
      },
      // The next connection starts over.
      onFailure: () => undefined,
    };
  }

  /** A write of that time has its answer: a check, or one of the program. */
  onCommitted(sentAt: number): void {
    this.#committedAt = sentAt;
    this.#confirm();
  }

  #onChecked(body: JuteReader): void {
    const [result] = operations.multi.response.read(body);
    // The session has expired or moved. That drops the connection.
    if (result?.type === OpCode.error && !HARMLESS.includes(result.err)) throw errorFromCode(result.err);
    if (result?.type === OpCode.error && result.err === ErrorCode.NO_AUTH) this.#checked.onRefused();
    this.#holdings.verify();
  }

  #onAnswer(sentAt: number): void {
    const answered = this.#answered;
    const reportedUntil = (answered.at(-1)?.sentAt ?? Number.NEGATIVE_INFINITY) - MARGIN_SHARE * this.#lease.timeoutMs;
    while (answered[0] !== undefined && answered[0].answeredAt <= reportedUntil) {
      this.#renewedAt = answered[0].sentAt;
      answered.shift();
    }
    answered.push({ sentAt, answeredAt: this.#lease.now() });
    this.#confirm();
  }

  #confirm(): void {
    this.#lease.confirm(Math.min(this.#renewedAt, this.#committedAt));
  }
}
