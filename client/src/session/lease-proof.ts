/**
 * Finds out, from the answers on one connection, since when a lease counts on servers that promise none. The argument and
 * its assumptions are in `docs/internals/decisions/0021-the-client-proves-its-lease.md`.
 *
 * What must always hold: a time is proven only if it is both renewed and committed.
 * - Renewed: any request A has marked the session in its follower. B goes to the leader a margin after A's answer, so its
 *   answer follows a ping of the leader, whose reply reports the mark. C goes to the leader after B's answer, so it follows
 *   that reply. C's answer renews A's time.
 * - Committed: a write of that time or later is answered. So any later leader began after it, and gives the session a
 *   whole timeout. A leader without a quorum still answers `sync`.
 *
 * Times are those of the lease's clock.
 */
import type { Lease } from './lease.ts';
import type { InFlight } from './request/session-request.ts';

/** For half a tick. If that is longer, the rest is missing from the third of the timeout in which work stops. */
const MARGIN_SHARE = 1 / 10;
/** Of the session timeout. Marks that follow each other more closely are not kept. */
const MARK_SHARE = 1 / 64;

export class LeaseProof {
  /** When the latest mark was sent that the follower has reported. Each request notes this when it is sent. */
  reportedAt: number;
  /** When the latest mark was sent that the leader has read. */
  renewedAt: number;
  committedAt = -Infinity;
  readonly #lease: Lease;
  /** Those that are not known to be reported, oldest first. */
  readonly #marks: { readonly sentAt: number; readonly reportableAt: number }[] = [];
  #markedAt: number;

  /** @param handshakeAt when the handshake was sent, which renews the session in the leader itself */
  constructor(lease: Lease, handshakeAt: number) {
    this.#lease = lease;
    this.reportedAt = this.renewedAt = this.#markedAt = handshakeAt;
  }

  /** From when on a request to the leader brings the proof forward. */
  get advancesAt(): number {
    if (this.reportedAt > this.renewedAt) return -Infinity;
    return this.#marks[0]?.reportableAt ?? Infinity;
  }

  /** The server has answered a ping or a request of that time. */
  onMarked(sentAt: number): void {
    const { timeoutMs } = this.#lease;
    if (sentAt < this.#markedAt + MARK_SHARE * timeoutMs) return;
    this.#markedAt = sentAt;
    this.#marks.push({ sentAt, reportableAt: this.#lease.now() + MARGIN_SHARE * timeoutMs });
    while (this.#marks[0] !== undefined && this.#marks[0].sentAt < sentAt - timeoutMs) this.#marks.shift();
  }

  /** The leader has answered a `sync` or a write: a heartbeat, or one of the program. It serves as both B and C. */
  onRoundTrip({ sentAt, reportedAt }: InFlight, isWrite: boolean): void {
    this.renewedAt = reportedAt;
    if (isWrite) this.committedAt = sentAt;
    while (this.#marks[0] !== undefined && this.#marks[0].reportableAt <= sentAt) {
      this.reportedAt = this.#marks[0].sentAt;
      this.#marks.shift();
    }
    this.#lease.confirm(Math.min(this.renewedAt, this.committedAt));
  }
}
