/**
 * Watches over one connection of a session: it pings, looks for a better server, and says when to leave. The session's
 * timer drives it, and traffic only postpones its deadlines.
 *
 * What must always hold:
 * - The connection is overdue when its lease has ended.
 * - Only answers end a silence. Events arrive also when no request reaches the server.
 * - Where the lease needs a proof, a ready connection has a grace, or its session owns nothing. So the end of the grace
 *   is an outage like any other, and no recipe needs to know of the proof.
 * - A session that owns nothing, and asks for nothing to own, only pings.
 */
import { ErrorCode, OpCode, requestKindOf, type Zxid } from 'zookeeper-protocol-ts';
import { SENT_BYTES_MAX } from '../checks/memory-limits.ts';
import type { CheckedZnode } from './checked-znode.ts';
import { hostName } from './connect-string.ts';
import { Heartbeats, type Holdings } from './heartbeats.ts';
import type { Lease } from './lease.ts';
import { LeaseProof } from './lease-proof.ts';
import type { Clock, HostAddress } from './ports.ts';
import type { InFlight, SessionRequest } from './request/session-request.ts';
import { HAS_QUORUM, type Search, type ServerProbe, takesClients } from './server-probe.ts';
import type { ServerVersion } from './server-version.ts';
import type { Patience } from './timing/patience.ts';
import { graceAfterStallMs, pingAfterMs, readTimeoutMs, STALL_MS_MIN } from './timing/reconnect-and-ping-timing.ts';
import { SendWindow } from './timing/send-window.ts';

/** Of the session timeout. With less grace, work could start only to be aborted before the next proof. */
const READY_GRACE_SHARE = 1 / 5;

/** Of the session timeout. A proof counts from a ping, so pings must be frequent even in a short session. */
const MARKING_PING_SHARE = 1 / 16;

/** With these, a request has not marked the session. */
const UNMARKED: readonly number[] = [ErrorCode.SESSION_EXPIRED, ErrorCode.SESSION_MOVED, ErrorCode.THROTTLED_OP];

/** Of the session timeout. A flood may hide that requests vanish, so half of the work's time to stop is kept. */
const BEHIND_SHARE_MAX = 1 / 6;

/** A folder's session lasts an hour. Its calls must fail sooner than that if the host is frozen, and say so. */
const FOLDER_SILENCE_MS_MAX = 30_000;

/** What the monitor knows of its connection and session, and can ask of them. */
export interface Monitored {
  readonly clock: Clock;
  readonly lease: Lease;
  readonly patience: Patience;
  /** `host:port`. */
  readonly server: string;
  readonly readOnly: boolean;
  readonly isFolder: boolean;
  /** When the handshake was sent, by the lease's clock. */
  readonly handshakeAt: number;
  readonly holdings: Holdings;
  readonly checked: CheckedZnode;
  readonly version: ServerVersion;
  /** Whether the session has ever asked for an ephemeral znode. */
  mayOwnZnodes(): boolean;
  /** Whether the next request to be sent creates an ephemeral znode. */
  wantsZnode(): boolean;
  isClosing(): boolean;
  lastZxid(): Zxid;
  nextHost(): HostAddress;
  probe(search: Search): Pick<ServerProbe, 'stop'>;
  ping(): void;
  /** Sends it now, past the requests that wait. */
  send(request: SessionRequest): void;
  onReady(): void;
  /** A deadline has changed. */
  arm(): void;
  /** Drops the connection, and tries that host at once. */
  move(to: HostAddress, reason: Error): void;
}

export class LivenessMonitor {
  readonly #it: Monitored;
  readonly #proof: LeaseProof;
  readonly #heartbeats: Heartbeats;
  readonly #window: SendWindow;
  #isReady: boolean;
  readonly #since: number;
  /** See {@link onBehind}. The time is that since the latest answer. */
  #isBehind = false;
  #behindMs = 0;
  /** When the last bytes arrived. */
  #lastHeard: number;
  /** When a reply, or a part of one, arrived last. */
  #lastAnswered: number | undefined;
  #lastSent: number;
  #lastPinged = -Infinity;
  /** Until then silence is no reason to leave: the process has stalled, and has sent a ping. */
  #excusedUntil: number;
  /** Present while the server is read-only, or has been silent for longer than the session's patience. */
  #probe: Pick<ServerProbe, 'stop'> | undefined;

  constructor(monitored: Monitored) {
    const now = monitored.clock.now();
    this.#it = monitored;
    this.#since = this.#lastHeard = this.#lastSent = this.#excusedUntil = now;
    this.#proof = new LeaseProof(monitored.lease, monitored.handshakeAt);
    this.#heartbeats = new Heartbeats({ ...monitored, proof: this.#proof });
    this.#window = new SendWindow(monitored.lease.timeoutMs);
    this.#isReady = this.#mayBeReady();
    if (monitored.readOnly) this.#lookForQuorum();
  }

  /** When the server's silence began: at its latest answer, or later if events have queued up. */
  get silentSince(): number {
    return this.#answeredAt + Math.min(this.#behindMs, BEHIND_SHARE_MAX * this.#it.lease.timeoutMs);
  }

  get #answeredAt(): number {
    return this.#lastAnswered ?? this.#since;
  }

  get nextDeadline(): number {
    const sendAt = Math.min(this.#beatAt(), this.#pingAt(), this.#probeAt());
    return Math.min(sendAt, this.#silenceEnd(), this.#proofEnd(), this.#leaseEnd());
  }

  /** See `Session.isReady`. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** The limit for the requests in flight. */
  get sentBytesMax(): number {
    return this.#hasWindow() ? this.#window.bytesMax(this.#it.clock.now()) : SENT_BYTES_MAX;
  }

  /** See `InFlight.reportedAt`. */
  get reportedAt(): number {
    return this.#proof.reportedAt;
  }

  /**
   * Whether an ephemeral znode may be created now. The answer to the first one completes the proof, and must leave the
   * holder some time. Otherwise the create waits for a heartbeat.
   */
  get mayCreateZnode(): boolean {
    const { lease, holdings } = this.#it;
    if (!this.#needsProof() || !holdings.isEmpty) return true;
    const provableEnd = lease.toMonotonic(this.#proof.reportedAt) + readTimeoutMs(lease.timeoutMs);
    return this.#leavesTime(Math.max(lease.graceEnd, provableEnd));
  }

  onSent(): void {
    this.#lastSent = this.#it.clock.now();
  }

  onBytes(now: number): void {
    if (this.#isBehind) this.#behindMs += now - this.#lastHeard;
    this.#isBehind = false;
    this.#lastHeard = now;
  }

  /**
   * The session has stopped reading, or the bytes have ended inside an event, which a server writes whole. So events queue
   * up, and an answer may wait behind them. The time until the next bytes is no silence.
   */
  onBehind(): void {
    this.#isBehind = true;
  }

  /** The latest bytes belong to an answer. */
  onAnswering(): void {
    const [now, before] = [this.#lastHeard, this.#lastAnswered];
    if (before === now) return;
    this.#lastAnswered = now;
    this.#behindMs = 0;
    if (this.#it.readOnly) return;
    this.#it.patience.onWaited(now - (before ?? now), now);
    this.#stopProbe();
  }

  /** The ping of that time has its answer. */
  onPong(sentAt: number): void {
    if (this.#needsProof()) this.#proof.onMarked(sentAt);
  }

  /** Call it after the request has had its reply. */
  onReply(answered: InFlight, { code, replyBytes }: { code: number; replyBytes: number }): void {
    if (this.#needsProof()) {
      const { request, sentAt, bytes } = answered;
      this.#window.onAnswered({ bytes, replyBytes }, this.#lastHeard);
      if (!UNMARKED.includes(code)) this.#proof.onMarked(sentAt);
      // A refusal may not have come from the leader.
      const isWrite = requestKindOf(request.opCode) === 'write';
      if (code === ErrorCode.OK && (isWrite || request.opCode === OpCode.sync))
        this.#proof.onRoundTrip(answered, isWrite);
    }
    this.#updateReady();
  }

  #updateReady(): void {
    if (this.#isReady) return;
    this.#isReady = this.#mayBeReady();
    if (this.#isReady) this.#it.onReady();
  }

  /** Call it after all bytes, and when a create waits. A timer might have to wait for the program's next long computation. */
  prove(): void {
    // An event may have taken the last znode. No heartbeat follows then, and so no reply.
    this.#updateReady();
    if (!this.#isProving()) return;
    this.#heartbeats.prepare();
    this.#sendWhatIsDue(this.#it.clock.now());
  }

  onTimer(now: number): void {
    this.#sendWhatIsDue(now);
    if (now >= this.#probeAt()) this.#lookForAnswers();
  }

  /**
   * Why the connection must be dropped now, if it must. Call it on the timer, and before bytes are read.
   * @param stalledMs by how much the timer is late
   */
  whyOverdue(now: number, stalledMs: number): Error | undefined {
    const hasStalled = stalledMs > STALL_MS_MIN;
    if (hasStalled) this.#pingAfterStall(now, stalledMs);
    const reason = this.#reasonToLeave(now);
    if (reason === undefined) return undefined;
    return new Error(hasStalled ? `${reason}; the event loop was blocked for at least ${stalledMs} ms` : reason);
  }

  ping(): void {
    // Our servers would answer it ahead of the heartbeat, and so hide that their leader is silent.
    if (this.#heartbeats.isUnderWay) return;
    this.#lastPinged = this.#it.clock.now();
    this.#it.ping();
  }

  #sendWhatIsDue(now: number): void {
    if (now >= this.#beatAt()) this.#it.send(this.#heartbeats.next());
    if (now >= this.#pingAt()) this.ping();
  }

  /** The connection has ended. */
  stop(): void {
    this.#it.version.stop();
    this.#stopProbe();
  }

  #stopProbe(): void {
    this.#probe?.stop();
    this.#probe = undefined;
  }

  #reasonToLeave(now: number): string | undefined {
    if (now >= this.#silenceEnd()) {
      const what = this.#lastHeard > this.#answeredAt ? 'only watch events' : 'nothing';
      return `${what} heard from the server for ${Math.round(now - this.#answeredAt)} ms`;
    }
    if (now >= this.#proofEnd())
      return "the lease was not proven in time: the servers' leader or the connection is too slow";
    // An answer that is read after the end of the lease must not extend it.
    return now >= this.#leaseEnd() ? 'the server may have expired the session' : undefined;
  }

  /** When the server has been silent for too long. */
  #silenceEnd(): number {
    const { lease, isFolder } = this.#it;
    const silenceMs = Math.min(readTimeoutMs(lease.timeoutMs), isFolder ? FOLDER_SILENCE_MS_MAX : lease.timeoutMs);
    return Math.max(this.silentSince + silenceMs, this.#excusedUntil);
  }

  #proofEnd(): number {
    const { lease, holdings } = this.#it;
    return this.#needsProof() && this.#isReady && !holdings.isEmpty ? lease.proofEnd : Infinity;
  }

  #mayBeReady(): boolean {
    const { lease, holdings } = this.#it;
    return !this.#needsProof() || holdings.isEmpty || this.#leavesTime(lease.graceEnd);
  }

  #leavesTime(graceEnd: number): boolean {
    const { clock, lease } = this.#it;
    return graceEnd - clock.now() > READY_GRACE_SHARE * lease.timeoutMs;
  }

  /** Heartbeats wait behind the requests in flight, also behind those from before the znode was made. */
  #hasWindow(): boolean {
    return this.#needsProof() && this.#it.mayOwnZnodes();
  }

  /** A read-only server can prove nothing, and a closing session has given up what it owned. */
  #needsProof(): boolean {
    return this.#it.lease.needsProof && !this.#it.readOnly && !this.#it.isClosing();
  }

  #needsHeartbeats(): boolean {
    return this.#needsProof() && this.#it.lease.needsHeartbeats;
  }

  #isProving(): boolean {
    const { holdings, wantsZnode } = this.#it;
    return this.#needsHeartbeats() && (!holdings.isEmpty || (wantsZnode() && !this.mayCreateZnode));
  }

  #beatAt(): number {
    return this.#isProving() ? this.#it.lease.toMonotonic(this.#heartbeats.dueAt) : Infinity;
  }

  /** A read-only server remains useful for reads even after the lease ends. */
  #leaseEnd(): number {
    return this.#it.readOnly ? Infinity : this.#it.lease.end;
  }

  /** With a grace, only an answered request replaces a ping: writes may wait for a slow disk, and pings don't. */
  #pingAt(): number {
    const { lease, patience } = this.#it;
    if (this.#heartbeats.isUnderWay) return Infinity;
    const marks = this.#needsHeartbeats();
    if (!marks && !this.#hasGrace()) return this.#lastSent + pingAfterMs(lease.timeoutMs);
    const pauseMs = Math.min(patience.pingAfterMs(lease.timeoutMs), (marks ? MARKING_PING_SHARE : 1) * lease.timeoutMs);
    return Math.max(lease.end - lease.timeoutMs, this.#lastPinged) + pauseMs;
  }

  /** When to begin looking for a server that answers. */
  #probeAt(): number {
    const { lease, patience } = this.#it;
    const mayMove = this.#hasGrace() || (lease.outlastsConnections && this.#needsHeartbeats());
    if (this.#probe !== undefined || !mayMove) return Infinity;
    // Only the answer to its first request extends the grace, so a new connection has little time.
    const waitMs =
      this.#lastAnswered === undefined
        ? patience.pingAfterMs(lease.timeoutMs)
        : patience.silenceMs(lease.timeoutMs, { hasHeartbeats: this.#needsHeartbeats(), behindMs: this.#behindMs });
    return Math.max(this.#answeredAt + waitMs, this.#excusedUntil);
  }

  #hasGrace(): boolean {
    const { lease, readOnly } = this.#it;
    return !readOnly && lease.outlastsConnections && Number.isFinite(lease.graceEnd);
  }

  /** A stalled process sends no pings, so the server's silence proves nothing. While the lease lasts, a ping decides. */
  #pingAfterStall(now: number, stalledMs: number): void {
    const sessionTimeoutMs = this.#it.lease.timeoutMs;
    const graceMs = graceAfterStallMs({ stalledMs, leaseLeftMs: this.#leaseEnd() - now, sessionTimeoutMs });
    if (graceMs <= 0) return;
    this.#excusedUntil = now + graceMs;
    this.ping();
    this.#it.arm();
  }

  #lookForQuorum(): void {
    const { probe, nextHost, move } = this.#it;
    const onFound = (address: HostAddress) => move(address, new Error(`${hostName(address)} has a quorum`));
    this.#probe = probe({ question: HAS_QUORUM, nextHost, onFound });
  }

  /** Leaving makes the writes in flight uncertain, and risks the ownerships. So it needs a server that answers. */
  #lookForAnswers(): void {
    const { lease, patience, server, probe, nextHost, lastZxid } = this.#it;
    this.#probe = probe({
      question: takesClients(lastZxid(), patience.attemptMs(lease.timeoutMs, 1)),
      nextHost: () => {
        const address = nextHost();
        return hostName(address) === server ? nextHost() : address;
      },
      onFound: (address) => this.#onOtherServer(address),
    });
  }

  #onOtherServer(address: HostAddress): void {
    const { clock, lease, patience, move } = this.#it;
    const now = clock.now();
    const left = { graceMs: lease.graceEnd - now, silenceMs: this.#silenceEnd() - now };
    // With heartbeats, the connection would end with the grace anyway.
    if (!this.#needsHeartbeats() && !patience.mayMove(left, lease.timeoutMs)) return;
    const silentMs = now - this.#answeredAt;
    patience.onWaited(silentMs, now);
    const reason = `no answer from the server for ${Math.round(silentMs)} ms, and ${hostName(address)} answers`;
    move(address, new Error(reason));
  }
}
