import {
  type ConnectRequest,
  NO_SESSION,
  OpCode,
  type SessionId,
  type Txn,
  toHex,
  toServerId,
  type Zxid,
} from 'zookeeper-protocol-ts';
import type { ServerMetrics } from '../admin/metrics.ts';
import type { ServerConfig } from '../config/config.ts';
import type { ClientConnection } from '../connection/client-connection.ts';
import type { Connections } from '../connection/connections.ts';
import type { RateLimitedLog } from '../connection/rate-limited-log.ts';
import type { Database } from '../database.ts';
import { assert } from '../invariant.ts';
import { type Clock, type Hash, log, type Millis, type Random, type RunLog } from '../ports.ts';
import type { SecretExchange } from '../quorum/secret-exchange.ts';
import type { Ask, Home, Request, Stay } from '../request/request.ts';
import { ConnectionThrottle } from '../session/connection-throttle.ts';
import type { LocalSessionKind, LocalSessions } from '../session/local-sessions.ts';
import type { SessionClock } from '../session/session-clock.ts';
import { firstSessionId, isIssuedBy, nextSessionId, withProtection } from '../session/session-id.ts';
import { SessionMap } from '../session/session-map.ts';
import { isPasswordOf, type PasswordKey, passwordOf } from '../session/session-password.ts';
import { StraySessions } from '../session/stray-sessions.ts';
import type { Answers } from './answers.ts';
import type { ForwardedOrigin } from './forwarded-origin.ts';

export interface ClientSessionsOptions {
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly runLog: RunLog;
  readonly metrics: ServerMetrics;
  readonly database: Database;
  readonly connections: Connections;
  readonly refusals: RateLimitedLog;
  readonly answers: Answers;
  readonly ask: Ask;
  readonly clockOfSessions: SessionClock;
  readonly localSessions: LocalSessions;
  /** The kind of new sessions. It is `readOnly` on a read-only server. */
  readonly newSessions: 'global' | 'local' | 'readOnly';
  readonly hash: Hash;
  readonly passwords: Pick<SecretExchange, 'mode' | 'secret'>;
  /** Connect requests that arrive from this time on wait until the lease is renewed. */
  readonly leaseEnd: () => Millis;
  /** A client that has seen a later zxid must use another server. */
  readonly servedZxid: () => Zxid;
  /** Asks the leader whether a session is valid. Undefined on a leader or standalone server. */
  readonly revalidate?: ((sessionId: SessionId, timeoutMs: Millis) => void) | undefined;
}

interface Revalidation {
  readonly connection: ClientConnection;
  readonly timeoutMs: Millis;
  /** How many answers for earlier connections come first. The leader may not know this timeout when it gives them. */
  earlier: number;
}

/**
 * Creates, resumes and ends client sessions (Apache ZooKeeper's `ZooKeeperServer.processConnectRequest`,
 * `finishSessionInit` and `closeSession`). Creating and closing a global session are replicated like writes. Only the
 * session tracker knows the expiry deadlines.
 */
export class ClientSessions {
  readonly local: LocalSessions;
  readonly #options: ClientSessionsOptions;
  readonly #clock: Clock;
  readonly #runLog: RunLog;
  readonly #connections: Connections;
  readonly #tracker: SessionClock;
  readonly #throttle: ConnectionThrottle;
  /** Present after an election, if the ensemble has local sessions. */
  readonly #strays: StraySessions | undefined;
  readonly #isReadOnly: boolean;
  /** Connections whose session is being created. */
  readonly #joining = new Map<SessionId, ClientConnection>();
  /** Connections that wait for the leader to validate their session. */
  readonly #revalidating = new Map<SessionId, Revalidation>();
  /** On which server each session's client was seen last, as far as a leader knows. */
  readonly #homes = new SessionMap<Stay>();
  /** End times of recent sessions, oldest first. Learners may still forward requests for them. */
  readonly #endedAt = new Map<SessionId, Millis>();
  /**
   * Connect requests that wait for the lease or for the secret, oldest first. They end like any connection without a
   * session.
   */
  readonly #held = new Map<ClientConnection, { readonly request: ConnectRequest; readonly arrivedAt: Millis }>();
  #nextSessionId: SessionId;

  constructor(options: ClientSessionsOptions) {
    this.#options = options;
    this.#clock = options.clock;
    this.#runLog = options.runLog;
    this.#connections = options.connections;
    const { config, clock, random } = options;
    const now = clock.now();
    this.#tracker = options.clockOfSessions;
    this.#isReadOnly = options.newSessions === 'readOnly';
    this.local = options.localSessions;
    this.local.onRoleBegun(now);
    if (config.localSessionsEnabled && this.local.hasChangedRole)
      this.#strays = new StraySessions({ electedAt: now, countMax: config.sessionsMax });
    this.#throttle = new ConnectionThrottle(config.connectionThrottle, { now, random: () => random.next() });
    this.#nextSessionId = firstSessionId(toServerId(config.serverId), clock.wallTime());
  }

  /** The chance at which the connection throttle refuses: `connection_drop_probability`. */
  get dropChance(): number {
    return this.#throttle.dropChance;
  }

  /**
   * Restarts the session's timeout, unless it is closing.
   * @returns whether the session exists
   */
  touch(sessionId: SessionId, arrivedAt: Millis): boolean {
    return (
      this.#tracker.touch(sessionId, arrivedAt) ||
      this.#tracker.has(sessionId) ||
      this.local.touch(sessionId, arrivedAt)
    );
  }

  /** Starts the timeout of a global session. */
  track(sessionId: SessionId, timeoutMs: Millis): void {
    this.#tracker.add(sessionId, timeoutMs, this.#clock.now());
  }

  isClosing(sessionId: SessionId): boolean {
    return this.#tracker.isClosing(sessionId);
  }

  /** Marks a session as closing. Requests no longer extend it. */
  setClosing(sessionId: SessionId): void {
    this.#tracker.setClosing(sessionId);
  }

  /** Whether a global session may still write: it exists and is not closing. */
  readonly isOpen = (sessionId: SessionId): boolean =>
    this.#tracker.has(sessionId) && !this.#tracker.isClosing(sessionId);

  /** Whether a global session exists or ended recently. */
  isKnown(sessionId: SessionId): boolean {
    return this.#tracker.has(sessionId) || this.#endedAt.has(sessionId);
  }

  /** Records the server that the client now uses. Its writes through other servers are rejected from now on. */
  setHome(sessionId: SessionId, home: Home): void {
    if (this.#homes.get(sessionId)?.home !== home) this.#homes.set(sessionId, { home });
  }

  /** Whether another connection has asked for the session. @param stay that of a closed connection */
  hasComeBack(sessionId: SessionId, stay: Stay | undefined): boolean {
    return stay !== this.#homes.get(sessionId) || this.#connections.of(sessionId) !== undefined;
  }

  /** Where the session is now. After a leader change, the first server that asks owns it. */
  stayOf(sessionId: SessionId, asker: Home): Stay | undefined {
    if (!this.#homes.has(sessionId) && this.#tracker.has(sessionId)) this.setHome(sessionId, asker);
    return this.#homes.get(sessionId);
  }

  /**
   * Whether the session is not at `home`, or was away after a request arrived. Otherwise that request could take effect
   * after an earlier one of its connection was refused.
   * @param since the stay at that time
   */
  hasMoved(sessionId: SessionId, home: Home, since?: Stay): boolean {
    const stay = this.stayOf(sessionId, home) ?? since;
    return stay !== undefined && (stay.home !== home || stay !== (since ?? stay));
  }

  /** By deadline, earliest first. */
  deadlines(): [deadline: Millis, sessions: SessionId[]][] {
    return this.#tracker.deadlines();
  }

  onConnectRequest(connection: ClientConnection, request: ConnectRequest): void {
    const arrivedAt = this.#clock.now();
    if (this.#isReadOnly && request.readOnly !== true)
      connection.close('this server is read-only, and the client does not accept that');
    else if (this.#mayAnswer(request, arrivedAt)) this.#connect(connection, request);
    else this.#held.set(connection, { request, arrivedAt });
  }

  /** Answers the connect requests that need not wait any more. */
  releaseHeld(): void {
    if (this.#held.size === 0) return;
    for (const [connection, { request, arrivedAt }] of this.#held) {
      if (!connection.isClosed && !this.#mayAnswer(request, arrivedAt)) continue;
      this.#held.delete(connection);
      if (!connection.isClosed) this.#connect(connection, request);
    }
  }

  #mayAnswer({ sessionId }: ConnectRequest, arrivedAt: Millis): boolean {
    const { leaseEnd, passwords } = this.#options;
    return arrivedAt < leaseEnd() && (sessionId !== NO_SESSION || passwords.mode !== 'pending');
  }

  #connect(connection: ClientConnection, request: ConnectRequest): void {
    const { config, metrics, refusals } = this.#options;
    const now = this.#clock.now();
    const isNew = request.sessionId === NO_SESSION;
    const limit = this.#limitInTheWay(isNew, now);
    if (limit !== undefined) {
      metrics.counters.connection_rejected++;
      refusals.refused(limit, `too many session requests, ${connection.remote} is refused (${limit})`, now);
      connection.close(`too many session requests (${limit})`);
      return;
    }
    metrics.summaries.connection_token_deficit.record(this.#throttle.deficit);
    metrics.counters.connection_request_count++;
    const lastZxid = this.#options.servedZxid();
    if (request.lastZxidSeen > lastZxid) {
      if (!isNew && config.endsSessionsAhead) return this.#refuse(connection, request.sessionId);
      if (request.isInGrace && this.#hasLostHistoryOf(request)) return connection.refuse({ isHistoryLost: true });
      connection.close(`it has seen zxid ${toHex(request.lastZxidSeen)}, and this server is at ${toHex(lastZxid)}`);
      return;
    }
    const { minSessionTimeoutMs, maxSessionTimeoutMs } = config;
    const timeoutMs = Math.min(Math.max(request.timeoutMs, minSessionTimeoutMs), maxSessionTimeoutMs);
    if (isNew) this.#create(connection, timeoutMs);
    else this.#reattach(connection, request, timeoutMs);
  }

  /** For a client that is ahead. A learner may only lag; but it would know the secret of the client's ensemble. */
  #hasLostHistoryOf({ sessionId, password }: ConnectRequest): boolean {
    if (this.#isReadOnly) return false;
    return this.#options.revalidate === undefined || !isPasswordOf(sessionId, password, this.#key);
  }

  /**
   * Handles a committed createSession.
   * @param request undefined if the request didn't pass through this server
   */
  onCreated({ header, body }: Txn, request: Request<ClientConnection | ForwardedOrigin> | undefined): void {
    const { sessionId } = header;
    assert(body.type === OpCode.createSession, 'SES-1: a session is created by its own transaction');
    const isUpgrade = this.local.remove(sessionId);
    if (isUpgrade) this.#log(sessionId, `is global now, zxid ${toHex(header.zxid)}`);
    // A learner has not reported the requests that arrived during the upgrade.
    if (isUpgrade || !this.#tracker.has(sessionId)) this.track(sessionId, body.timeoutMs);
    const connection = this.#joining.get(sessionId);
    this.#joining.delete(sessionId);
    if (connection === undefined || connection.isClosed) return;
    this.#join(connection, sessionId, body.timeoutMs);
    const { answers, metrics } = this.#options;
    if (request !== undefined) answers.record(request, connection, metrics.summaries.updatelatency);
    this.#log(
      sessionId,
      `established for ${connection.remote}, timeout ${body.timeoutMs} ms, zxid ${toHex(header.zxid)}`,
      connection,
    );
  }

  /**
   * Handles a committed closeSession.
   * @returns the session's connection, which the caller must close
   */
  onClosed(sessionId: SessionId): ClientConnection | undefined {
    this.#tracker.remove(sessionId);
    this.#homes.delete(sessionId);
    this.#rememberEnd(sessionId);
    return this.#connections.of(sessionId);
  }

  /** Forgets a session of {@link local}, and closes its connection. */
  endLocal(sessionId: SessionId, what: string): void {
    this.local.remove(sessionId);
    this.#homes.delete(sessionId);
    this.#connections.of(sessionId)?.close(`session ${toHex(sessionId)} ${what}`);
  }

  /** Remembers the session for as long as a learner could still follow without knowing that it ended. */
  #rememberEnd(sessionId: SessionId): void {
    const { syncLimit, tickTimeMs } = this.#options.config;
    const now = this.#clock.now();
    for (const [ended, at] of this.#endedAt) {
      if (now - at <= 2 * syncLimit * tickTimeMs) break;
      this.#endedAt.delete(ended);
    }
    this.#endedAt.set(sessionId, now);
  }

  /**
   * Ends a session as if its client had been silent for its whole timeout.
   * @returns false if there is no such session, or its end is under way
   */
  expire(sessionId: SessionId): boolean {
    const kind = this.local.kindOf(sessionId);
    const isLocal = (kind === 'local' || kind === 'readOnly') && !this.local.isClosing(sessionId);
    if (!isLocal && !this.isOpen(sessionId)) return false;
    this.#log(sessionId, 'expires, because that was asked for');
    this.#tracker.setClosing(sessionId);
    if (isLocal) this.endLocal(sessionId, 'has expired');
    else this.#options.ask(OpCode.closeSession, sessionId);
    return true;
  }

  /** See `Server.onSkipped`. */
  onSkipped(ms: Millis): void {
    this.#throttle.onSkipped(ms);
  }

  /** When {@link wake} should be called next. */
  nextDeadline(): Millis {
    return Math.min(this.#tracker.nextDeadline(), this.local.nextDeadline());
  }

  /**
   * Expires silent sessions.
   * @param lateMs how late this call is because the process was stalled. Default: 0
   */
  wake(now: Millis, lateMs: Millis = 0): void {
    const { metrics, ask } = this.#options;
    this.#tracker.onHeldUp(lateMs, now);
    for (const sessionId of this.#tracker.expired(now)) {
      this.#log(sessionId, 'expires');
      metrics.counters.stale_sessions_expired++;
      ask(OpCode.closeSession, sessionId);
    }
    for (const sessionId of this.local.expired(now, lateMs)) {
      if (this.local.kindOf(sessionId) !== 'visiting') {
        this.#log(sessionId, 'expires (local)');
        metrics.counters.stale_sessions_expired++;
      }
      this.endLocal(sessionId, 'was silent for its whole timeout');
    }
  }

  /** Returns the limit that prevents creating or resuming a session, if any. */
  #limitInTheWay(isNew: boolean, now: Millis): 'connection_throttle_tokens' | 'sessionsMax' | undefined {
    if (isNew && this.#tracker.size + this.local.size >= this.#options.config.sessionsMax) return 'sessionsMax';
    const ifNew = this.#options.newSessions === 'global' ? 'created' : 'local';
    return this.#throttle.take(isNew ? ifNew : 'renewed', now) ? undefined : 'connection_throttle_tokens';
  }

  #create(connection: ClientConnection, timeoutMs: number): void {
    const sessionId = this.#newSessionId();
    const { newSessions: kind } = this.#options;
    this.#connections.hasAsked(connection);
    if (kind !== 'global') {
      this.local.add(sessionId, kind, timeoutMs, this.#clock.now());
      this.#log(sessionId, `established for ${connection.remote}, timeout ${timeoutMs} ms, local`, connection);
      return this.#join(connection, sessionId, timeoutMs);
    }
    this.track(sessionId, timeoutMs);
    this.#joining.set(sessionId, connection);
    this.#options.ask(OpCode.createSession, sessionId, (writer) => writer.writeInt(timeoutMs));
  }

  /** Skips ids that are in use: the time in a protected id repeats after 50 days. */
  #newSessionId(): SessionId {
    for (;;) {
      const sessionId = withProtection(this.#nextSessionId, this.#options.passwords.mode === 'secret');
      this.#nextSessionId = nextSessionId(this.#nextSessionId);
      if (!this.#tracker.has(sessionId) && this.#localKindOf(sessionId) === undefined) return sessionId;
    }
  }

  /** The kind that the session has in {@link local}, or gets there when its client connects. */
  #localKindOf(sessionId: SessionId): LocalSessionKind | undefined {
    return this.#isReadOnly && this.#options.database.sessions.has(sessionId)
      ? 'visiting'
      : this.local.kindOf(sessionId);
  }

  get #key(): PasswordKey {
    return { secret: this.#options.passwords.secret, hash: this.#options.hash };
  }

  #reattach(connection: ClientConnection, { sessionId, password }: ConnectRequest, timeoutMs: number): void {
    const { metrics, revalidate } = this.#options;
    metrics.counters.connection_revalidate_count++;
    this.#connections.hasAsked(connection);
    if (!isPasswordOf(sessionId, password, this.#key)) return this.#refuse(connection, sessionId);
    const kind = this.#localKindOf(sessionId);
    if (kind === 'upgrading') return connection.close('its session is becoming global: the client should try again');
    if (kind !== undefined) {
      if (this.local.isClosing(sessionId)) return this.#refuse(connection, sessionId);
      this.local.add(sessionId, kind, timeoutMs, this.#clock.now());
      return this.#resume(connection, sessionId, timeoutMs);
    }
    if (revalidate === undefined) return this.#continue(connection, sessionId, timeoutMs, this.isOpen(sessionId));
    const former = this.#revalidating.get(sessionId);
    former?.connection.close('another connection has asked for its session');
    // The leader would accept a late write of the old connection that follows the revalidation.
    this.#closeFormer(sessionId);
    this.#homes.delete(sessionId);
    this.#revalidating.set(sessionId, {
      connection,
      timeoutMs,
      earlier: former === undefined ? 0 : former.earlier + 1,
    });
    revalidate(sessionId, timeoutMs);
  }

  /** The leader has answered whether there is such a session. */
  onRevalidated(sessionId: SessionId, isValid: boolean): void {
    const asked = this.#revalidating.get(sessionId);
    if (asked === undefined || asked.earlier-- > 0) return;
    this.#revalidating.delete(sessionId);
    if (!asked.connection.isClosed) this.#continue(asked.connection, sessionId, asked.timeoutMs, isValid);
  }

  #continue(connection: ClientConnection, sessionId: SessionId, timeoutMs: Millis, isValid: boolean): void {
    if (isValid) {
      this.track(sessionId, timeoutMs);
      return this.#resume(connection, sessionId, timeoutMs);
    }
    const isStray = !this.isKnown(sessionId) && !isIssuedBy(sessionId, this.#options.config.serverId);
    if (isStray && this.#strays?.shouldSearch(sessionId, timeoutMs, this.#clock.now()))
      connection.close(`session ${toHex(sessionId)} may be local to another server`);
    else this.#refuse(connection, sessionId);
  }

  #closeFormer(sessionId: SessionId): void {
    this.#connections.of(sessionId)?.close(`session ${toHex(sessionId)} has moved to another connection`);
  }

  #resume(connection: ClientConnection, sessionId: SessionId, timeoutMs: Millis): void {
    this.#closeFormer(sessionId);
    this.#join(connection, sessionId, timeoutMs);
    this.#log(sessionId, `continued for ${connection.remote}, timeout ${timeoutMs} ms`, connection);
  }

  #log(sessionId: SessionId, what: string, connection?: ClientConnection): void {
    const session = toHex(sessionId);
    log(this.#runLog, 'info', `session ${session} ${what}`, {
      session,
      ...(connection && { client: connection.remote }),
    });
  }

  #refuse(connection: ClientConnection, sessionId: SessionId): void {
    log(
      this.#runLog,
      'info',
      `${connection.remote} asked for session ${toHex(sessionId)}, but it has ended or the password is wrong`,
      {
        session: toHex(sessionId),
        client: connection.remote,
      },
    );
    connection.refuse({ isReadOnly: this.#isReadOnly });
  }

  #join(connection: ClientConnection, sessionId: SessionId, timeoutMs: number): void {
    this.#connections.serve(sessionId, connection);
    this.setHome(sessionId, 'here');
    connection.stay = this.#homes.get(sessionId);
    const password = passwordOf(sessionId, this.#key);
    connection.establish({ sessionId, timeoutMs, password, isReadOnly: this.#isReadOnly });
  }
}
