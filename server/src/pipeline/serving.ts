import { makeZxid, OpCode, type SessionId, type Zxid } from 'zookeeper-protocol-ts';
import { FOLDER_SESSION_TIMEOUT_MS } from 'zookeeper-protocol-ts/internal';
import type { ServerMetrics } from '../admin/metrics.ts';
import type { ServerStatistics } from '../admin/server-statistics.ts';
import type { ServerConfig } from '../config/config.ts';
import type { ClientConnection } from '../connection/client-connection.ts';
import type { ConnectionMemory } from '../connection/connection-memory.ts';
import type { Connections } from '../connection/connections.ts';
import type { RateLimitedLog } from '../connection/rate-limited-log.ts';
import type { Database } from '../database.ts';
import type { Role } from '../peer/contract.ts';
import {
  CLOCK_RATIO_MAX,
  type Clock,
  type Hash,
  type Machine,
  type Millis,
  type Random,
  type RunLog,
} from '../ports.ts';
import type { QuorumDriver } from '../quorum/quorum-driver.ts';
import { SecretExchange } from '../quorum/secret-exchange.ts';
import type { SavedZnode } from '../request/prepare-tree.ts';
import type { Ask } from '../request/request.ts';
import type { LocalSessions } from '../session/local-sessions.ts';
import { SessionTracker } from '../session/session-tracker.ts';
import { TouchedSessions } from '../session/touched-sessions.ts';
import type { SecretFile } from '../storage/secret-file.ts';
import type { Snapshots } from '../storage/snapshots.ts';
import type { WatchTable } from '../watch/watch-table.ts';
import type { LinkId } from '../zab/contract.ts';
import { LEASE_TICKS } from '../zab/lease.ts';
import type { TouchedSession } from '../zab/messages.ts';
import { proposalBytesMax } from '../zab/proposal.ts';
import { Answers } from './answers.ts';
import { ClientAuthentication } from './client-authentication.ts';
import { ClientSessions, type ClientSessionsOptions } from './client-sessions.ts';
import type { Cxids } from './cxids.ts';
import { Forwarding } from './forwarding.ts';
import { LeasePromise } from './lease-promise.ts';
import { Maintenance } from './maintenance.ts';
import { Offering } from './offering.ts';
import { Pipeline, type PipelineRequest } from './pipeline.ts';
import { Proposals } from './proposals.ts';
import { reconfigureOf } from './reconfigure.ts';
import { Sweeper } from './sweeper.ts';
import { WatchNotifier } from './watch-notifier.ts';
import { WriteAudit } from './write-audit.ts';

/** A role, or reads alone during an election. */
export type ServingRole = Role | 'read-only';

export interface ServingOptions {
  readonly role: ServingRole;
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly hash: Hash;
  readonly machine?: Machine | undefined;
  readonly runLog: RunLog;
  readonly metrics: ServerMetrics;
  readonly statistics: ServerStatistics;
  readonly database: Database;
  readonly snapshots: Snapshots;
  readonly agreement: QuorumDriver;
  readonly connections: Connections;
  readonly connectionMemory: ConnectionMemory;
  readonly refusals: RateLimitedLog;
  readonly watches: WatchTable<ClientConnection>;
  readonly secretFile: SecretFile;
  readonly localSessions: LocalSessions;
  readonly cxids: Cxids;
  readonly askForTurn: () => void;
  readonly onFailure: (error: Error) => void;
}

/**
 * The components that serve clients. The server creates them anew each time it gains a role. Roles differ only in the
 * write path (propose or forward) and in whether they track session expiry. A read-only server rejects writes before
 * they reach that path.
 */
export class Serving {
  readonly role: ServingRole;
  readonly sessions: ClientSessions;
  readonly pipeline: Pipeline;
  readonly maintenance: Maintenance;
  readonly secrets: SecretExchange;
  /** Undefined unless this server and its leader make offers. */
  readonly offering: Offering | undefined;
  readonly #agreement: QuorumDriver;
  readonly #promise: LeasePromise;
  readonly #hasObserverMasters: boolean;
  readonly #writes: Proposals<PipelineRequest> | Forwarding<PipelineRequest>;
  readonly #sessionClock: SessionTracker | TouchedSessions;

  constructor(options: ServingOptions) {
    const { role, config, clock, random, hash, runLog, metrics, statistics, database, snapshots, agreement } = options;
    const { connections, connectionMemory, refusals, watches, secretFile, askForTurn, onFailure } = options;
    this.#agreement = agreement;
    this.#hasObserverMasters = (config.observerMasterPort ?? 0) > 0;
    this.role = role;
    const leads = role === 'leader' || role === 'standalone';
    const isReadOnly = role === 'read-only';
    const ask: Ask = (type, sessionId, writeBody) => {
      this.pipeline.ask(type, sessionId, writeBody);
      askForTurn();
    };
    const promise = new LeasePromise(connections);
    this.#promise = promise;
    const isLeaving = (path: string) => this.#writes instanceof Proposals && this.#writes.isLeaving(path);
    const offering =
      !isReadOnly && agreement.hasOffers ? new Offering(options, leads ? isLeaving : undefined) : undefined;
    this.offering = offering;
    const answers = new Answers({
      ...{ clock, runLog, hash, config, statistics, metrics, database, watches, promise },
      desk: offering?.desk,
    });
    // The answers of a read-only server promise nothing about a session, so they need no lease.
    const leaseEnd = isReadOnly ? () => Number.POSITIVE_INFINITY : () => agreement.peer.leaseEnd;
    this.secrets = new SecretExchange({ config, clock, agreement, file: secretFile, runLog, onFailure });
    if (!isReadOnly) this.secrets.start();
    this.#sessionClock = leads
      ? trackerOf(options, this.secrets.isConfirmedByAll)
      : new TouchedSessions(isReadOnly ? new Map() : database.sessions);
    this.sessions = new ClientSessions({
      ...{ config, clock, random, runLog, metrics, database, connections, refusals, answers, ask, hash, leaseEnd },
      // Read-only sessions never move to another server, so no other member has to know the secret.
      passwords: isReadOnly
        ? { mode: config.sessionSecretEnabled ? 'secret' : 'constant', secret: this.secrets.secret }
        : this.secrets,
      localSessions: options.localSessions,
      newSessions: newSessionsOf(options),
      servedZxid: () => servedZxidOf(options),
      clockOfSessions: this.#sessionClock,
      revalidate:
        leads || isReadOnly
          ? undefined
          : // The leader would accept a write of the former connection that came after this.
            (sessionId, timeoutMs) =>
              this.pipeline.afterWrites(() => agreement.toLeader({ kind: 'revalidate', sessionId, timeoutMs })),
    });
    const { sessions } = this;
    this.#writes = leads
      ? new Proposals({
          ...{ config, clock, runLog, database, agreement, sessions, refusals },
          txnBytesMax: txnBytesMaxOf(role, config),
          reconfigure: reconfigureOf(options),
        })
      : new Forwarding(agreement, options.cxids);
    const sweeper = leads ? new Sweeper({ config, clock, database, ask }) : undefined;
    this.maintenance = new Maintenance({
      ...{ config, clock, random, metrics, database, snapshots },
      rollLog: () => agreement.log.roll(),
      sweeper,
    });
    this.pipeline = new Pipeline({
      ...{ config, clock, metrics, database, sessions, answers, connections, connectionMemory },
      leaseEnd,
      offering,
      writes: this.#writes,
      maintenance: this.maintenance,
      sweeper,
      proposalSizes: role === 'leader' ? statistics.proposalSizes : undefined,
      moveSession: (link, sessionId, now) => this.#moveTo(link, sessionId, now),
      localRules: { isReadOnly, mayUpgrade: config.localSessionsUpgradingEnabled },
      authentication: new ClientAuthentication(options),
      tellSynced: ({ link }) => agreement.toLearner(link, { kind: 'synced' }),
      queuedBytes: () => (isReadOnly ? 0 : agreement.log.queuedBytes),
      uncommittedBytesMax: leads ? () => agreement.log.uncommittedBytesMax : undefined,
      flushProposals: () => agreement.flush(),
      watchNotifier: new WatchNotifier(watches, metrics, database),
      audit: config.auditEnabled ? new WriteAudit(options) : undefined,
    });
    if (leads) for (const sessionId of database.endingSessions) this.#goOnEnding(sessionId, ask);
  }

  nextDeadline(): Millis {
    const ofOffers = this.offering?.broker?.dueAt ?? Number.POSITIVE_INFINITY;
    return Math.min(this.sessions.nextDeadline(), this.maintenance.nextDeadline(), ofOffers);
  }

  wake(now: Millis, lateMs: Millis): void {
    this.sessions.wake(now, lateMs);
    this.maintenance.wake(now);
    this.secrets.wake();
    this.offering?.turn();
  }

  /** Handles what has arrived since the last turn. */
  turn(): void {
    this.#promise.update(this.#allKeepLeases);
    this.sessions.releaseHeld();
    this.pipeline.turn();
  }

  /** Any member may be the next leader, which decides when sessions expire. */
  get #allKeepLeases(): boolean {
    const { role } = this;
    if (role === 'standalone' || role === 'read-only') return role === 'standalone';
    return (role === 'leader' || this.#agreement.peer.leaderVersion !== undefined) && this.secrets.isConfirmedByAll;
  }

  /** Finishes closing a session whose ephemerals an earlier leader has partly deleted. */
  #goOnEnding(sessionId: SessionId, ask: Ask): void {
    this.sessions.setClosing(sessionId);
    ask(OpCode.closeSession, sessionId);
  }

  /** For testing servers. @returns the zxid of the transaction; undefined if this server doesn't lead */
  replaceTree(znodes: readonly SavedZnode[]): Zxid | undefined {
    // Process earlier requests first.
    this.pipeline.turn();
    return this.#writes instanceof Proposals ? this.#writes.replaceTree(znodes) : undefined;
  }

  /** A learner reports its active sessions. */
  onTouched(sessions: readonly TouchedSession[], now: Millis): void {
    for (const { sessionId } of sessions) this.sessions.touch(sessionId, now);
  }

  /**
   * A client wants to resume its session on a learner.
   * @returns whether the session is valid
   */
  isSessionValid(link: LinkId, sessionId: SessionId, timeoutMs: Millis | undefined, now: Millis): boolean {
    if (!this.sessions.isOpen(sessionId)) return false;
    // The client relies on the timeout that the learner grants, which may differ from the one before.
    if (timeoutMs === undefined) this.#sessionClock.touch(sessionId, now);
    else this.#sessionClock.add(sessionId, timeoutMs, now);
    this.#moveTo(link, sessionId, now);
    return true;
  }

  #moveTo(link: LinkId, sessionId: SessionId, now: Millis): void {
    this.sessions.setHome(sessionId, link);
    const { lease, isVoter } = this.#agreement.peer.reign?.learner(link) ?? {};
    if (isVoter && this.#hasObserverMasters) lease?.allowForObservers();
    if (lease !== undefined && this.#sessionClock instanceof SessionTracker)
      this.#sessionClock.addHost(sessionId, lease, now);
  }

  /** On a learner: returns the sessions that were active since the last call. */
  takeTouched(): TouchedSession[] {
    return this.#sessionClock instanceof TouchedSessions ? this.#sessionClock.take() : [];
  }
}

/** A standalone server has no local sessions, as in Apache ZooKeeper. */
function newSessionsOf({ role, config }: ServingOptions): ClientSessionsOptions['newSessions'] {
  if (role === 'read-only') return 'readOnly';
  return config.localSessionsEnabled && role !== 'standalone' ? 'local' : 'global';
}

/**
 * A member with a leader has all that earlier epochs committed. A client may have seen more: a restarted read-only
 * server shows its whole log. That client must not have to wait for the first write of this epoch.
 */
function servedZxidOf({ role, agreement, database: { lastZxid } }: ServingOptions): Zxid {
  if (role === 'read-only' || role === 'standalone') return lastZxid;
  const epochStart = makeZxid(agreement.peer.epochs.current, 0);
  return epochStart > lastZxid ? epochStart : lastZxid;
}

/** No peer has to accept a standalone server's transactions, so its limit only protects memory. */
function txnBytesMaxOf(role: ServingRole, { frameBytesMax }: ServerConfig): number {
  const bytesMax = proposalBytesMax(frameBytesMax);
  return role === 'standalone' ? Math.max(bytesMax, 64 * 1024 * 1024) : bytesMax;
}

/**
 * Every client gets its whole timeout to come back. In an ensemble, the former leader and its learners may still be
 * answering.
 * @param allObeyLeases whether they stop when their leases end; Apache's servers go on for `syncLimit` ticks
 */
function trackerOf({ role, config, clock, database }: ServingOptions, allObeyLeases: boolean): SessionTracker {
  const now = clock.now();
  const tracker = new SessionTracker({ tickMs: config.tickTimeMs, now });
  const ticks = allObeyLeases ? LEASE_TICKS : Math.max(LEASE_TICKS, config.syncLimit);
  const servesUntil = now + ticks * config.tickTimeMs * CLOCK_RATIO_MAX;
  const formerReign = { reportedAt: Number.NEGATIVE_INFINITY, servesUntil, isFinal: true };
  for (const [sessionId, storedMs] of database.sessions) {
    // The data was a shared folder's. Its processes have ended, and this server can't see that.
    const isOfFolder = storedMs === FOLDER_SESSION_TIMEOUT_MS;
    const timeoutMs = isOfFolder ? Math.min(storedMs, config.maxSessionTimeoutMs) : storedMs;
    tracker.add(sessionId, timeoutMs, now);
    if (role === 'leader') tracker.addHost(sessionId, formerReign, now);
  }
  return tracker;
}
